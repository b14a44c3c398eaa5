"""The least-squares refinement of a wide mesh.

`multigrid` fits frames to weighted links. `pruning` chooses those links and their weights.
"""
