"""The work of `tmesh node track`, and of `tmesh verify` for the certificates of ticks."""

import itertools
import json
import shlex
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from tmesh.cli.node_text import format_value
from tmesh.consensus.streams import TickCertificate
from tmesh.fusion import Evidence
from tmesh.fusion.plain import describe_evidence
from tmesh.node.members import Swarm
from tmesh.node.storage.beliefs import uses_agent_numbers
from tmesh.node.streams.client import ClientStream
from tmesh.node.streams.lines import describe_certificate, describe_estimate
from tmesh.node.streams.recording import read_certificates
from tmesh.support.errors import InvalidCertificate, InvalidInput
from tmesh.support.settings import within
from tmesh.support.text import escape_controls


def print_ticks(
    stream: ClientStream, count: int | None, as_json: bool, evidence: Evidence | None = None
) -> None:
    """Print each tick's certified value, or else its estimate. `evidence` is stated in each."""
    first_generation = None
    if evidence is not None:
        stream.update(evidence)
    for tick in itertools.islice(stream, count):
        first_generation = tick.generation if first_generation is None else first_generation
        if evidence is not None:
            has_changed = tick.generation != first_generation
            if has_changed and uses_agent_numbers(describe_evidence(evidence)):
                raise InvalidInput("evidence: the members have changed, and so may their numbers")
            stream.update(evidence)
        if certificate := tick.certificate():
            _print_tick(describe_certificate(certificate), as_json)
        else:
            _print_tick(describe_estimate(tick.generation, tick.estimate), as_json)


def feed_from_input(stream: ClientStream, parse: Callable[[list[str]], Evidence | None]) -> None:
    """Start a thread that updates a stream with each line of standard input.

    An empty line abstains, and a bad one ends the stream with `InvalidInput`.
    """
    descriptor = sys.stdin.fileno()

    def feed() -> None:
        # A daemon thread that holds the lock of a buffer would abort the interpreter's exit.
        with open(descriptor, "rb", buffering=0, closefd=False) as lines:
            for number, line in enumerate(lines, 1):
                try:
                    words = shlex.split(line.decode())
                    stream.update(parse(words) if words else None)
                except (ValueError, OSError) as error:
                    stream.fail(InvalidInput(f"standard input: line {number}: {error}"))
                    return

    threading.Thread(target=feed, name="standard input", daemon=True).start()


def verify_ticks(path: Path, swarm_path: Path, as_json: bool, backed: bool) -> None:
    """Check and print each certificate in a file. With `backed`, an unbacked value fails."""
    swarm = Swarm.load(swarm_path)
    for certificate in _read_ticks(path):
        try:
            certificate.verify(swarm.geneses)
        except InvalidCertificate as error:
            advice = f"it is false, or {swarm_path} is old or of another swarm"
            raise InvalidCertificate(f"tick {certificate.number}: {error}: {advice}") from None
        if backed and not certificate.backed:
            raise InvalidCertificate(f"tick {certificate.number}: it is genuine, but not backed")
        _print_tick(describe_certificate(certificate), as_json)


def _read_ticks(path: Path) -> Iterator[TickCertificate]:
    with within(path), path.open("rb") as file:
        yield from read_certificates(file)


def _print_tick(fields: Mapping[str, Any], as_json: bool) -> None:
    if as_json:
        print(json.dumps(fields), flush=True)
        return
    generation = f" of generation {fields['generation']}" if fields["generation"] else ""
    state = f"{fields['signers']} signers" if fields["final"] else "not certified"
    state += "" if fields["backed"] else ", not backed"
    name = f"{fields['resource']}, tick {fields['number']}{generation}"
    print(escape_controls(f"{name}, {state}: {format_value(fields['value'])}"), flush=True)
