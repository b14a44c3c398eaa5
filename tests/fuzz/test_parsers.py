"""Every parser of bytes or files from outside: only declared errors, in bounded time and memory.

`make fuzz` tries tens of thousands of inputs of each; a test run tries a few. Inputs are valid ones
with parts of their CBOR tree replaced, valid ones with bytes changed, and bytes of any kind.
"""

import atexit
import contextlib
import io
import os
import resource
import signal
import tempfile
import tracemalloc
import warnings
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path
from types import FrameType
from typing import Any

import cbor2
import numpy as np
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.sw.node import stored_rounds
from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import KeySet
from tmesh.consensus.wire.reconciliation import Reconciler
from tmesh.core.config import CONFIGS
from tmesh.core.devices.client import PacketClient
from tmesh.core.isa import packets
from tmesh.core.isa.frames import Kind as FrameKind
from tmesh.core.isa.identity import PARTS, describe_units, identity
from tmesh.core.link import Decoder, Frame, encode
from tmesh.core.link.framing import Header, append_crc
from tmesh.core.link.udp import decode_datagram, encode_datagrams
from tmesh.formats import EdgeOptions
from tmesh.node.cards import link_key
from tmesh.node.members import Member, Swarm
from tmesh.node.network.exchange import Exchange
from tmesh.node.network.parts import WHOLE, Receiver, Sender
from tmesh.node.storage import Journal, rounds_records
from tmesh.node.storage.records import stored
from tmesh.simulation.campaigns import Store
from tmesh.simulation.studies.study import Study
from tmesh.simulation.swarm import Scenario, tables
from tmesh.support.errors import FileError, InvalidInput, InvalidMessage, TMeshError

#: Inputs of each parser; `make fuzz` sets it.
RUNS = int(os.environ.get("TMESH_FUZZ", "150"))

#: Limits on the seconds for one input and on the bytes that a parser adds to the process. Both are
#: far above any measured value, so that they hold on a busy machine.
SECONDS, MEMORY = 10, 1 << 28

_kept = tempfile.TemporaryDirectory(prefix="tmesh-fuzz-")
atexit.register(_kept.cleanup)
FOLDER = Path(_kept.name)

N = 4
KEYS, SIGNERS = KeySet.simulated(N, 0)
SWARM = Genesis(KEYS, 1, [(0, 1)], rounds_table=stored_rounds.RULES)
CERTIFICATE = stored_rounds.certify(SIGNERS, b"landing pad 3", ["no", "yes"], 1)
IDS = [bytes([number]) * 32 for number in range(6)]

#: A stored journal of *rounds* with an open decision.
JOURNAL = next((Path(__file__).parents[1] / "released/28025b9/testnet/3").glob("*.journal"))


def npz(**arrays: np.ndarray[Any, Any]) -> bytes:
    buffer = io.BytesIO()
    np.savez_compressed(buffer, **arrays)  # type: ignore[arg-type]  # as NumPy's own stubs
    return buffer.getvalue()


def frames() -> list[bytes]:
    words, last = np.arange(8, dtype=np.uint32).reshape(4, 2), np.array([False, True] * 2)
    data = Frame(FrameKind.DATA, 1, 2, 3, 4, words, last, link=64)
    reset = Frame(FrameKind.RESET, 1, 0, 0, 9, words[:0], last[:0], link=64)
    return [encode(data), encode(reset), encode(reset) + encode(data)]


def in_file(name: str, read: Callable[[Path], object]) -> Callable[[bytes], object]:
    """A parser of files as one of bytes."""

    def parse(data: bytes) -> object:
        path = FOLDER / name
        path.write_bytes(data)
        return read(path)

    return parse


def opened(use: Callable[[Journal], object]) -> Callable[[Path], object]:
    def read(path: Path) -> object:
        with Journal(path) as kept:
            return use(kept)

    return read


def board_datagrams() -> list[bytes]:
    """Without their CRC, which would stop almost every changed one."""
    words, last = np.arange(8, dtype=np.uint32).reshape(4, 2), np.zeros(4, np.bool_)
    (data,) = encode_datagrams(Header(FrameKind.DATA, 1, 2, 3, 4, 64), words, last)
    (reset,) = encode_datagrams(Header(FrameKind.RESET, 1, 0, 0, 9, 64), words[:0], last[:0])
    return [data[:-4], reset[:-4]]


