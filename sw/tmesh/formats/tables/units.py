"""The units that a column's title may state."""

import math
import re

#: The metres of each unit of length. A length without a unit is in metres.
METRES = {
    **dict.fromkeys(("", "m", "metre", "metres", "meter", "meters"), 1.0),
    **{"km": 1000.0, "cm": 0.01, "mm": 0.001, "ft": 0.3048, "feet": 0.3048, "in": 0.0254},
}

#: The radians of each unit of angle. MAVLink writes cdeg and degE7.
RADIANS = {
    **dict.fromkeys(("deg", "degs", "degree", "degrees", "°", "º"), math.pi / 180),
    **dict.fromkeys(("rad", "rads", "radian", "radians"), 1.0),
    **dict.fromkeys(("cdeg", "cd", "centidegrees"), math.pi / 180e2),
    **{"mrad": 1e-3, "mdeg": math.pi / 180e3, "dege7": math.pi / 180e7},
}

#: The words that end a title as its unit. Those without a factor above are refused.
UNIT_WORDS = {*METRES, *RADIANS, "gon", "grad", "mil", "turns", "rev", "arcmin", "arcsec"} - {""}


def split_length_unit(name: str) -> tuple[str, str]:
    """Split a name such as ``range_mm`` or ``range (mm)`` into its stem and its unit, if any."""
    match = re.fullmatch(r"(.*[^ _])[ _]*[ _(\[]([A-Za-z]+)[)\]]?", name)
    return (match[1], match[2].lower()) if match and match[2].lower() in METRES else (name, "")
