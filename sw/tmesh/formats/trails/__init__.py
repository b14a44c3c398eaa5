"""Logs of odometry, ranges and sightings, for the kind *trail*.

`files` opens them, and `pyfg` or `tables` turns them into entries. `log` replays those into trails.
"""
