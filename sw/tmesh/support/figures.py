"""Matplotlib figures as files, for reports and for the gateware's tools."""

from pathlib import Path

from matplotlib import rc_context
from matplotlib.figure import Figure

from tmesh.support.errors import InvalidInput
from tmesh.support.files import replacing


def write(figure: Figure, path: Path) -> None:
    """Save a figure atomically and reproducibly: without a date or random ids.

    Raises `InvalidInput` for a suffix that Matplotlib cannot write, and `FileError` if writing
    fails.
    """
    check_suffix(path)
    with rc_context({"svg.hashsalt": "tmesh"}), replacing(path) as new:
        figure.savefig(new, metadata={"Date": None} if path.suffix.lower() == ".svg" else None)


def check_suffix(path: Path) -> None:
    """Raise `InvalidInput` for a suffix that Matplotlib cannot write."""
    formats = Figure().canvas.get_supported_filetypes()
    if path.suffix.lstrip(".").lower() not in formats:
        raise InvalidInput(f"{path}: a picture ends in one of .{', .'.join(sorted(formats))}")
