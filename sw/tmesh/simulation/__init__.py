"""Swarms in simulated time, with their channels, adversaries and campaigns."""
