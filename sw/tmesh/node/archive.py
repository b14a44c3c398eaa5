"""The final certificates of a node, in a file."""

import contextlib
import sqlite3
from collections.abc import Iterator, Mapping
from pathlib import Path

from tmesh.errors import FileError, InvalidInput
from tmesh.finality import Certificate
from tmesh.finality.encoding import BYTES, packed
from tmesh.genesis import Genesis
from tmesh.ledger import Reconciler
from tmesh.ledger.encoding import loaded


class Archive(Mapping[bytes, Certificate]):
    """Certificates by the ids of their decisions, oldest first.

    Memory holds the ids alone. New certificates are on disk after the next `write`; until then the
    agent's journal has them. All calls raise `FileError` if the file cannot be used.

    With a `genesis`, the archive hides stored certificates of other deciders. An earlier version
    accepted these from any member. They stay in the file.
    """

    def __init__(self, path: Path, genesis: Genesis | None = None) -> None:
        self._path, self._new = path, dict[bytes, Certificate]()
        with self._named():
            self._file = sqlite3.connect(path, isolation_level=None)
            path.chmod(0o600)
            self._file.execute("PRAGMA journal_mode = WAL")
            self._file.execute("PRAGMA synchronous = FULL")
            self._file.execute(
                "CREATE TABLE IF NOT EXISTS certificates (decision BLOB UNIQUE, bytes BLOB)"
            )
            rows = self._file.execute("SELECT decision, bytes FROM certificates ORDER BY rowid")
            self._ids = dict.fromkeys(
                decision
                for decision, data in rows
                if genesis is None or not _names_other_deciders(data, genesis)
            )
        self._reconciler: Reconciler | None = None

    def add(self, certificate: Certificate) -> None:
        """Keep a certificate."""
        decision = certificate.decision.id
        if decision not in self._ids:
            self._ids[decision] = None
            self._new[decision] = certificate

    def write(self) -> list[bytes]:
        """Write what is new. Returns the ids of its decisions."""
        rows = [(decision, one.encoded) for decision, one in self._new.items()]
        if rows:
            with self._named():
                self._file.execute("BEGIN")
                self._file.executemany("INSERT OR IGNORE INTO certificates VALUES (?, ?)", rows)
                self._file.execute("COMMIT")
            self._new.clear()
            self._reconciler = None
        return [decision for decision, _ in rows]

    @property
    def reconciler(self) -> Reconciler:
        """The ids of all decisions on disk, to compare them with those of another node."""
        if self._reconciler is None:
            self._reconciler = Reconciler(self._ids.keys() - self._new.keys())
        return self._reconciler

    def last(self, count: int) -> list[Certificate]:
        """The newest certificates, oldest first."""
        return [self[one] for one in list(self._ids)[-count:]]

    def close(self) -> None:
        """Write what is new, and let go of the file."""
        try:
            self.write()
        finally:
            self._file.close()

    def __getitem__(self, decision: bytes) -> Certificate:
        if decision in self._new:
            return self._new[decision]
        if decision not in self._ids:
            raise KeyError(decision)
        with self._named():
            query = "SELECT bytes FROM certificates WHERE decision = ?"
            ((data,),) = self._file.execute(query, (decision,))
        return Certificate.decode(data)

    def __contains__(self, decision: object) -> bool:
        return decision in self._ids

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._ids)

    def __len__(self) -> int:
        return len(self._ids)

    @contextlib.contextmanager
    def _named(self) -> Iterator[None]:
        try:
            yield
        except sqlite3.Error as error:
            raise FileError(f"{self._path}: {error}") from None


def _names_other_deciders(certificate: bytes, genesis: Genesis) -> bool:
    """Compare a stored certificate's agents and fault bound with the genesis.

    Each start reads all certificates, so this skips the checks of `Certificate.decode`.
    """
    with contextlib.suppress(InvalidInput):
        match loaded(certificate, BYTES):
            case [_, [*_, agents, faults], *_]:
                return (agents, faults) != (packed((1 << len(genesis.keys)) - 1), genesis.faults)
    # A damaged certificate stays listed. Otherwise the agent would sign in its decision again.
    return False
