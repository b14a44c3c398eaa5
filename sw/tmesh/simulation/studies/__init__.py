"""Reads and runs campaign files, each of which describes many variants of one scenario.

`tmesh.simulation.campaigns` runs each variant with many seeds.
"""
