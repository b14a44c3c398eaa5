"""Readers for users' tables, graphs and logs. Column names determine how each column is read.

`sources` opens files and folders, and applies the `options`. `text` decodes a file, with the help
of `workbook`, and `tables` parses it. `evidence` interprets it as measurements, and `surveys` as
the links of a mesh. `npz` reads NumPy archives. The robots' extra reads logs and bags.

A bad or ambiguous file raises `InvalidInput` with its line, the cause and the fix.
No reader guesses an encoding or a unit, and only the robots' logs may have a torn end.
"""

from typing import TYPE_CHECKING

from tmesh.formats.evidence.questions import (
    EvidenceTable,
    ReadOptions,
    read_evidence,
    read_questions,
)
from tmesh.formats.surveys.edges import EdgeList, EdgeOptions, read_edges
from tmesh.support.lazy import load_on_demand

if TYPE_CHECKING:
    from tmesh_robots.poses.logs.files import read_trails
    from tmesh_robots.poses.logs.log import TrailLog
    from tmesh_robots.poses.replay import read_log
else:
    _SOURCES = {
        "tmesh_robots.poses.logs.files": "read_trails",
        "tmesh_robots.poses.logs.log": "TrailLog",
        "tmesh_robots.poses.replay": "read_log",
    }
    __getattr__, __dir__ = load_on_demand(__name__, _SOURCES)


__all__ = [
    "EdgeList",
    "EdgeOptions",
    "EvidenceTable",
    "ReadOptions",
    "TrailLog",
    "read_edges",
    "read_evidence",
    "read_log",
    "read_questions",
    "read_trails",
]