def read_with_crc(data: bytes) -> object:
    return [decode_datagram(append_crc(data), 64)]


def fed(data: bytes) -> object:
    """In pieces, as a wire brings it."""
    decoder = Decoder(64)
    half = len(data) // 2
    return [*decoder.feed(data[:half]), *decoder.feed(data[half:]), *decoder.feed(b"\0")]


REPLIES = np.zeros(PARTS, dtype=packets.REPLY)
REPLIES["tag"] = range(PARTS)
REPLIES["value"] = describe_units(CONFIGS["ecpix5-tensor"])
REPLIES["body"] = identity(CONFIGS["ecpix5-tensor"], digest=0)


def replied(data: bytes) -> object:
    """Any answer that a board could give to a command."""

    def exchange(words: Any, last: Any, answers: int) -> Any:
        padded = np.frombuffer(data.ljust(8 * answers, b"\0")[: 8 * answers], dtype="<u4")
        return padded.reshape(answers, 2)

    return PacketClient(CONFIGS["ecpix5-tensor"], exchange).recognise()


def read_rounds_record(record: bytes) -> object:
    if rounds_records.is_of_rounds(record):
        return rounds_records.describe_record(record), rounds_records.read_quorum(record)
    return None


def datagrams() -> tuple[list[bytes], Callable[[bytes], object]]:
    """Datagrams of one agent for another, and the receiver, which drops all others."""
    one, other = (
        Exchange(me, link_key(bytes([me]) * 32), {1 - me: public}, SWARM.id)
        for me, public in enumerate(
            link_key(bytes([1 - me]) * 32).public_key().public_bytes_raw() for me in range(2)
        )
    )
    hello = one.peers[1].build_hello(("", 2)).data
    in_flight = [hello]
    while in_flight:  # the handshake ends when a side has nothing to answer
        answers = [sent for data in in_flight for sent in other.receive(data, ("", 1), 0.0)]
        in_flight = [sent.data for each in answers for sent in one.receive(each.data, ("", 2), 0.0)]
    sealed = [one.peers[1].session.seal(WHOLE + bytes(size)) for size in (0, 9, 1000)]

    def received(data: bytes) -> None:
        genuine = data in sealed
        other.receive(data, ("", 9), 1.0)
        assert genuine or not other.arrived
        other.arrived.clear()

    return [hello, *sealed], received


def contents() -> tuple[list[bytes], Callable[[bytes], object]]:
    """Contents that a Byzantine member can make another one decrypt."""
    sender, receiver = Sender(), Receiver()
    parts = sender.contents(bytes(9000))

    def taken(data: bytes) -> None:
        receiver.take(data, 0.0)
        sender.answer(data)
        list(receiver.questions(0.0))

    return [*parts, b"\2\0\0\0\1\0\1\0\2"], taken


#: Of a parser: valid inputs, the function that reads one, and the errors that it declares.
Parser = tuple[list[bytes], Callable[[bytes], object], type[Exception]]


