"""The words of a scenario that choose something in `tmesh_robots.simulation`.

A scenario is checked without loading the application. A test compares these with its tables.
"""

MOTION_NAMES = "wander", "parked", "take-off", "formation", "lines", "level", "two-groups"

MISSION_NAMES = "wander", "level", "formation", "ring", "file", "winding-file"

MAP_LIE_NAMES = "landmarks", "bend", "slide", "turn", "fold", "fold-quietly"

TRAIL_LIE_NAMES = (
    *("shift", "scatter", "bend", "fold", "shrink", "mirror", "invented", "upside-down", "spoof"),
    *("sudden-shift", "slow-shift", "slow-shrink", "fast-shrink", "spin"),
)
