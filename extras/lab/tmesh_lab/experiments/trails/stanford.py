"""The Stanford diagram: each pose's error against its protection level."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from tmesh.core.numeric import FloatArray

#: Each level's title, the factor to its unit, and the ends of both axes.
_PANELS = (
    ("horizontal, m", 1, (0.01, 30)),
    ("vertical, m", 1, (0.01, 30)),
    ("heading, °", 180 / np.pi, (0.1, 300)),
)


def draw_stanford(path: Path, missions: Sequence[tuple[FloatArray, FloatArray]]) -> None:
    """Draw the errors and levels (..., 3) of all `missions`. A broken level lies below the line."""
    from matplotlib.colors import LogNorm
    from matplotlib.figure import Figure

    from tmesh.support import figures

    pairs = [np.reshape(mission, (2, -1, 3)) for mission in missions]
    poses = np.concatenate([np.zeros((2, 0, 3)), *pairs], axis=1)
    errors, levels = poses[:, np.isfinite(poses).all(axis=(0, 2))]
    figure = Figure(figsize=(10.5, 3.7), layout="constrained")
    figure.suptitle(f"{len(errors):,} poses of honest robots")
    for k, (title, factor, ends) in enumerate(_PANELS):
        axes, bins = figure.add_subplot(1, 3, k + 1), np.geomspace(*ends, 70).tolist()
        x, y = ((factor * side[:, k]).clip(*ends) for side in (errors, levels))
        image = axes.hist2d(x, y, bins=[bins, bins], norm=LogNorm(1, 3000), rasterized=True)[3]
        axes.fill_between(ends, ends[0], ends, color="tab:red", alpha=0.12)
        broken = f"error above the level:\n{np.count_nonzero(errors[:, k] > levels[:, k]):,} poses"
        axes.text(0.96, 0.05, broken, transform=axes.transAxes, ha="right", color="darkred")
        axes.set(xscale="log", yscale="log", title=title, xlabel="error")
    figure.axes[0].set_ylabel("protection level")
    figure.colorbar(image, label="poses")
    figures.write(figure, path)