def parsers() -> dict[str, Parser]:
    scenario = (
        b"agents = 12\nchannel = 'wifi'\ntopology = {kind = 'ring', radius = 0.5}\n"
        b"rules = {window = 3, witnesses = 2}\nbyzantine = {mute = 1, stubborn = [3]}\n"
        b"partitions = [{start = 0.0, end = 1.5, groups = [[0, 1], [2]]}]\n"
        b"[question]\nkind = 'point'\n"
    )
    chances = np.array([[0.2, 0.8], [0.5, 0.5], [1.0, 0.0]])
    return {
        "certificate": ([CERTIFICATE.encoded], Certificate.decode, InvalidInput),
        "verification": (
            [CERTIFICATE.encoded],
            lambda data: Certificate.decode(data).verify(KEYS),
            InvalidInput,
        ),
        "reconciliation": (
            [Reconciler(IDS[:4]).open()],
            Reconciler(IDS).answer,
            InvalidMessage,
        ),
        "journal": (
            [JOURNAL.read_bytes()],
            in_file("read.journal", opened(lambda kept: kept.records)),
            InvalidInput,
        ),
        "record of rounds": (stored(JOURNAL), read_rounds_record, InvalidInput),
        "frames": (frames(), fed, InvalidInput),
        "datagram of a board": (board_datagrams(), read_with_crc, InvalidInput),
        "replies": ([REPLIES.tobytes()], replied, TMeshError),
        "datagram": (*datagrams(), InvalidInput),
        "content of a datagram": (*contents(), InvalidInput),
        "swarm file": (
            [
                Swarm.of([Member.of(bytes([n]) * 32, f"a:{n + 1}") for n in range(2)])
                .model_dump_json()
                .encode()
            ],
            in_file("swarm.json", Swarm.load),
            InvalidInput,
        ),
        "scenario": ([scenario], in_file("read.toml", Scenario.load), InvalidInput),
        "evidence, NPZ": (
            [npz(evidence=chances)],
            in_file("read.npz", lambda path: tables.load_beliefs(path, 3, 2)),
            InvalidInput,
        ),
        "edges, NPZ": (
            [npz(edges=np.array([[0, 1], [1, 2]]))],
            in_file("edges.npz", lambda path: tables.load_edges(path, EdgeOptions(3))),
            InvalidInput,
        ),
        "evidence, CSV": (
            [b"0.2,0.8\n0.5,0.5\n1,0\n"],
            in_file("evidence.csv", lambda path: tables.load_beliefs(path, 3, 2)),
            InvalidInput,
        ),
        "edges, CSV": (
            [b"0,1\n1,2\n2,0\n"],
            in_file("edges.csv", lambda path: tables.load_edges(path, EdgeOptions(3))),
            InvalidInput,
        ),
        "genesis": (
            [Genesis(KEYS, 1).encoded, SWARM.encoded],
            Genesis.decode,
            InvalidInput,
        ),
        "campaign": (
            [b"[vary]\nbyzantine.mute = [0, [1]]\nnoise = {first=0, last=1, step=0.5}\n"],
            in_file("campaign.toml", Study.load),
            InvalidInput,
        ),
        "runs": (
            [b'{"tmesh run": "a", "about": null, "result": [1]}\n{"tmesh run": "b", "resu'],
            in_file("runs", lambda path: Store(path).__exit__()),
            InvalidInput,
        ),
    }


#: The bytes of a parsed value, for parsers of messages.
ENCODERS: dict[str, Callable[[Any], bytes]] = {"certificate": lambda value: value.encoded}

HOSTILE = st.one_of(
    st.none(),
    st.booleans(),
    st.integers(-(1 << 70), 1 << 70),
    st.sampled_from([-1, 0, 1, 2**32 - 1, 2**32, 2**63, 2**64, 1 << 4000]),
    st.floats(),
    st.binary(max_size=80),
    st.text(max_size=8),
    st.lists(st.integers(0, 3), max_size=4),
    st.dictionaries(st.integers(0, 3), st.binary(max_size=2), max_size=2),
    st.builds(cbor2.CBORTag, st.integers(0, 300), st.lists(st.integers(-9, 99), max_size=2)),
)


def replaced(draw: st.DrawFn, tree: Any) -> Any:
    """A tree with a part replaced, removed, repeated or exchanged, somewhere below."""
    if isinstance(tree, bytes) and tree and draw(st.booleans()):
        with contextlib.suppress(Exception):  # a part may be CBOR, too
            inner = cbor2.loads(tree)
            if isinstance(inner, list):
                return cbor2.dumps(replaced(draw, inner), canonical=draw(st.booleans()))
    if isinstance(tree, list) and tree and draw(st.integers(0, 4)):
        at = draw(st.integers(0, len(tree) - 1))
        parts = list(tree)
        match draw(st.integers(0, 6)):
            case 0:
                del parts[at]
            case 1:
                parts.insert(at, parts[at])
            case 2:
                other = draw(st.integers(0, len(tree) - 1))
                parts[at], parts[other] = parts[other], parts[at]
            case _:
                parts[at] = replaced(draw, parts[at])
        return parts
    return draw(HOSTILE)


@st.composite
def inputs(draw: st.DrawFn, valid: list[bytes]) -> bytes:
    data = draw(st.sampled_from(valid))
    kind = draw(st.integers(0, 9))
    if kind == 0:
        return draw(st.binary(max_size=200))
    if kind < 6:
        with contextlib.suppress(Exception):
            tree = cbor2.loads(data)
            if isinstance(tree, list | dict):
                return cbor2.dumps(replaced(draw, tree), canonical=draw(st.booleans()))
    if data.startswith(b"PK") and draw(st.integers(0, 3)):
        return zipped(draw, data)
    return damaged(draw, data)


