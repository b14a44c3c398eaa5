"""Test packets for the older engines: valid ones with many hazards, and each kind of bad one."""

import itertools
import random
from collections.abc import Iterator

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices.golden_engine import Words
from tmesh.core.isa import packets
from tmesh.core.isa.commands import ROUNDS, Command, Unit
from tmesh.core.isa.identity import PARTS
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import Counter
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import fixed
from tmesh_legacy.resident import fractions, pauli
from tmesh_sim.engine_packets import answer_packets, packet

#: The gossip lanes and word size of a test engine, by its fraction bits and whether it is wide.
_SHAPES = {(16, False): (1, 64), (14, False): (1, 32), (16, True): (3, 128), (14, True): (2, 64)}

#: The units whose refusals a section tries. Its clocks are recorded in `batches.ENGINES`, so the
#: commands of a new unit must not enter it.
_TIMED_UNITS = Unit.CONTROL, Unit.ROUNDS, Unit.MATRICES, Unit.STATES


def engine_config(f: int, lanes: int) -> CoreConfig:
    """Return the configuration of a small engine for tests.

    It stores only six agents, so random commands often use the same state and cause data hazards.
    """
    gossip_lanes, link = _SHAPES[f, lanes > 1]
    return CoreConfig(
        f=f,
        lanes=16 if lanes > 1 else 0,
        cordics=0,
        gossip_lanes=gossip_lanes,
        link=link,
        agents=6,
        operators=3,
    )


