"""Readers for users' tables, graphs and logs. Column names determine how each column is read.

`sources` opens files and folders, and applies the `options`. `text` decodes a file, with the help
of `workbook`, and `tables` parses it. Three packages interpret the result:

- `trails` reads logs of odometry and ranges, also from the recordings in `bags`.
- `evidence` reads the measurements of all other kinds. `logs` replays them, cut into `instants`.
- `surveys` reads the links of a mesh.

`npz` reads meshes and probabilities from NumPy archives. `clocks` chooses between stamps and times
of receipt. A bad or ambiguous file raises `InvalidInput` with its line, the cause and the fix.
Whenever a reader has to guess, it records a note for the user.
"""

from tmesh.formats.evidence.questions import (
    EvidenceTable,
    ReadOptions,
    read_evidence,
    read_questions,
)
from tmesh.formats.logs import read_log
from tmesh.formats.surveys.edges import EdgeList, EdgeOptions, read_edges
from tmesh.formats.trails.files import read_trails
from tmesh.formats.trails.log import TrailLog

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
