"""An animation of the flight from above, beside the formation's error. It needs no display."""

from pathlib import Path

import numpy as np
from flight.mission import (
    HOLD_TIME,
    KILL_TIME,
    LIAR,
    TIMES,
    VICTIM,
    list_members,
    measure_errors,
    place_spots,
)
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from PIL import Image

COLOURS = {"honest": "#0072b2", "lies": "#c2185b", "loses its node, and lands": "#e69f00"}
HONEST_COLOUR, LIAR_COLOUR, VICTIM_COLOUR = COLOURS.values()
GREY = "#888888"

#: The time steps between two frames, and those of the tail behind a drone.
STEPS_PER_FRAME, TAIL_STEPS = 25, 100

#: The milliseconds of a frame, and of the last one.
FRAME_MS, LAST_FRAME_MS = 100, 2000


def save_animation(path: Path, track: np.ndarray) -> None:
    """Write a GIF of the true `track` (steps, drones, 3)."""
    figure = Figure(figsize=(9, 4.6), dpi=90, layout="constrained")
    canvas = FigureCanvasAgg(figure)
    above, chart = figure.subplots(1, 2)
    errors, _ = measure_errors(track)
    draw_axes(above, chart, track)
    keys = [Line2D([], [], color=c, marker="o", ls="", label=role) for role, c in COLOURS.items()]
    keys.append(Line2D([], [], color=GREY, label="the formation"))
    figure.legend(handles=keys, loc="outside lower center", ncols=len(keys), frameon=False)
    canvas.draw()
    ground, frames = canvas.copy_from_bbox(figure.bbox), []
    for end in range(1, len(track) + 1, STEPS_PER_FRAME):
        canvas.restore_region(ground)
        curve = chart.plot(TIMES[:end], errors[:end], color=HONEST_COLOUR, lw=1.2)
        for artist in draw_drones(above, track[:end]) + curve:
            figure.draw_artist(artist)
            artist.remove()
        frames.append(Image.fromarray(np.asarray(canvas.buffer_rgba())).convert("RGB"))
    # With one palette, the file stores only the pixels that change.
    palette = frames[-1].quantize(48, Image.Quantize.FASTOCTREE)
    first, *rest = (frame.quantize(palette=palette, dither=Image.Dither.NONE) for frame in frames)
    durations = [FRAME_MS] * len(rest) + [LAST_FRAME_MS]
    first.save(path, "GIF", save_all=True, append_images=rest, duration=durations, loop=0)


def draw_axes(above: Axes, chart: Axes, track: np.ndarray) -> None:
    low, high = track.min(axis=(0, 1)) - 1, track.max(axis=(0, 1)) + 1
    above.set(aspect="equal", xlim=(low[0], high[0]), ylim=(low[1], high[1]))
    above.set(title="The truth, from above", xlabel="east, m", ylabel="north, m")
    chart.set(xlim=(0, TIMES[-1]), ylim=(0, 2), yticks=[0, 0.5, 1, 1.5, 2])
    chart.set(title="The honest drone farthest from its spot", xlabel="time, s", ylabel="error, m")
    chart.fill_between([HOLD_TIME, TIMES[-1]], 0, 0.5, color="#dcefe4")
    chart.axvline(KILL_TIME, color=VICTIM_COLOUR, lw=1)
    chart.text(KILL_TIME + 1, 1.85, "a node is killed")
    for axes in (above, chart):
        axes.spines[["top", "right"]].set_visible(False)


def draw_drones(above: Axes, track: np.ndarray) -> list[Artist]:
    """Draw each drone with its tail, and the formation once its members are near their spots."""
    now, artists = TIMES[len(track) - 1], []
    spots = place_spots(track[-1], now)
    if np.linalg.norm(spots - track[-1], axis=1)[list_members(now)].max() < 1:
        artists += above.fill(*spots[:, :2].T, fill=False, edgecolor=GREY)
    colours = {LIAR: LIAR_COLOUR, VICTIM: VICTIM_COLOUR}
    for drone, (east, north, height) in enumerate(track[-TAIL_STEPS:].transpose(1, 2, 0)):
        marker, colour = "o-" if height[-1] > 0.1 else "X-", colours.get(drone, HONEST_COLOUR)
        artists += above.plot(east, north, marker, color=colour, lw=0.8, ms=8, markevery=[-1])
    return artists
