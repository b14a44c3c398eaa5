"""The vectors of RELAX's unit reach its hazards, and the ECP5's cells give their results."""

from typing import Any

import numpy as np
import pytest
from amaranth import Module, ResetInserter
from amaranth.lib import wiring

from tmesh.core.isa.commands import Command
from tmesh_hw.export import simulation_verilog
from tmesh_hw.vendor import Ecp5
from tmesh_robots.hw.relax import RelaxUnit
from tmesh_robots.sim.relax_packets import draw_batches, relax_config, to_unit_rows
from tmesh_sim.batches import QUIET, STALLS
from tmesh_sim.cells import with_models
from tmesh_sim.harness import Source, VerilatedCore
from tmesh_sim.payload_rows import ports
from tmesh_sim.vectors import build, vectors


@pytest.mark.parametrize("lanes", [1, 8])
@pytest.mark.parametrize("seed", range(5))
def test_a_scene_of_short_links_has_every_hazard(lanes: int, seed: int) -> None:
    config = relax_config(14, lanes)
    batches = dict(list(draw_batches(config, np.random.default_rng(seed), scene=2))[:6])
    links, slots = batches[Command.WRITE_BODY_LINKS], batches[Command.WRITE_SLOTS]
    ends, radios, rows = links["ends"], links["radios"], links["last_row"] + 1
    is_live = (ends[:, 0] != ends[:, 1]) & (radios[:, 0] != radios[:, 1])
    is_silenced = slots["silenced"][np.argsort(slots["slot"])].reshape(-1, lanes)[ends]
    # The rest describes each link but the first. The tables' axes are link, side, and side before.
    same_ends, same_radios = (x[1:, :, None] == x[:-1, None, :] for x in (ends, radios))
    clashes = same_ends.any(axis=(1, 2)) | same_radios[:, 0, 1] | same_radios[:, 1, 0]
    is_close = (rows[1:] < 8) & is_live[1:] & is_live[:-1]
    assert same_ends[is_close].any(axis=0).all()
    assert same_radios[is_close].any(axis=0).all()
    forwards = is_close & ~clashes & (same_radios[:, 0, 0] | same_radios[:, 1, 1])
    assert set(rows[1:][forwards]) >= {4, 5, 6, 7}
    assert is_silenced[:-1][forwards].any()
    assert not is_live.all()
    # The pipeline holds 16 of the shortest links, and the queues of losses under 32 links.
    assert np.all((rows[-17:] <= 4) & ~clashes[-17:])
    assert batches[Command.READ_LOSSES]["last_link"][0] >= 32


class Restarted(wiring.Component):
    """A `unit` that an input without a command resets for one cycle, as a link's restart does."""

    def __init__(self, unit: RelaxUnit) -> None:
        self._unit = unit
        super().__init__(unit.signature)

    def elaborate(self, platform: Any) -> Module:
        m, resets = Module(), self.i.valid & (self.i.payload.kind.as_value() == 0)
        m.submodules.unit = ResetInserter(resets)(self._unit)
        wiring.connect(m, wiring.flipped(self.i), self._unit.i)
        wiring.connect(m, self._unit.o, wiring.flipped(self.o))
        with m.If(resets):
            m.d.comb += self.i.ready.eq(1)
        return m


@pytest.mark.long
@pytest.mark.parametrize("lanes", [1, 8])
def test_the_ecp5s_unit_has_the_models_bits_also_after_the_shortest_reset(lanes: int) -> None:
    """The ECP5 has its own multipliers and memories, and delays in rings that a reset disturbs."""
    unit = build("relax_unit", 14, lanes)
    dut, (inputs, expected) = Restarted(unit), vectors("relax_unit", unit, 250, seed=lanes)
    text = simulation_verilog(dut, Ecp5())
    scene = [to_unit_rows(*b) for b in draw_batches(unit.config, np.random.default_rng(0), scene=2)]
    tables, read_losses = np.concatenate(scene[:4]), scene[5][:1]
    with VerilatedCore(ports(dut), with_models(Source(lambda: text, text), Ecp5())) as core:
        np.testing.assert_array_equal(
            core.run(inputs, len(expected), stalls=STALLS[1])[0], expected
        )
        core.run(tables, 0)
        losses, _ = core.run(read_losses, unit.config.relax_links * lanes)
        for clocks in range(120):
            core.run(read_losses, 0)
            core.wait(clocks)
            core.run(0 * read_losses, 0)
            np.testing.assert_array_equal(core.run(read_losses, len(losses))[0], losses)
            assert not core.wait(QUIET)
