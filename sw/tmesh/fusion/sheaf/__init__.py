"""The sheaf check of rigid motions: finds the links that contradict the cycles of the mesh.

The sheaf check of a transaction is in `tmesh.fusion.transactions.stages`, and that of density
matrices in `tmesh.fusion.density.cycles`.
"""
