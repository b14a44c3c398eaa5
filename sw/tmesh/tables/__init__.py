"""The reader of users' tables, which goes by the names in the header.

The lower layer knows nothing of evidence. `text` decodes a file, `delimited` or `g2o` parses it
into a `table`, and `numbers` and `ids` read the cells.

The upper layer starts in `evidence`. `layouts` gives the columns their roles, and `choices`,
`measurements` or `links` turns the rows into evidence.

A bad or ambiguous file raises `InvalidInput` with its line, the cause and the fix. Each assumption
leaves a note for the user.
"""

from tmesh.tables.evidence import EvidenceTable, ReadOptions, read_evidence, read_questions

__all__ = ["EvidenceTable", "ReadOptions", "read_evidence", "read_questions"]