def zipped(draw: st.DrawFn, data: bytes) -> bytes:
    """A whole archive of damaged members: else zipfile refuses nearly all that is damaged."""
    buffer = io.BytesIO()
    kinds = [zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED, zipfile.ZIP_LZMA]
    with (
        zipfile.ZipFile(io.BytesIO(data)) as archive,
        zipfile.ZipFile(buffer, "w", draw(st.sampled_from(kinds))) as made,
    ):
        for name in archive.namelist():
            made.writestr(name, damaged(draw, archive.read(name)))
    return buffer.getvalue()


def damaged(draw: st.DrawFn, data: bytes) -> bytes:
    """Bytes of which some are changed, added, removed or repeated."""
    changed = bytearray(data)
    for _ in range(draw(st.integers(1, 4))):
        at = draw(st.integers(0, max(0, len(changed) - 1)))
        piece = draw(st.binary(max_size=4))
        match draw(st.integers(0, 3)):
            case 0:
                changed[at : at + len(piece)] = piece
            case 1:
                changed[at:at] = piece
            case 2:
                del changed[at : at + draw(st.integers(1, 40))]
            case _:
                changed[at:at] = changed[at : at + draw(st.integers(1, 40))]
    return bytes(changed)


@contextlib.contextmanager
def limited() -> Iterator[None]:
    """A parser that takes longer is interrupted; warnings are errors."""

    def late(number: int, frame: FrameType | None) -> None:
        raise AssertionError(f"an input took more than {SECONDS} s")

    before = signal.signal(signal.SIGALRM, late)
    signal.alarm(SECONDS)
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            yield
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, before)


PARSERS = parsers()

#: Parsers that leave out what they cannot use.
DROPPING = ("frames", "datagram of a board", "datagram", "content of a datagram")
NAMES = list(PARSERS)


@pytest.mark.parametrize("name", NAMES)
def test_a_parser_raises_only_what_it_declares(name: str) -> None:
    valid, parse, declared = PARSERS[name]
    for data in valid:
        parse(data)
    tried, reasons = 0, list[str]()
    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss

    @settings(max_examples=RUNS, suppress_health_check=list(HealthCheck))
    @given(inputs(valid))
    def attempt(data: bytes) -> None:
        nonlocal tried
        tried += 1
        with limited():
            try:
                value = parse(data)
            except declared as error:
                reasons.append(str(error)[:200])
            else:
                # Two messages never mean the same, or a signature would hold for both.
                assert name not in ENCODERS or ENCODERS[name](value) == data

    attempt()
    grown = 1024 * (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before)
    print(f"{name}: {tried:,} inputs, {len(reasons):,} refused, {grown / 1e6:.0f} MB more")
    assert grown < MEMORY
    assert not any("\n" in reason for reason in reasons)
    assert reasons or name in DROPPING


#: Small inputs that claim much, or that nest deep.
BOMBS = {
    "an array of 2⁶³": b"\x9b\x7f" + 7 * b"\xff",
    "bytes of 2⁶³": b"\x5b\x7f" + 7 * b"\xff",
    "a map of 2⁶³": b"\xbb\x7f" + 7 * b"\xff",
    "arrays in arrays": 60_000 * b"\x81" + b"\x00",
    "an endless array": b"\x9f" + 60_000 * b"\x00" + b"\xff",
    "a number of 2⁵⁰⁰⁰⁰⁰ in bytes": b"\xc2\x59\xff\xff" + 0xFFFF * b"\xff",
    "a power of two": b"\xc5\x82\x1b\x00\x00\x00\x7f\xff\xff\xff\xff\x01",
    "a fraction by zero": b"\xd8\x1e\x82\x01\x00",
    "itself": b"\xd8\x1c\x81\xd8\x1d\x00",
    "a pattern": b"\xd8\x23\x6a((a+)+)+$b(",
}


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("bomb", BOMBS.values(), ids=BOMBS)
def test_a_small_input_does_not_become_a_large_one(name: str, bomb: bytes) -> None:
    _, parse, declared = PARSERS[name]
    tracemalloc.start()
    try:
        with limited(), contextlib.suppress(declared, FileError):
            parse(bomb)
        assert tracemalloc.get_traced_memory()[1] < MEMORY
    finally:
        tracemalloc.stop()
