"""Test packets for the tensor engine: every command, many hazards, and each kind of bad packet."""

import dataclasses
import itertools
from collections.abc import Iterator

import numpy as np

from tmesh.core.config import CONFIGS, CoreConfig
from tmesh.core.devices.golden_engine import Words
from tmesh.core.isa import packets
from tmesh.core.isa.commands import TENSOR, Command
from tmesh.core.isa.identity import PARTS
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.commands import FRACTION, WIDTH, Option
from tmesh.core.tensor.golden import purify, weigh
from tmesh.core.tensor.golden.quads import encode_quads, pack_hermitian
from tmesh_sim import operands, tile_runs
from tmesh_sim.engine_packets import answer_packets, packet

_ONE = 1 << FRACTION


def choose_config(lanes: int) -> CoreConfig:
    """Return an engine with that many lanes in its MAC, and memories that a test can fill."""
    return dataclasses.replace(
        CONFIGS["ulx3s-25f-tensor"],
        tensor_interval=16 // lanes,
        tensor_states=128,
        tensor_operators=16,
        tensor_links=64,
        cordics=max(1, lanes // 2),
        link=32 if lanes == 1 else 64,
    )


def build_packet(
    config: CoreConfig, command: Command, records: IntArray, options: int = 0, address: int = 0
) -> Words:
    """Build a packet with a record for each row of `records`, whose numbers form its quads."""
    data = encode_quads(records)
    body = np.pad(data, (0, -len(data) % 4)).view(np.uint32)
    return packet(config, command, tensor.build_argument(len(records), options, address), body)


def draw_sections(
    config: CoreConfig, rng: np.random.Generator, n: int
) -> tuple[IntArray, IntArray]:
    """Return the words of four runs of packets with about `n` records in all, and of their replies.

    Each run identifies the engine, and fills all memories first. All runs have the same lengths.
    """
    flow, count = [], int(np.clip(n // 40, 2, config.tensor_operators))
    for section in range(4):
        flow += [packet(config, Command.IDENTIFY, 0), *fill_memories(config, rng)]
        mixed = [*_draw_streamed(config, rng, count), *_draw_refused(config, rng)]
        mixed += [packet(config, Command.IDENTIFY, part) for part in range(PARTS + 1)]
        # The model has no clock for counter 0. The others stay zero.
        mixed += [packet(config, Command.COUNTER, 1 + counter) for counter in packets.Counter]
        mixed += [packet(config, Command.RESET, 0)]
        groups = [*([words] for words in mixed), *_draw_sweeps(config, rng, count)]
        groups += [_draw_hazards(config, rng, section), _fill_queues(config, rng)]
        groups += [_draw_purified(config, rng), *_meet_gains(config, rng, section)]
        groups += [_draw_weighed(config, rng), _meet_levels(config, rng)]
        groups += [draw_tiles(config, rng, runs) for runs in tile_runs.draw_passes(config, rng)]
        groups += [draw_tiles(config, rng, tile_runs.draw_many_runs(config, rng))]
        flow += itertools.chain(*(groups[k] for k in rng.permutation(len(groups))))
        flow += [
            *_read_states(config, Command.GET_STATES, config.tensor_states),
            *_meet_ties(config),
        ]
    for words in flow:
        words.reshape(-1)[0] |= rng.integers(1 << 16) << 16  # the tag
    return answer_packets(config, flow)


def _mix(rng: np.random.Generator, ordinary: IntArray, share: float = 0.15) -> IntArray:
    """Flatten each of `ordinary` into a record, and replace a `share` of them by any numbers."""
    records = ordinary.reshape(len(ordinary), -1)
    wild = operands.integers(rng, records.shape, WIDTH)
    return np.where(rng.random((len(records), 1)) < share, wild, records)


def _draw_states(rng: np.random.Generator, count: int) -> IntArray:
    return _mix(rng, pack_hermitian(operands.states(rng, count, FRACTION)))


def _store(config: CoreConfig, command: Command, quads: IntArray, first: int = 0) -> list[Words]:
    size = config.tensor_records
    starts = range(0, len(quads), size)
    return [build_packet(config, command, quads[n : n + size], 0, first + n) for n in starts]


def _read_states(config: CoreConfig, command: Command, count: int, options: int = 0) -> list[Words]:
    """Ask for the last `count` states."""
    starts = range(config.tensor_states - count, config.tensor_states, config.tensor_records)
    sizes = ((min(config.tensor_records, config.tensor_states - start), start) for start in starts)
    return [packet(config, command, tensor.build_argument(n, options, at)) for n, at in sizes]


def fill_memories(config: CoreConfig, rng: np.random.Generator) -> list[Words]:
    """Store states, operators in one half of their memory, rotations in the other, and links."""
    half = config.tensor_operators // 2
    units = rng.normal(size=(half * tensor.OPERATOR_QUADS, 4))
    lengths = np.linalg.norm(units, axis=1) / rng.choice([1, 1, 1, 1.118, 1.3], len(units))
    rotations = _mix(rng, np.rint(units * _ONE / lengths[:, None]).astype(np.int64), 0.05)
    operators = _mix(rng, operands.operators(rng, half, FRACTION)).reshape(-1, 4)
    links = rng.integers(0, tensor.list_link_limits(config), (config.tensor_links, 4))
    return [
        *_store(config, Command.PUT_STATES, _draw_states(rng, config.tensor_states)),
        *_store(config, Command.PUT_OPERATORS, np.concatenate([operators, rotations])),
        *_store(config, Command.PUT_LINKS, links),
    ]


def _draw_sweeps(config: CoreConfig, rng: np.random.Generator, count: int) -> Iterator[list[Words]]:
    """Yield runs of packets that sweep over few states, so that steps wait, and over many."""
    states, quads = config.tensor_states, config.tensor_operators * tensor.OPERATOR_QUADS
    for crowd, is_rotating in itertools.product((4, states), (False, True)):
        length = min(config.tensor_links, count if crowd == 4 else 6 * count)
        links: IntArray = rng.integers(0, [crowd, crowd, quads // 2, tensor.WEIGHTS], (length, 4))
        links += [states - crowd, states - crowd, is_rotating * quads // 2, 0]
        if is_rotating:
            angles = rng.uniform(-np.pi, np.pi, (2, tensor.WEIGHTS))
            couplings = np.rint(np.stack([np.cos(angles), np.sin(angles)], -1) * _ONE)
            records = _mix(rng, couplings.reshape(-1, 2).astype(np.int64)).reshape(2, -1)
        else:
            records = np.column_stack([[2, 0], operands.integers(rng, (2, 3), WIDTH)])
        command = Command.SWEEP_ROTATIONS if is_rotating else Command.SWEEP_OPERATORS
        sweep = build_packet(config, command, records, 0, length - 1)
        reads = _read_states(config, Command.GET_STATES, crowd)
        yield [*_store(config, Command.PUT_LINKS, links), sweep, *reads]


def _draw_purified(config: CoreConfig, rng: np.random.Generator) -> list[Words]:
    """Purify all agents, with vectors of any length. Then name the same agents again at once."""
    agents = config.tensor_states // AXES
    lengths = _ONE / 2 ** rng.uniform(2, 14, (agents, 1, 1))
    z, re, im = np.rint(lengths * rng.uniform(-1, 1, (agents, AXES, AXES))).astype(np.int64).T
    qubits = np.stack([_ONE // 2 + z, _ONE // 2 - z, re, im]).T
    qubits[rng.integers(agents)] = _ONE  # its norm saturates
    spans = (agents, 0), (1, agents - 1), (2, 0), (1, 1), (3, 2)
    return [
        *_store(config, Command.PUT_STATES, _mix(rng, qubits).reshape(-1, 4)),
        *(packet(config, Command.PURIFY, tensor.build_argument(n, 0, at)) for n, at in spans),
        *_read_states(config, Command.GET_STATES, config.tensor_states),
    ]


def _meet_gains(
    config: CoreConfig, rng: np.random.Generator, section: int
) -> Iterator[list[Words]]:
    """Yield runs that purify an agent in each segment of the gain's table; for a quarter of all."""
    segments = np.arange(section, len(purify.tabulate_gains()) - 1, 4)
    norms = (segments + rng.uniform(0.1, 0.9, len(segments))) * 2**purify.SEGMENT_BITS
    vectors = rng.normal(size=(AXES, AXES, len(norms)))
    vectors *= np.sqrt(norms * purify.UNIT) / np.linalg.norm(vectors, axis=(0, 1))
    z, re, im = np.rint(vectors).astype(np.int64)
    qubits = np.stack([_ONE // 2 + z, _ONE // 2 - z, re, im]).T
    agents = config.tensor_states // AXES
    for run in np.split(qubits, range(agents, len(qubits), agents)):
        yield [
            *_store(config, Command.PUT_STATES, run.reshape(-1, 4)),
            packet(config, Command.PURIFY, tensor.build_argument(len(run))),
            packet(config, Command.GET_STATES, tensor.build_argument(AXES * len(run))),
        ]


def _draw_weighed(config: CoreConfig, rng: np.random.Generator) -> list[Words]:
    """Weigh all links, and some again without their base. Then sweep with and without levels."""
    states, count = config.tensor_states, config.tensor_links
    half = config.tensor_operators * tensor.OPERATOR_QUADS // 2
    links = rng.integers([0, 0, half, 0], [states, states, 2 * half, tensor.WEIGHTS], (count, 4))
    links[: count // 4, :2] %= 4  # these steps share their states
    thresholds = weigh.split_residuals(np.rint(2 ** rng.uniform(30, 34, tensor.WEIGHTS)))
    records = np.column_stack([thresholds, operands.integers(rng, (tensor.WEIGHTS, 2), WIDTH)])
    angles = rng.uniform(0, np.pi / 2, tensor.WEIGHTS)
    couplings = np.rint(np.stack([np.cos(angles), np.sin(angles)], -1) * _ONE).reshape(1, -1)
    spans = (count, Option.BASE, 0), (count // 2, 0, count // 4), (1, 0, 1), (1, Option.BASE, 1)
    sweeps = (Option.WEIGHED, count - 1), (Option.WEIGHED, 0), (0, 3)
    return [
        *_store(config, Command.PUT_STATES, _draw_states(rng, states)),
        *_store(config, Command.PUT_LINKS, links),
        *_store(config, Command.PUT_THRESHOLDS, records.astype(np.int64)),
        *(packet(config, Command.WEIGH, tensor.build_argument(*span)) for span in spans),
        *(
            build_packet(config, Command.SWEEP_ROTATIONS, couplings.astype(np.int64), *sweep)
            for sweep in sweeps
        ),
        *_read_states(config, Command.GET_STATES, states),
    ]


def _meet_levels(config: CoreConfig, rng: np.random.Generator) -> list[Words]:
    """Weigh a link of each level, one whose difference clips, and one whose steps vanish.

    Each residual equals a threshold. Link 0 is skipped, so the last sweep has no step.
    """
    half = config.tensor_operators * tensor.OPERATOR_QUADS // 2
    # Agent k differs from the maximally mixed agent 0 in one number. The last two are far apart.
    offsets = np.array([*range(0, 9000, 1000), _ONE // 2, -3 * _ONE // 4])
    qubits = np.tile([_ONE // 2, _ONE // 2, 0, 0], (len(offsets), AXES, 1))
    qubits[:, rng.integers(AXES), rng.integers(2, 4)] = offsets
    thresholds = weigh.split_residuals(rng.permutation(offsets[: tensor.WEIGHTS] ** 2))
    ends = [*((0, level, 0) for level in range(weigh.SKIPPED, -1, -1)), (10, 9, 0), (0, 1, 1)]
    weights = (3 * np.arange(len(ends)) + 1) % tensor.WEIGHTS
    links = np.column_stack([np.array(ends) * [AXES, AXES, 1] + [0, 0, half], weights])
    angles = rng.uniform(0, np.pi / 2, tensor.WEIGHTS)
    couplings = np.rint(np.stack([np.cos(angles), np.sin(angles)], -1) * _ONE).astype(np.int64)
    rotations = np.array([[_ONE, 0, 0, 0], [-2 * _ONE, 0, 0, 0]])
    return [
        *_store(config, Command.PUT_STATES, qubits.reshape(-1, 4)),
        *_store(config, Command.PUT_OPERATORS, rotations, half),
        *_store(config, Command.PUT_LINKS, links),
        *_store(config, Command.PUT_THRESHOLDS, np.pad(thresholds, [(0, 0), (0, 2)])),
        *(
            packet(config, Command.WEIGH, tensor.build_argument(len(links), n))
            for n in (Option.BASE, 0)
        ),
        *(
            build_packet(
                config, Command.SWEEP_ROTATIONS, couplings.reshape(1, -1), Option.WEIGHED, last
            )
            for last in (len(links) - 1, 0)
        ),
        packet(config, Command.GET_STATES, tensor.build_argument(AXES * len(qubits))),
    ]


def draw_tiles(config: CoreConfig, rng: np.random.Generator, runs: IntArray) -> list[Words]:
    """Execute `runs` on small numbers, of which a few are replaced by qubits or by any numbers."""
    states = config.tensor_states
    quads = rng.integers(-_ONE // 8, _ONE // 3, (states, 4))
    is_replaced = rng.random(states) < rng.choice([0, 0.1, 1])
    quads[is_replaced] = _draw_states(rng, states)[is_replaced]
    return [
        *_store(config, Command.PUT_STATES, quads),
        build_packet(config, Command.TILES, runs),
        *_read_states(config, Command.GET_STATES, states),
    ]


def _draw_hazards(config: CoreConfig, rng: np.random.Generator, section: int) -> list[Words]:
    """Sweep twice over d separate links, so that steps meet d apart; for a quarter of all d."""
    pairs = rng.permutation(config.tensor_states).reshape(-1, 2)[: config.tensor_links]
    quads = rng.integers(config.tensor_operators * tensor.OPERATOR_QUADS // 2, size=len(pairs))
    twice, lasts = np.array([[1, 0, 0, 0]]), range(section, 128 // config.tensor_interval, 4)
    return [
        *_store(config, Command.PUT_STATES, _draw_states(rng, config.tensor_states)),
        *_store(config, Command.PUT_LINKS, np.column_stack([pairs, quads, 0 * quads])),
        *(build_packet(config, Command.SWEEP_OPERATORS, twice, 0, last) for last in lasts),
        *_read_states(config, Command.GET_STATES, config.tensor_states),
    ]


def _fill_queues(config: CoreConfig, rng: np.random.Generator) -> list[Words]:
    """Keep the solver busy, while many quads and then many packets queue behind it."""
    matrices = pack_hermitian(operands.draw_solver_inputs(rng, config.tensor_records, 2, FRACTION))
    options = Option.SMALL | Option.VALUES | Option.VECTORS
    longest = operands.integers(rng, (config.tensor_records, 16), WIDTH)
    return [
        build_packet(config, Command.SOLVE, matrices, options),
        build_packet(config, Command.SOLVE, longest)[:-1],  # queued, and then dropped
        *_store(config, Command.PUT_STATES, _draw_states(rng, config.tensor_states)),
        *_read_states(config, Command.GET_STATES, config.tensor_states),
        *_read_states(config, Command.SOLVE_STATES, config.tensor_states),
        *(_read_states(config, Command.GET_STATES, count)[0] for count in range(1, 10)),
    ]


def _meet_ties(config: CoreConfig) -> list[Words]:
    """Halve small numbers, so that K, T and Y have ties. Then let Y miss a tie by each bit."""
    identity = np.eye(4, dtype=np.int64)[..., None] * np.array([1, 0], np.int64)
    small = np.array([[1], [2], [3], [6]])
    pairs = np.hstack([small.repeat(4, axis=1), np.full((4, 4), _ONE // 4)])
    # With U = 1 + LSB, the dropped bits of Y are those of T. Each sum of a trace gets one term.
    is_used = [1, 0, 0, 1, 1, 1, 0, 0, 0, 0, 1, 1, 1, 1, 1, 1]
    close = np.outer(_ONE // 2 - 1 + (1 << np.arange(FRACTION - 1)), is_used)
    return [
        *_store(config, Command.PUT_OPERATORS, (identity * _ONE // 2).reshape(-1, 4)),
        build_packet(config, Command.STEP, pairs),
        build_packet(config, Command.CONJUGATE, small.repeat(16, axis=1)),
        *_store(config, Command.PUT_OPERATORS, (identity * (_ONE + 1)).reshape(-1, 4)),
        *(build_packet(config, each, close) for each in (Command.CONJUGATE, Command.PARTIAL_TRACE)),
    ]


def _draw_streamed(config: CoreConfig, rng: np.random.Generator, count: int) -> Iterator[Words]:
    """Yield packets of `count` records for each command with results, and each of its options."""

    def draw_matrices(n: int) -> IntArray:
        return pack_hermitian(operands.draw_solver_inputs(rng, count, n, FRACTION))

    for options, address in ((0, int(rng.integers(config.tensor_operators))), (Option.EACH, 0)):
        pairs = _draw_states(rng, 2 * count).reshape(count, 8)
        yield build_packet(config, Command.STEP, pairs, options, address)
        for command in (Command.CONJUGATE, Command.PARTIAL_TRACE):
            yield build_packet(config, command, draw_matrices(4), options, address)
    yield build_packet(config, Command.KRON, operands.integers(rng, (count, 8), WIDTH))
    for options in range(0, 2 * Option.VECTORS, Option.SMALL):
        yield build_packet(config, Command.SOLVE, draw_matrices(4 >> (options >> 1 & 1)), options)
    orders = np.array([*itertools.permutations(rng.integers(_ONE, size=4))])
    yield build_packet(config, Command.SOLVE, np.pad(orders, [(0, 0), (0, 12)]), Option.VALUES)
    for options in (0, Option.VALUES | Option.VECTORS):
        yield from _read_states(config, Command.SOLVE_STATES, count, options)


def _draw_refused(config: CoreConfig, rng: np.random.Generator) -> Iterator[Words]:
    """Yield bad packets of each command, none of which may change anything."""
    capacities = tensor.list_capacities(config)
    for command in TENSOR:
        spec = command.spec.quads
        assert spec is not None
        records = rng.integers(0, 4, (2, 4 * spec.operands))
        whole = build_packet(config, command, records)
        yield np.concatenate([whole, whole[-1:]])
        yield whole[:-1] if spec.operands else build_packet(config, command, records, 0x80)
        options, last = spec.options & Option.EACH, capacities[spec.memory]
        yield build_packet(config, command, records, options, last - (spec.advances | options))
        yield build_packet(config, command, records, int(rng.choice([0x40, 0x80])))
    for place, limit in enumerate(tensor.list_link_limits(config)):
        links = np.zeros((3, 4), dtype=np.int64)
        links[rng.integers(3), place] = limit << rng.integers(WIDTH + 1 - limit.bit_length())
        yield build_packet(config, Command.PUT_LINKS, links)
    for place, limit in enumerate(tensor.list_run_limits(config).values()):
        runs = np.zeros((3, 8), dtype=np.int64)
        runs[rng.integers(3), place] = limit << rng.integers(WIDTH + 1 - limit.bit_length())
        yield build_packet(config, Command.TILES, runs)
    for axis in range(tensor.list_run_limits(config)["axis"], 8):
        yield build_packet(config, Command.TILES, np.array([tensor.TileRun(0, 0, axis, 0)]))
    for kind in range(len(tensor.Pass), 1 << tensor.PASS_BITS):
        yield build_packet(config, Command.TILES, np.array([tensor.TileRun(kind, 0, 0, 0)]))
    yield packet(config, Command.PUT_STATES, 0)
    yield packet(config, Command.PUT_STATES, 0, rng.integers(1 << 32, size=60))
    yield packet(config, Command.MATRIX, 0, np.zeros(64))
    yield packet(config, Command.GET_STATES, 0, version=packets.VERSION + 1)
