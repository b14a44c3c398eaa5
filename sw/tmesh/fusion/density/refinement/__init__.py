"""The least-squares refinement of a wide mesh.

`multigrid` fits frames to weighted links. `pruning` chooses those links, or `trusted` does if the
caller vouches for some. `discounting` lowers the weights of noisy agents.
"""
