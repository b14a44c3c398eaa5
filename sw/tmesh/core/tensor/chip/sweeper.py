"""The driver of sweeps. It stores states, operators and links once, and reads the states back."""

import functools
import itertools
from collections.abc import Iterable, Iterator

import numpy as np

from tmesh.core.config import MAX_RECORDS, CoreConfig
from tmesh.core.isa.commands import Command
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.calls.pairs import run_colours
from tmesh.core.tensor.calls.passes import FEW_MATRICES
from tmesh.core.tensor.calls.unit import PlannedSweeps
from tmesh.core.tensor.chip import streamer
from tmesh.core.tensor.chip.channel import Chip, Packet, cut_orders, cut_packets, require_range
from tmesh.core.tensor.chip.link_order import order_pairs
from tmesh.core.tensor.chip.pages import repeat_pages
from tmesh.core.tensor.commands import Notes
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands import packing
from tmesh.core.tensor.operands.joint_states import FORMAT
from tmesh.core.tensor.operands.programs import prepared

#: A packet has at most this many steps, or one sweep. The engine is silent until it ends, and a
#: simulated board must answer before its link times out.
STEPS_PER_PACKET = 1 << 15

#: Cycles from a step's start until its states are free, at most. A wrong value only costs speed.
LATENCY = 128


def find_longest_silence(config: CoreConfig) -> int:
    """Return the most cycles that a packet of sweeps takes, or 0 without a tensor engine."""
    steps = max(STEPS_PER_PACKET, AXES * config.tensor_links)
    return LATENCY * steps if config.tensor_interval else 0


def run_pairs(
    chip: Chip, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
) -> tuple[IntArray, int, int]:
    """Do the work of `calls.pairs.run_pairs`."""
    config = chip.config
    quads, links = _prepare_pairs(operators, pairs, len(states), config.tensor_interval)
    holds_operators = len(quads) <= config.tensor_operators * tensor.OPERATOR_QUADS
    if holds_operators and len(states) <= config.tensor_states:
        return _sweep(chip, states, quads, _plan_links(links, repeats, config.tensor_links))
    max_pairs = len(pairs) if holds_operators else config.tensor_operators
    states, saturated, vanished = states.copy(), 0, 0
    for page in repeat_pages(pairs, repeats, config.tensor_states, max_pairs):
        used = operators[page.rows] if len(operators) > 1 else operators
        states[page.members], newly_saturated, newly_vanished = run_pairs(
            chip, used, states[page.members], page.groups, page.repeats
        )
        saturated += newly_saturated
        vanished += newly_vanished
    return states, saturated, vanished


@prepared
def _prepare_pairs(
    operators: IntArray, pairs: IntArray, states: int, interval: int
) -> tuple[IntArray, IntArray]:
    """Return the quads of the distinct `operators`, and the links in their order."""
    quads, places = _merge_operators(operators)
    places = np.broadcast_to(places, len(pairs))
    links = np.column_stack([pairs, places, np.zeros_like(places)])
    return quads.copy(), _order_links(links, states, interval)


def run_sweeps(
    chip: Chip, states: IntArray, links: ColouredLinks, couplings: IntArray
) -> tuple[IntArray, int]:
    """Do the work of `calls.pairs.run_colours`."""
    if not (len(links.pairs) and len(couplings) and states.shape[1] == AXES):
        evolve = functools.partial(streamer.execute, chip, Opcode.EVOLVE)
        return run_colours(evolve, states, links, couplings, FORMAT.f)
    require_range(FORMAT.holds(states))
    qubits = streamer.pack_triangles(states.reshape(-1, 2, 2, 2).astype(np.int64, copy=False))
    swept, saturated = plan_sweeps(chip, len(states), links)(qubits, couplings)
    return packing.expand(swept, 2).reshape(states.shape).astype(states.dtype), saturated


