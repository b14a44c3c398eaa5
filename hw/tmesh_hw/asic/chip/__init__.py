"""The chip: the small engine behind its serial line, in SG13G2."""
