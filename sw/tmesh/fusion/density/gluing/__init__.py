"""The gluing: a multilevel initialisation of the frames of a wide mesh.

`hyperedges` aggregates agents, `modes` finds the rotation of each coarse link, and `levels`
coarsens the mesh with both.
"""
