"""The harness's own signed operators give the results of Python's integers."""

import itertools
from typing import Any

import numpy as np
from amaranth import Module, signed
from amaranth.lib import data, stream, wiring

from tmesh_hw.export import simulation_verilog
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import ports

OPERANDS = {"a": signed(7), "b": signed(25), "c": signed(32), "d": signed(40), "by": 6}

#: Each result's bits, and its formula for signals and for integers.
RESULTS = [
    (26, lambda a, b, c, d, by: a + b),
    (33, lambda a, b, c, d, by: c - a),
    (41, lambda a, b, c, d, by: d + b),
    (32, lambda a, b, c, d, by: a * b),
    (57, lambda a, b, c, d, by: b * c),
    (47, lambda a, b, c, d, by: a * d),
    (25, lambda a, b, c, d, by: b >> by),
    (32, lambda a, b, c, d, by: c >> by),
    (45, lambda a, b, c, d, by: (a * b >> by) + d),
]


class Operators(wiring.Component):
    i: wiring.In(stream.Signature(data.StructLayout(OPERANDS)))
    o: wiring.Out(
        stream.Signature(data.StructLayout({f"r{n}": signed(r[0]) for n, r in enumerate(RESULTS)}))
    )

    def elaborate(self, platform: Any) -> Module:
        m, operands = Module(), [self.i.payload[name] for name in OPERANDS]
        m.d.comb += self.i.ready.eq(1)
        m.d.sync += self.o.valid.eq(self.i.valid)
        m.d.sync += [self.o.payload[f"r{n}"].eq(r[1](*operands)) for n, r in enumerate(RESULTS)]
        return m


def test_signed_operators_are_right_at_the_limits() -> None:
    halves = [1 << bits - 1 for bits in (7, 25, 32, 40)]
    limits = [(-half, -half // 3, -1, 0, half // 5, half - 1) for half in halves]
    rows = list(itertools.product(*limits, (0, 1, 24, 25, 31, 32, 63)))
    dut = Operators()
    with VerilatedCore(ports(dut), simulation_verilog(dut)) as core:
        replies, _ = core.run(np.array(rows))
    assert replies.tolist() == [[formula(*row) for _, formula in RESULTS] for row in rows]
