"""K7 traces: measured delivery between radios, as a line of JSON above a CSV table."""

from pathlib import Path

from tmesh.formats.messages import blame_line
from tmesh.formats.surveys.edges import EdgeOptions, read_edges


def read_delivery(path: Path | str, channel: int) -> dict[tuple[str, str], float]:
    """Read a K7 radio trace, and return each link's packet delivery ratio on a radio `channel`.

    The result maps (sender id, receiver id) to the mean ratio. Raises `InvalidInput` for a bad
    file, with the line, the cause and the fix.
    """
    survey = read_edges(path, EdgeOptions(where=(("channel", str(channel)),)))
    if survey.delivery is None:
        raise blame_line(
            Path(path), 1, "no column has the share of delivered frames", "name it pdr"
        )
    names = survey.names
    return {(names[a], names[b]): share for (a, b), share in survey.delivery.items()}
