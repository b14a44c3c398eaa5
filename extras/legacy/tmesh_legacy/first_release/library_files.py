"""Shows and verifies files that users' programs wrote with `ledger` and `finality`.

Such a program uses T-MESH as a library, without a node. No swarm file (genesis) lists the signers
of its files, so their public keys must come from elsewhere. The same holds for all files from
T-MESH's first release, which had neither nodes nor swarm files.
"""

import contextlib
import json
import re
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from tmesh.consensus.finality import Certificate, Vote
from tmesh.consensus.finality.certificate import FIRST_CERTIFICATE
from tmesh.consensus.wire import KeySet
from tmesh.consensus.wire.bitmasks import BYTES
from tmesh.consensus.wire.encoding import array, loaded, number
from tmesh.node.result_text import format_slot
from tmesh.node.storage import Journal
from tmesh.node.storage.journal import stored
from tmesh.support.errors import InvalidInput, InvalidSignature
from tmesh.support.files import named, read_at_most
from tmesh.support.settings import within
from tmesh_legacy.ledger import Equivocation, Event, Ledger
from tmesh_legacy.ledger.ledger import decode_batch
from tmesh_legacy.rounds.voter import read_record

#: The most agents of simulated keys, as in a scenario.
MAX_AGENTS = 1 << 16

_JOURNAL = b"tmesh journal "


def describe_library_journal(path: Path) -> list[str] | None:
    """Describe the records of a journal that was written without a node, as lines of text.

    A program writes such a journal when it uses T-MESH as a library, for example
    `tmesh_legacy.ledger`. Returns None if the file is a node's journal instead.
    """
    records = stored(path)
    contents = [_load_or_none(record) for record in records]
    if all(isinstance(each, list) and all(type(x) is bytes for x in each) for each in contents):
        return None
    with contextlib.suppress(InvalidInput):  # a program may write any records
        if isinstance(contents[0], dict):
            return list(_describe_ledger(path, contents[0], records[1:]))
        return [line for record in records for line in _describe_votes(record)]
    return [f"record of {len(record)} bytes: {record.hex()}" for record in records]


def is_of_first_release(path: Path) -> bool:
    """Tell whether a file is a certificate, event, journal or result in a first-release format."""
    start = _read_start(path)
    if start.startswith(b"{"):
        return _parse_old_run(read_at_most(path, BYTES)) is not None
    return any(tag in start for tag in (FIRST_CERTIFICATE.encode(), b"tmesh event ", _JOURNAL))


def verify_library_file(path: Path, keys: str | None) -> list[dict[str, Any]]:
    """Verify a certificate, event, journal or JSON result that a program wrote without a node.

    Returns a dict for each checked item, with a line for the user under `text`.

    `keys` is the path of a file with the signers' public keys, or `simulated:AGENTS:SEED`. It may
    be None for a simulated run's JSON, whose keys follow from its seed.

    Raises `InvalidInput` if the keys are missing or malformed, or if the file is malformed or fails
    verification.
    """
    is_journal = _read_start(path).startswith(_JOURNAL)
    records, data = (stored(path), b"") if is_journal else (None, read_at_most(path, BYTES))
    run = _parse_old_run(data)
    if keys is None and run is None:
        raise InvalidInput(f"{path}: no swarm file describes its signers: name them with --keys")
    key_set = None if keys is None else read_keys(keys)
    with within(path):
        if run is not None:
            return _verify_run(run, key_set)
        assert key_set is not None
        if records is not None:
            return _verify_journal(path, records, key_set)
        return [_verify_message(data, key_set)]


def read_keys(source: str) -> KeySet:
    """Return the agents' public keys, for verifying a file's signatures.

    `source` is the path of a file with one hexadecimal key for each agent. It may instead be
    `simulated:AGENTS:SEED`, which derives the keys of a simulated swarm from its size and seed.
    """
    if simulated := re.fullmatch(r"simulated:(\d{1,9}):(\d{1,30})", source):
        return _simulate_keys(int(simulated[1]), int(simulated[2]))
    words = read_at_most(Path(source), BYTES).decode("utf-8-sig", "replace").split()
    with within(Path(source)):
        for agent, word in enumerate(words or [""]):
            if not re.fullmatch(r"[0-9a-fA-F]{64}", word):
                raise InvalidInput(f"the key of agent {agent} must have 64 hexadecimal digits")
        return KeySet([bytes.fromhex(word) for word in words])


def _read_start(path: Path) -> bytes:
    """Return a file's first bytes, from which the caller recognises its format.

    Returns no bytes for anything but a regular file, because reading a pipe would consume its data.
    """
    if not path.is_file():
        return b""
    with named(path), path.open("rb") as file:
        return file.read(28)


