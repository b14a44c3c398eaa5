"""Judges a solution: its outliers, its covariances, and the poses to withhold."""