def bundles(config: CoreConfig, rng: np.random.Generator, count: int) -> IntArray:
    """Draw `count` random bundles for a GOSSIP test packet, each as a row of 32-bit integers.

    A bundle has room for one operation per lane. About three quarters of these operations are
    enabled, and some update both of their agents. The padding bits are random too, since the engine
    must ignore them.
    """
    lanes, size = config.gossip_lanes, max(packets.bundle_bits(config.gossip_lanes), config.link)
    width, rest = sum(packets.SLOT.values()), random.Random(count)
    slots = sum((1 << width) - 1 << packets.SLOT_STRIDE * lane for lane in range(lanes))
    result = []
    for _ in range(count):
        bits = rest.getrandbits(size) & ~slots
        for lane in range(lanes):
            double = int(rng.random() < 0.3)
            fields = {
                "own": int(rng.integers(config.rows)),
                "other": int(rng.integers(config.rows)),
                "bank": lane if double else int(rng.integers(lanes)),
                "second": int(rng.integers(2)),
                "double": double,
                "valid": int(rng.random() < 0.75),
            }
            bits |= int(packets.packed(packets.SLOT, fields)[0]) << (packets.SLOT_STRIDE * lane)
        result.append(np.frombuffer(bits.to_bytes(size // 8, "little"), dtype=np.uint32))
    return np.array(result).astype(np.int64)


def _list_bad_bundles(config: CoreConfig) -> Iterator[IntArray]:
    """Yield invalid GOSSIP bundles, in which one operation names a row beyond the state memory.

    Each bundle sets a single high bit of one row address, so that the check of every bit is tested.
    """
    integers = max(packets.bundle_bits(config.gossip_lanes), config.link) // packets.INTEGER
    for name in ("own", "other"):
        for value in (1 << n for n in range(packets.ROW_BITS)):
            if value >= config.rows:
                slot = packets.packed(packets.SLOT, {name: value, "valid": 1}).view(np.uint32)
                yield np.pad(slot.astype(np.int64), (0, integers - len(slot)))


def _draw_section(config: CoreConfig, rng: np.random.Generator, count: int) -> list[Words]:
    """Draw a self-contained run of test packets: load an engine, try its commands, read it back.

    The contents are random, but the number and the sizes of the packets do not depend on `rng`.
    """
    unit, parts = 1 << config.f, config.link // 32
    places = [
        bank << packets.ROW_BITS | row
        for bank in range(config.gossip_lanes)
        for row in range(config.rows)
    ]
    requests: list[tuple[int, int, IntArray]] = []

    def add(command: int, argument: int, body: npt.ArrayLike = ()) -> None:
        requests.append((command, argument, np.asarray(body, dtype=np.int64)))

    add(Command.RESET, 0)
    for part in range(PARTS):
        add(Command.IDENTIFY, part)
    for place in places:
        vector = rng.normal(size=3)
        add(Command.WRITE_STATE, place, [*np.rint(vector * unit / np.linalg.norm(vector)), 0])
    g = rng.normal(size=(4, 4)) + 1j * rng.normal(size=(4, 4))
    unitary, weighted = (
        np.rint(pauli.rows(u) * unit) for u in (np.linalg.qr(g)[0], g / np.linalg.norm(g, ord=2))
    )
    # Operator 1 is no operator at all: everything saturates.
    wild = rng.integers(-2 * unit, 2 * unit, unitary.shape)
    for number, coefficients in enumerate((unitary, wild, weighted)):
        for n, row in enumerate(coefficients):
            add(Command.WRITE_OPERATOR, number << packets.OPERATOR_SHIFT | n, row)
    drawn_bundles = bundles(config, rng, count)
    for number in (0, 1, 0):
        add(Command.GOSSIP, number, drawn_bundles.reshape(-1))
    for bits in _list_bad_bundles(config):
        add(
            Command.GOSSIP, 0, np.concatenate([drawn_bundles[0], bits, drawn_bundles[1]])
        )  # the last one is ignored
    split = drawn_bundles.reshape(-1)[: -parts if drawn_bundles.shape[1] > parts else None]
    add(Command.GOSSIP, 0, split)
    add(Command.GOSSIP, config.operators, drawn_bundles.reshape(-1))
    for command, argument, addresses in _draw_rounds(rng, places, parts, count):
        add(command, argument, addresses)
    for command, argument, opinions in _draw_audits(rng, config, count):
        add(command, argument, opinions)
    for command, argument, operands in _draw_matrices(rng, config, count):
        add(command, argument, operands)
    for command, argument, integers in list_refused(config):
        if command.spec.unit in _TIMED_UNITS:
            add(command, argument, integers)
    # As long as an unchecked state can be.
    add(Command.WRITE_STATE, places[0], [2 * unit - 1, -2 * unit, 2 * unit - 1, 0])
    add(Command.OBSERVE, places[0])
    add(0x7F, 0, drawn_bundles[0])
    for counter in (Counter.EVENTS, Counter.SATURATIONS, Counter.ROUNDS):
        add(Command.COUNTER, counter)
    for place in places:
        add(Command.READ_STATE, place)
    result = [
        packet(config, command, argument, body, tag=int(rng.integers(1 << 16)))
        for command, argument, body in requests
    ]
    result.append(packet(config, Command.RESET, 0, version=packets.VERSION + 1))
    if parts == 1:
        result.append(packet(config, Command.RESET, 0)[:1])
    return result


def list_refused(config: CoreConfig) -> Iterator[tuple[Command, int, IntArray]]:
    """Yield commands that the engine must refuse, as (command, argument, body).

    Each has an argument out of range, a body of the wrong length, or a value outside the format.
    """
    parts = config.link // packets.INTEGER
    for command in Command:
        spec = command.spec
        body = np.zeros(spec.integers or parts * spec.has_body, dtype=np.int64)
        if spec.argument.selects:
            count = spec.argument.count(config)
            high = (1 << n for n in range(count.bit_length(), packets.INTEGER))
            for argument in (count, *high):
                yield command, argument, body
        if spec.has_body:
            yield command, 0, body[:0]
        if not spec.stream:
            yield command, 0, np.zeros(spec.integers + parts, dtype=np.int64)
        if spec.integers:
            yield command, 0, body[parts:]
            for place, value in ((0, config.q.max + 1), (-1, config.q.min - 1)):
                wrong = body.copy()
                wrong[place] = value
                yield command, 0, wrong


def _draw_rounds(
    rng: np.random.Generator, places: list[int], parts: int, count: int
) -> Iterator[tuple[int, int, list[int]]]:
    """Generate random UPDATE, INTERFERE, EVOLVE and OBSERVE commands, valid and invalid.

    The valid ones all use the few state addresses in `places`, so most depend on the results of
    earlier commands. Unused option bits are set at random, to test that the engine ignores them.
    """
    width, rest = sum(packets.ROUND.values()), random.Random(count)

    def asked(others: int, operator: int = 0, **chosen: int) -> int:
        fields = {"others": others, "squarings": int(rng.integers(4)), "operator": operator}
        fields |= {name: int(rng.integers(2)) for name in ("dephase", "both")} | chosen
        return int(packets.packed(packets.ROUND, fields)[0]) | rest.getrandbits(32 - width) << width

    for n in range(2 * count):
        command = ROUNDS[n % 4]
        others = n % 6 if command == Command.UPDATE else 1
        chosen = [int(place) for place in rng.choice(places, others + 1)]
        body = [] if command == Command.OBSERVE else [asked(others, n // 4 % 3), *chosen[1:]]
        yield command, chosen[0], body
    nowhere = places[-1] + 1
    yield Command.UPDATE, places[0], [asked(2), places[1], nowhere]
    yield Command.UPDATE, places[0], [asked(5), places[1]]
    yield Command.UPDATE, places[0], [asked(0), *[0] * parts]
    yield Command.INTERFERE, places[0], [asked(0), places[1]]
    yield Command.EVOLVE, places[0], [asked(2), places[1], places[1]]
    for operator in (3, 8, 15, 16, 1 << 15):
        # The refused one waits twice, for divisions that take long.
        for place in places[2:5]:
            yield Command.UPDATE, place, [asked(0, squarings=3)]
        yield Command.EVOLVE, places[0], [asked(1, operator, both=1), places[1]]
        yield Command.OBSERVE, places[0], []


def _draw_audits(
    rng: np.random.Generator, config: CoreConfig, count: int
) -> Iterator[tuple[int, int, IntArray]]:
    """Draw AUDIT commands, of which half claim the correct result of their update.

    Three more commands follow, with a body that is too short, too long or out of range.
    """
    f, parts = config.f, config.link // packets.INTEGER
    for n in range(count):
        asked = {"others": n % 9, "squarings": int(rng.integers(4))}
        argument = int(packets.packed(packets.ROUND, asked)[0]) | int(rng.integers(16)) << 28
        z = rng.integers(-(1 << f), (1 << f) + 1, asked["others"] + 2)
        states = z[None, :-1, None] * np.array([0, 0, 1])
        present = np.ones((1, len(z) - 2), dtype=np.bool_)
        mean = fractions.mean(states[:, 0], states[:, 1:], present, True, f)
        if n % 2:
            z[-1] = fractions.settle(mean, asked["squarings"], f)[0][0, 2]
        yield Command.AUDIT, argument, z
    for wrong in (z[:parts], np.append(z, np.zeros(parts, np.int64)), z + (2 << f)):
        yield Command.AUDIT, argument, wrong


def _draw_matrices(
    rng: np.random.Generator, config: CoreConfig, count: int
) -> Iterator[tuple[int, int, IntArray]]:
    """Generate `count` random MATRIX commands, and a last one that asks for eigenvalues.

    An engine built without an eigensolver must refuse the last one. Every fifth random command has
    an operator that is nearly zero, to test results that are too small to normalise.
    """
    known = [code for code in Opcode if code.available(config)] or [Opcode.KRON]
    unit, diagonal = 1 << config.f, np.arange(4)
    for n in range(count):
        u, x = rng.integers(-unit // 2, unit // 2, (2, 4, 4, 2))
        u //= 1 + 999 * (n % 5 == 4)
        x = (x + fixed.dagger(x)) // 2
        x[diagonal, diagonal, 1] = 0
        yield Command.MATRIX, known[n % len(known)], np.concatenate([u.ravel(), x.ravel()])
    body = np.zeros(Command.MATRIX.spec.integers, dtype=np.int64)
    yield Command.MATRIX, Opcode.EIGENVALUES_2, body


def sections(config: CoreConfig, rng: np.random.Generator, count: int) -> tuple[IntArray, IntArray]:
    """Generate random test vectors for an engine: its input words, and the expected reply words.

    Both arrays have one row per word. Their last column is 1 for the last word of a packet. The
    input is a series of equally long, independent tests. Each test loads new operators and states,
    draws random GOSSIP bundles, and sends them several times.

    `count` sets the size: all tests together draw about `count` bundles. There are four tests for a
    `count` below 400, and more for a larger one.
    """
    section_count = 4 * max(1, count // 200)
    drawn = (
        _draw_section(config, rng, max(3, count // section_count)) for _ in range(section_count)
    )
    return answer_packets(config, itertools.chain.from_iterable(drawn))


def draw_matrix_sections(
    config: CoreConfig, rng: np.random.Generator, opcodes: IntArray, bodies: IntArray
) -> tuple[IntArray, IntArray]:
    """Generate test vectors like `sections`, for an engine of matrix commands alone.

    `opcodes` (sections, commands) and `bodies` (sections, commands, 64) are the MATRIX commands.
    Each section shuffles them among all kinds of bad packets, which must be refused in order.
    """
    flow = []
    for codes, operands in zip(opcodes, bodies, strict=True):
        requests = [
            *((Command.MATRIX, code, body) for code, body in zip(codes, operands, strict=True)),
            *((Command.IDENTIFY, part, ()) for part in range(PARTS)),
            *list_refused(config),
            (0x7F, 0, operands[0]),
        ]
        mixed = [packet(config, *each, tag=int(rng.integers(1 << 16))) for each in requests]
        mixed.append(packet(config, Command.MATRIX, 0, operands[0], version=packets.VERSION + 1))
        mixed.append(packet(config, Command.MATRIX, 0)[:1])
        flow.append(packet(config, Command.RESET, 0))
        flow += [mixed[n] for n in rng.permutation(len(mixed))]
        flow.append(packet(config, Command.COUNTER, Counter.SATURATIONS))
    return answer_packets(config, flow)
