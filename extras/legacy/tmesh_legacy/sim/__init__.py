"""Test inputs and benchmarks for the units of `tmesh_legacy.hw`."""