def _simulate_keys(agents: Any, seed: Any) -> KeySet:
    agents = number("agents", agents, least=1, below=MAX_AGENTS + 1)
    return KeySet.simulated(agents, number("seed", seed, below=1 << 128))[0]


def _load_or_none(data: bytes) -> Any:
    try:
        return loaded(data, BYTES)
    except InvalidInput:
        return None


def _parse_old_run(data: bytes) -> dict[str, Any] | None:
    try:
        run = json.loads(data)
    except (ValueError, RecursionError):
        return None
    return run if isinstance(run, dict) and "heals" in run and "genesis" not in run else None


def _describe_ledger(path: Path, floors: dict[Any, Any], batches: list[bytes]) -> Iterator[str]:
    for author, floor in floors.items():
        yield f"agent {number('author', author)}: events below {number('floor', floor)} are pruned"
    for batch in batches:
        yield from map(_describe_event, decode_batch(path, batch))


def _describe_event(event: Event) -> str:
    name = f"agent {event.author} event {event.seq}: {event.kind.name.lower()}"
    return f"{name}, {len(event.payload)} bytes, id {event.id.hex()}"


def _describe_votes(record: bytes) -> Iterator[str]:
    votes, proof = read_record(record)
    for fields in votes:
        act, epoch, outcome = Vote.checked(*array("vote", fields, 4)[:3])
        yield f"{act.name.lower()} epoch {epoch} outcome {outcome}"
    if proof:
        yield _describe_certificate(Certificate.decode(proof))


def _describe_certificate(certificate: Certificate) -> str:
    kind = "certificate" if certificate.final else "lock, not final,"
    return f"{kind} of {format_slot(certificate.slot)}: outcome {certificate.outcome}"


def _verify_certificate(data: bytes, keys: KeySet) -> dict[str, Any]:
    """Verify an encoded certificate against `keys`, and return a description of it.

    A certificate itself lists the agents that may vote, so a few agents could issue a valid one
    among themselves. To expose that, the description gives both the number of these voters and the
    number of agents in `keys`.
    """
    certificate = Certificate.decode(data)
    certificate.verify(keys)
    decision, signers = certificate.decision, certificate.signers.bit_count()
    deciders = decision.agents.bit_count()
    signed = f"{signers} of {deciders} deciders signed it, among {len(keys)} agents"
    return {
        "text": f"{_describe_certificate(certificate)}; {signed}",
        "decision": decision.id.hex(),
        "outcome": certificate.outcome,
        "final": certificate.final,
        "signers": signers,
        "deciders": deciders,
        "faults": decision.faults,
    }


def _verify_message(data: bytes, keys: KeySet) -> dict[str, Any]:
    match _load_or_none(data):
        case [bytes(), bytes(), list()]:
            (event := Event.decode(data)).verify(keys)
            return {"text": _describe_event(event), "id": event.id.hex()}
        case [bytes(), bytes()]:
            if not (proof := Equivocation.decode(data)).verify(keys):
                raise InvalidSignature("its two events prove no equivocation")
            author = proof.first.author
            return {"text": f"agent {author} equivocated", "equivocators": [author]}
    return _verify_certificate(data, keys)


def _verify_run(run: dict[str, Any], keys: KeySet | None) -> list[dict[str, Any]]:
    try:
        encoded = [bytes.fromhex(entry["bytes"]) for entry in run["certificates"]]
    except (KeyError, TypeError, ValueError):
        raise InvalidInput("certificates: each needs its `bytes` in hexadecimal") from None
    keys = keys or _simulate_keys(run.get("agents"), run.get("seed"))
    findings = _verify_certificates(encoded, keys)
    return [*findings, {"text": "a run signs with simulated keys, which anybody can compute"}]


def _verify_journal(path: Path, records: list[bytes], keys: KeySet) -> list[dict[str, Any]]:
    if not (records and isinstance(_load_or_none(records[0]), dict)):
        proofs = (read_record(record)[1] for record in records)
        return _verify_certificates(list(filter(None, proofs)), keys)
    # A real `Journal` would lock and rewrite the file. A ledger that only reads needs no more.
    ledger = Ledger(keys, journal=cast(Journal, SimpleNamespace(path=path, records=records)))
    liars = sorted(ledger.equivocators())
    text = f"ledger of {len(ledger)} valid events; agents that equivocated: {liars or 'none'}"
    return [{"text": text, "events": len(ledger), "equivocators": liars}]


def _verify_certificates(encoded: list[bytes], keys: KeySet) -> list[dict[str, Any]]:
    if not encoded:
        raise InvalidInput("it holds no certificate")
    return [_verify_certificate(data, keys) for data in encoded]
