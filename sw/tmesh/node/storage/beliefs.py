"""Stores a node's default evidence for each resource, across restarts and changes of members."""

import json
import logging
from collections.abc import Mapping
from typing import Any

from tmesh.consensus.finality.slot import Slot
from tmesh.fusion import Evidence
from tmesh.fusion.plain import describe_evidence, parse_evidence
from tmesh.node.storage.journal import Journal

log = logging.getLogger("tmesh.node")

#: The file is compacted once it holds this many records more than twice its live ones.
WASTE = 1024


def uses_agent_numbers(fields: Mapping[str, Any]) -> bool:
    """Tell whether evidence, as a JSON object, may change its meaning with the swarm's members."""
    return fields.get("kind") in ("map", "frames") or "frames" in fields


class Beliefs:
    """The evidence that a node states by default for each resource, stored in a journal.

    Each change is on disk when its call returns. Sightings and frames name agents by
    number, and a change of members can give a number to another robot. Such evidence is therefore
    dropped unless it was stored under the present genesis, `genesis_id`.
    """

    def __init__(self, journal: Journal, genesis_id: bytes) -> None:
        self._journal, self._genesis = journal, genesis_id.hex()
        self._records: dict[bytes, dict[str, Any]] = {}
        self._written = len(journal.records)
        for record in map(json.loads, journal.records):
            self._apply(record)
        journal.records = []
        for record in list(self._records.values()):
            if uses_agent_numbers(record) and record["genesis"] != self._genesis:
                log.warning("%r: its belief ends, as it names the old members", record["resource"])
                self.forget(record["resource"])

    def __contains__(self, slot: Slot) -> bool:
        return slot.resource in self._records

    def find(self, slot: Slot) -> Evidence | None:
        """Return the evidence stored for a slot's resource; None for an abstention or no entry."""
        return parse_evidence(self._records[slot.resource]) if slot in self else None

    def store(self, resource: str, evidence: Evidence | None) -> None:
        """Store evidence for a resource; None stores an abstention.

        Raises `FileError` if the change cannot be written to disk.
        """
        self._write({"resource": resource, "genesis": self._genesis, **describe_evidence(evidence)})

    def forget(self, resource: str) -> None:
        """Drop the evidence stored for a resource.

        Raises `FileError` if the change cannot be written to disk.
        """
        if Slot(resource) in self:
            self._write({"resource": resource})

    def _write(self, record: dict[str, Any]) -> None:
        if self._written > 2 * len(self._records) + WASTE:
            self._journal.rewrite([json.dumps(kept).encode() for kept in self._records.values()])
            self._written = len(self._records)
        self._journal.append(json.dumps(record).encode())
        self._written += 1
        self._apply(record)

    def _apply(self, record: dict[str, Any]) -> None:
        resource = Slot(record["resource"]).resource
        if "evidence" in record:
            self._records[resource] = record
        else:
            self._records.pop(resource, None)
