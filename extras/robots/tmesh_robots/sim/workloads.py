"""Workloads for measuring the energy of the exported blocks for poses."""

import numpy as np

from tmesh.core.isa.commands import Command
from tmesh.core.numeric import IntArray, Q
from tmesh_hw.asic.operands import Stimulus, draw_unit_vectors
from tmesh_hw.export import simulation_verilog
from tmesh_hw.ip.pace import pace
from tmesh_robots.hw.poses.asic_ring import LINK_ROWS, build_ring
from tmesh_robots.hw.poses.gossip_block import GossipBlock
from tmesh_robots.hw.poses.registration_block import RegistrationBlock
from tmesh_robots.hw.poses.relax_block import RelaxBlock
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import fields, ports, rows

#: Pairs of points in a set of the registration's workload.
PAIRS = 10


def draw_sets(block: RegistrationBlock, count: int) -> Stimulus:
    """Return a workload of `count` sets of points."""
    interval, latency = pace(block)
    operands = _set_rows(np.random.default_rng(0), count, block.f)
    return Stimulus(operands, count, interval, latency + PAIRS)


def time_sweeps(block: GossipBlock, count: int) -> Stimulus:
    """Return a workload of `count` sweeps. Links wait for each other, so a simulation times it."""
    operands = _sweep_rows(np.random.default_rng(0), count, block)
    setup = block.agents + block.links
    with VerilatedCore(ports(block), simulation_verilog(block)) as core:
        _, latency = core.run(operands[: setup + 2], 2)
        core.reset()
        _, total = core.run(operands, 2 * count)
    return Stimulus(operands, 2 * count, (total - latency) / (count - 1), latency, setup)


def time_relaxation(block: RelaxBlock, count: int) -> Stimulus:
    """Return two sweeps for any `count`, each between two reads. A simulation times them."""
    setup, sweep, reads = build_ring(block, np.random.default_rng(0))
    operands, answers = np.concatenate([setup, reads, *[sweep, reads] * 2]), len(reads) + 1
    with VerilatedCore(ports(block), simulation_verilog(block)) as core:
        _, latency = core.run(operands[: len(setup) + len(reads)], len(reads))
        core.reset()
        _, total = core.run(operands, len(reads) + 2 * answers)
    steps = block.links * LINK_ROWS * block.lanes
    interval = (total - latency) / 2
    return Stimulus(operands, len(reads) + 2 * answers, interval, latency, len(setup), steps)


def _set_rows(rng: np.random.Generator, count: int, f: int) -> IntArray:
    """Return `count` sets of `PAIRS` points of equal weight, each beside a turned, noisy copy."""
    b = 0.7 * draw_unit_vectors(rng, count, PAIRS, 3)
    turns = np.linalg.qr(rng.normal(size=(count, 3, 3)))[0]
    a = b @ (turns * np.linalg.det(turns)[:, None, None]) + rng.normal(0, 0.01, b.shape)
    q = Q(2, f)
    weights = np.tile(np.diff(q.quantise(np.linspace(0, 1, PAIRS + 1))), count)
    last = np.arange(count * PAIRS) % PAIRS == PAIRS - 1
    return rows(*(q.quantise(points).reshape(-1, 3) for points in (a, b)), weights, last)


def _sweep_rows(rng: np.random.Generator, count: int, block: GossipBlock) -> IntArray:
    """Return the commands that load a mesh, and `count` sweeps over it.

    Each sweep is followed by a read, which lets the caller compare the bits of two simulations.
    """
    q, agents, links = Q(2, block.f), np.arange(block.agents), np.arange(block.links)
    # Each permutation is a colour: its links share no agent.
    ends = np.concatenate([rng.permutation(agents)[: len(agents) // 2 * 2] for _ in links])
    axes, turns = draw_unit_vectors(rng, len(agents), 3, 3), draw_unit_vectors(rng, len(links), 4)
    mesh = rows(links, ends.reshape(-1, 2)[: len(links)], q.quantise(turns))
    sweep = [Command.PAULI_SWEEP, links[-1], *q.quantise(np.array([np.cos(0.3), np.sin(0.3)]))]
    commands = [
        *([Command.WRITE_AXES, *record] for record in rows(agents, q.quantise(axes))),
        *([Command.WRITE_LINKS, *record] for record in mesh),
        *[sweep, [Command.READ_AXES, ends[0]]] * count,
    ]
    columns = len(fields(block.i.payload.shape()))
    return np.array([np.pad(command, (0, columns - len(command))) for command in commands])