def plan_sweeps(chip: Chip, agents: int, links: ColouredLinks) -> PlannedSweeps:
    """Order and encode `links`, of which there is at least one, for three qubits each."""
    count = len(links.pairs)
    chip.require_frames()
    chip.require_room(states=AXES * agents, quads=count, links=count)
    weights = np.zeros(count, np.int64) if links.weights is None else links.weights
    rows = np.column_stack([AXES * links.pairs, np.arange(count), weights]).astype(np.int64)
    ordered = _order_links(rows, AXES * agents, AXES * chip.config.tensor_interval)
    stored = list(cut_packets(Command.PUT_LINKS, ordered))
    size = min(max(STEPS_PER_PACKET // (AXES * count), 1), MAX_RECORDS)

    def sweep(packed: IntArray, couplings: IntArray) -> tuple[IntArray, int]:
        require_range(all(map(FORMAT.holds, (packed, links.rotations, couplings))))
        couplings = couplings.astype(np.int64, copy=False)
        rotations = links.rotations.astype(np.int64, copy=False)
        records = np.tile(couplings, tensor.WEIGHTS) if links.weights is None else couplings
        sweeps = cut_packets(Command.SWEEP_ROTATIONS, records, address=count - 1, size=size)
        qubits = packed.reshape(-1, 4)
        swept, saturated, vanished = _sweep(chip, qubits, rotations, [*stored, *sweeps])
        # The chip builds no operator from a far too long rotation, and its steps vanish.
        require_range(not vanished)
        return swept.reshape(packed.shape), saturated

    return sweep


def _order_links(links: IntArray, states: int, cycles: int) -> IntArray:
    """Return `links` of that many `cycles` each, in an order that seldom stalls the engine."""
    if len(links) <= FEW_MATRICES:
        return links
    return links.take(order_pairs(links[:, :2], states, -(-LATENCY // cycles)), axis=0)


def _sweep(
    chip: Chip, qubits: IntArray, quads: IntArray, sweeps: Iterable[Packet]
) -> tuple[IntArray, int, int]:
    """Return the states after the `sweeps`, and how many steps saturated and vanished."""
    packets = itertools.chain(
        cut_packets(Command.PUT_STATES, qubits),
        cut_packets(Command.PUT_OPERATORS, quads),
        sweeps,
        cut_orders(Command.GET_STATES, len(qubits)),
    )
    results = chip.channel.exchange(packets)
    counts = results[: -len(qubits)].sum(axis=0).tolist()
    return results[-len(qubits) :], counts[Notes.SATURATED], counts[Notes.VANISHED]


def _merge_operators(operators: IntArray) -> tuple[IntArray, IntArray]:
    """Return the quads of the distinct `operators`, and the first quad of each given one."""
    hashes = np.sort(operators.reshape(-1, 32) @ 3 ** np.arange(32))
    if np.all(hashes[1:] != hashes[:-1]):  # this is far quicker than the dictionary
        return operators.reshape(-1, 4), np.arange(len(operators)) * tensor.OPERATOR_QUADS
    rows, numbers = operators.astype(np.int32).reshape(-1, 32), dict[bytes, int]()
    places = [numbers.setdefault(row, len(numbers)) for row in rows.view("V128").ravel().tolist()]
    quads = np.frombuffer(b"".join(numbers), np.int32).astype(np.int64).reshape(-1, 4)
    return quads, np.array(places) * tensor.OPERATOR_QUADS


def _plan_links(links: IntArray, repeats: int, size: int) -> Iterator[Packet]:
    """Yield the packets that store `links` and step along them, `repeats` times over.

    Links beyond the memory's `size` pass through it in pages, while the states stay on the chip.
    """
    pages = [links[start : start + size] for start in range(0, len(links), size)]
    passes, repeats = (1, repeats) if len(pages) == 1 else (repeats, 1)
    for _ in range(passes):
        for page in pages:
            yield from cut_packets(Command.PUT_LINKS, page)
            yield from _plan_repeats(len(page), repeats)


def _plan_repeats(links: int, repeats: int) -> Iterator[Packet]:
    """Yield the packets that step along the first `links`, `repeats` times over."""
    size = STEPS_PER_PACKET // links
    whole, rest = divmod(repeats - 1, size)
    for last, count in ((size - 1, whole), (rest, 1)):
        [packet] = cut_packets(Command.SWEEP_OPERATORS, np.array([[last, 0, 0, 0]]), 0, links - 1)
        yield from (packet for _ in range(count))
