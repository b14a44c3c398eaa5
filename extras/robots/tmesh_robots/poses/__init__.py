"""Poses for robots: the kinds *trail* and *map*, which plug into `tmesh.fusion.kinds`.

`trails` and `maps` fuse, and `calibration` estimates a log's noise. `logs` and `bags` read files,
and `replay` cuts them into instants. `ros` is the live bridge, which shares `topics` with `bags`.
"""
