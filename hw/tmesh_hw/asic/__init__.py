"""Measures the area and timing of the core's blocks as ASICs, in an open fabrication process."""
