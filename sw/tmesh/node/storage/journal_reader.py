"""Reading a node's journal without running its agent, to print it or to build a seal."""

from collections.abc import Iterator
from pathlib import Path

from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import Genesis
from tmesh.node.protocols import find_protocol, find_writing_protocol
from tmesh.node.storage.records import stored


def read_quorums(path: Path, genesis: Genesis) -> Iterator[Certificate]:
    """Yield the locks and certificates that an agent recorded in its journal file at `path`."""
    return find_protocol(genesis).read_quorums(stored(path) if path.exists() else ())


def describe_journal(path: Path) -> Iterator[str]:
    """Yield a line for each record of a journal of either protocol."""
    records = stored(path)
    return find_writing_protocol(records).describe_records(records)
