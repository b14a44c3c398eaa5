"""Readers for users' tables. Column names in the header determine how each column is read.

A file is first parsed: `text` decodes it, and `delimited`, `optional_header` or `g2o` turns the
text into a `table`. `numbers`, `ids` and `times` read single cells.

Three modules interpret a parsed table:

- `evidence` reads measurements. `layouts` gives the columns their roles, and `choices`,
  `measurements` or `links` turns the rows into evidence. For a map, `sighting_columns` and
  `sightings` do so.
- `edges` reads a mesh, with the help of `edge_formats`, `edge_columns` and `delivery`.
- `beliefs` reads each agent's probabilities for a scenario.

`npz` reads meshes and probabilities from NumPy archives instead.

A bad or ambiguous file raises `InvalidInput` with its line, the cause and the fix. Whenever a
reader has to guess, it records a note for the user.
"""

from tmesh.formats.edges import EdgeList, EdgeOptions, read_edges
from tmesh.formats.evidence import EvidenceTable, ReadOptions, read_evidence, read_questions

__all__ = [
    "EdgeList",
    "EdgeOptions",
    "EvidenceTable",
    "ReadOptions",
    "read_edges",
    "read_evidence",
    "read_questions",
]
