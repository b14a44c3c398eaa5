"""Readers for users' tables. Column names in the header determine how each column is read.

`sources` opens files and folders, and applies the `options`. A file is first parsed: `text` decodes
it, with the help of `workbook`. Then `delimited`, `optional_header` or `g2o` turns the text into a
`table`. For them, `records` splits JSON, `missing_header` supplies titles, and `comments` and
`odd_rows` leave out lines. `flags` finds invalid rows. `numbers`, `ids` and `times` read cells.

Three modules interpret a parsed table:

- `evidence` reads the measurements in `parsed_files`. `layouts` gives the columns their roles, and
  knows robots' titles through `quantities`, `exports` and `units`. `choices`, `measurements` or
  `links` turns the rows into evidence. For a map, `sighting_columns` and `sightings` do so.
- `edges` reads a mesh, with the help of `edge_formats`, `edge_columns` and `delivery`.
- `beliefs` reads each agent's probabilities for a scenario.

`npz` reads meshes and probabilities from NumPy archives instead. `logs` replays stamped tables
and the recordings in `bags`, which `instants` cuts by time. `trails` reads logs of odometry and
ranges. `clocks` chooses between stamps and times of receipt.

A bad or ambiguous file raises `InvalidInput` with its line, the cause and the fix. Whenever a
reader has to guess, it records a note for the user.
"""

from tmesh.formats.edges import EdgeList, EdgeOptions, read_edges
from tmesh.formats.evidence import EvidenceTable, ReadOptions, read_evidence, read_questions
from tmesh.formats.logs import read_log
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
