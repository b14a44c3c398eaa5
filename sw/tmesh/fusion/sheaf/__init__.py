"""The sheaf check: finds the links whose motions contradict the cycles of the mesh."""
