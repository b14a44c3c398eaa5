"""Checks of the timing and the resets of the application's units, for `tmesh_sim.batches`."""

import itertools
import math
from typing import Any

import numpy as np

from tmesh.core.isa.commands import Command
from tmesh.core.isa.relax_records import COORDINATES, MIN_LINK_CYCLES, PUSH_CYCLES
from tmesh.core.numeric import IntArray
from tmesh_robots.sim.geometry_packets import AGENTS, LINKS, to_sweep_rows
from tmesh_robots.sim.relax_packets import draw_batches, to_unit_rows
from tmesh_sim.block_bench import QUIET
from tmesh_sim.harness import VerilatedCore


def interrupt_sweeps(core: VerilatedCore, dut: Any, patience: int) -> None:
    """Reset the unit for RELAX at many moments of a sweep, after which it must stay silent."""
    batches = list(draw_batches(dut.config, np.random.default_rng(0), scene=2))
    for batch in batches[:4]:
        core.run(to_unit_rows(*batch), 0, patience)
    for clocks, batch in itertools.product(range(10, 500, 23), batches[4:6]):
        core.run(to_unit_rows(*batch)[:1], 0, patience)
        core.wait(clocks)
        core.reset()
        assert not core.wait(QUIET), "a reply after a reset"


def check_pauli_sweep_clocks(core: VerilatedCore, dut: Any, patience: int) -> None:
    """Assert that a link of `PauliSweeps` waits only until its two agents are written."""

    def check_delay(pairs: IntArray, cycles: int) -> None:
        numbers = np.arange(len(pairs))
        core.run(to_sweep_rows(Command.WRITE_LINKS, np.column_stack([numbers, pairs])), 0, patience)
        one, every = (
            core.run(to_sweep_rows(Command.PAULI_SWEEP, numbers[[last], None]), 1, patience)[1]
            for last in (0, -1)
        )
        assert every - one == cycles, f"{every - one} clocks for {pairs.tolist()}"

    window, rng = math.ceil(dut.distance / dut.interval), np.random.default_rng(0)
    for period, cycles in ((window, dut.interval), (1, dut.distance)):
        check_delay(np.arange(2 * LINKS).reshape(-1, 2) % (2 * period), (LINKS - 1) * cycles)
    # Random links wait so often that the pipeline never fills. Here only the last one waits.
    for gap, first, last in itertools.product(range(1, window), (0, 1), (0, 1)):
        pairs = rng.permutation(AGENTS)[: 2 * gap + 2].reshape(-1, 2)
        pairs[-1, last] = pairs[0, first]
        check_delay(pairs, dut.distance)


def check_relax_clocks(core: VerilatedCore, dut: Any, patience: int) -> None:
    """Assert that each link and each body adds its documented cycles to a sweep of RELAX."""
    batches = dict(itertools.islice(draw_batches(dut.config, np.random.default_rng(0), scene=2), 5))
    sweep, links = batches.pop(Command.RELAX), batches[Command.WRITE_BODY_LINKS]
    for batch in batches.items():
        core.run(to_unit_rows(*batch), 0, patience)

    def count_clocks(link: int, body: int) -> int:
        last = {"last_link": np.array(link), "last_body": np.array(body)}
        core.wait(QUIET)
        return core.run(to_unit_rows(Command.RELAX, sweep | last)[:1], 1, patience)[1]

    ends, radios, lanes = links["ends"], links["radios"], dut.config.relax_lanes
    clashes = np.any(ends[1:, None] == ends[:-1, :, None], axis=(1, 2))
    clashes |= np.any(radios[1:] == radios[:-1, ::-1], axis=1)
    wanted = np.maximum(links["last_row"][1:] + 1, np.where(clashes, PUSH_CYCLES, MIN_LINK_CYCLES))
    np.testing.assert_array_equal(np.diff([count_clocks(n, 0) for n in range(len(ends))]), wanted)
    clocks = count_clocks(0, 1) - count_clocks(0, 0)
    slots = lanes // dut.config.relax_movers
    assert clocks == slots * (COORDINATES if lanes < 4 else 1), f"{clocks} clocks for a body"
