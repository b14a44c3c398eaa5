"""The kind *map*: poses and landmarks in one frame, from the points that each robot sees.

Start at `mapping`, which lists the steps. extras/robots/docs/guide.md specifies them.
"""
