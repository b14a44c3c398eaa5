"""Simulated swarms of *rounds*."""
