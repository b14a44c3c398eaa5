"""Blocks in an open process for ASICs: area, placement and timing."""
