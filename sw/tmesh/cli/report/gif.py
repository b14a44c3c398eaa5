"""Turns figures into the frames of a GIF."""

import io
from pathlib import Path

from matplotlib.figure import Figure
from PIL import Image

from tmesh.support.files import replacing

_INCHES, _DPI, _COLOURS = (9.6, 4.1), 100, 48


def capture_frame(figure: Figure) -> Image.Image:
    """Render a figure as it is now."""
    figure.savefig(pixels := io.BytesIO(), format="rgba", dpi=figure.dpi)
    size = figure.canvas.get_width_height()
    return Image.frombytes("RGBA", size, pixels.getvalue()).convert("RGB")


def write_gif(
    frames: list[Image.Image], durations: list[int], path: Path, colours: int = _COLOURS
) -> None:
    """Write frames, with their milliseconds. The last also comes first, for viewers of stills."""
    # One palette lets each frame store only the pixels that change.
    palette = frames[-1].quantize(colours, Image.Quantize.FASTOCTREE)
    *others, last = (frame.quantize(palette=palette, dither=Image.Dither.NONE) for frame in frames)
    with replacing(path) as new:
        timing = [durations[-1] // 2, *durations[:-1], durations[-1] // 2]
        last.save(new, "GIF", save_all=True, append_images=[*others, last], duration=timing, loop=0)
