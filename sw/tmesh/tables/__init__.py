"""Readers for users' tables. Column names in the header determine how each column is read.

The lower layer knows no meaning of a column. `text` decodes a file, and `delimited`,
`optional_header` or `g2o` parses it into a `table`. `numbers`, `ids` and `times` read the cells.

The upper layer has three entries:

- `evidence` reads measurements. `layouts` gives the columns their roles, and `choices`,
  `measurements` or `links` turns the rows into evidence.
- `edges` reads a mesh, with `edge_formats`, `edge_columns` and `delivery`.
- `beliefs` reads a scenario's probabilities. `npz` reads the last two from arrays.

A bad or ambiguous file raises `InvalidInput` with its line, the cause and the fix. Each assumption
leaves a note for the user.
"""

from tmesh.tables.edges import EdgeList, EdgeOptions, read_edges
from tmesh.tables.evidence import EvidenceTable, ReadOptions, read_evidence, read_questions

__all__ = [
    "EdgeList",
    "EdgeOptions",
    "EvidenceTable",
    "ReadOptions",
    "read_edges",
    "read_evidence",
    "read_questions",
]
