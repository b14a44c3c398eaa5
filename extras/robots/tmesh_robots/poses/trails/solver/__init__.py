"""Minimises the robust cost of a factor graph with the core's command RELAX."""
