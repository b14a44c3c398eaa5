"""The symbol of a protection level in the pictures of trails."""

from collections.abc import Iterable
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.patches import Circle

from tmesh.cli.report.symbols import GREEN

#: The disc of a horizontal protection level.
LEVEL: dict[str, Any] = {"facecolor": (GREEN, 0.16), "edgecolor": GREEN, "linewidth": 0.8}

#: Its marker in a legend.
LEVEL_KEY: dict[str, Any] = {"marker": "o", "ms": 12, "mec": GREEN, "mfc": (GREEN, 0.16), "ls": ""}


def draw_levels(axes: Axes, points: Iterable[Any], radii: Iterable[float]) -> None:
    """Draw each horizontal protection level around its point. NaN stands for none."""
    for point, radius in zip(points, radii, strict=True):
        if np.isfinite(point[0] + radius):
            axes.add_artist(Circle((point[0], point[1]), radius, zorder=1.2, **LEVEL))
