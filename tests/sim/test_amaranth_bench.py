"""The bench in Amaranth's simulator enforces the rules of a stream."""

from typing import Any

import numpy as np
import pytest
from amaranth import Module
from amaranth.lib import data, stream, wiring

from tmesh.support.errors import SimulationError
from tmesh_sim.amaranth_bench import run

STREAM = stream.Signature(data.StructLayout({"count": 8}))


class Impatient(wiring.Component):
    """Changes its payload, or its VALID, in every clock."""

    def __init__(self, changes: str) -> None:
        self._changes = changes
        super().__init__({"i": wiring.In(STREAM), "o": wiring.Out(STREAM)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        changing = self.o.valid if self._changes == "valid" else self.o.payload.count
        m.d.sync += [self.i.ready.eq(1), self.o.valid.eq(1), changing.eq(changing + 1)]
        return m


@pytest.mark.parametrize("changes", ["payload", "valid"])
def test_a_reply_that_does_not_wait_is_found(changes: str) -> None:
    with pytest.raises(SimulationError, match="changed while it waited"):
        run(Impatient(changes), np.zeros((20, 1), dtype=np.int64), stall=0.5, seed=0)
