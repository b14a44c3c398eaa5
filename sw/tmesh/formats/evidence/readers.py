"""The interface through which a kind from another package reads its evidence from tables."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from tmesh.formats.options import ReadOptions
from tmesh.formats.tables.table import Table
from tmesh.support.extensions import Registry

if TYPE_CHECKING:
    from tmesh.formats.evidence.parsed_files import ParsedFile
    from tmesh.formats.evidence.questions import EvidenceTable


class TableReader(Protocol):
    """Reads the files of one kind. Both methods raise `InvalidInput` for a bad file."""

    def parse_graph(self, path: Path, text: str, options: ReadOptions) -> tuple[Table, Any]:
        """Parse a g2o file into a table, and return that with the noise of its sensor."""

    def read_questions(
        self, files: "Sequence[ParsedFile]", options: ReadOptions
    ) -> "list[EvidenceTable]":
        """Return the evidence of each question in the parsed `files`."""


READERS = Registry[TableReader]("tmesh.readers")
