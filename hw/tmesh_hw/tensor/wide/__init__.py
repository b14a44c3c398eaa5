"""The tensor unit of the large engine, which moves a quad in each cycle.

Start with `unit`, which wires the exported blocks of `tmesh_hw.tensor` between its memories.
"""
