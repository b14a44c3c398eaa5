"""The records of the older blocks and engines, which join those of `tmesh_sim.vectors`."""

from tmesh.core.config import CONFIGS
from tmesh_hw.matrix import Kronecker, OperatorMac, PartialTrace
from tmesh_legacy.hw.resident import PatientLane
from tmesh_legacy.hw.rounds.auditor import Auditor
from tmesh_legacy.hw.rounds.quotient import Quotient
from tmesh_legacy.hw.rounds.square_root import SquareRoot
from tmesh_legacy.hw.sweeps import SweepUnit
from tmesh_legacy.sim import block_vectors as old
from tmesh_legacy.sim.engine_packets import engine_config
from tmesh_legacy.sim.sweep_commands import draw_rows, sweep_config
from tmesh_sim import block_vectors as plain
from tmesh_sim.block_bench import (
    CARRY,
    LANED,
    BlockBench,
    build_engine,
    commanded_bench,
    draw_packets,
)

BLOCKS = {
    "kronecker": BlockBench(
        lambda f, lanes: Kronecker(f=f, lanes=lanes), plain.draw_kronecker, LANED
    ),
    "operator_mac": BlockBench(
        lambda f, lanes: OperatorMac(f=f, lanes=lanes, carry=CARRY),
        old.draw_operator_mac,
        LANED,
    ),
    "partial_trace_0": BlockBench(
        lambda f, _: PartialTrace(width=f + 2, keep=0), old.draw_partial_trace
    ),
    "partial_trace_1": BlockBench(
        lambda f, _: PartialTrace(width=f + 2, keep=1), old.draw_partial_trace
    ),
    "quotient": BlockBench(lambda f, _: Quotient(f=f, carry=CARRY), old.draw_quotient),
    "auditor": BlockBench(lambda f, _: Auditor(f=f), old.draw_auditor),
    "square_root": BlockBench(lambda f, _: SquareRoot(width=f + 7), old.draw_square_root),
    "pauli_lane": BlockBench(lambda f, _: PatientLane(f=f), old.draw_pauli_lane),
    "sweep_unit": commanded_bench(
        lambda f, _: SweepUnit(config=sweep_config(f)), draw_packets(draw_rows)
    ),
    # Older engines. The first is the board's in Q(2,16), and else has the solver of arithmetic 2.
    "matrix_engine": commanded_bench(
        lambda f, _: build_engine(CONFIGS["ulx3s-tensor"], f=f, arithmetic=1 if f == 16 else 2),
        old.draw_matrix_engine,
        share=lambda dut: 8 if dut.config.iterative else 1,
    ),
    "engine": commanded_bench(
        lambda f, lanes: build_engine(engine_config(f, lanes)), old.draw_engine, LANED
    ),
    "microcoded_engine": commanded_bench(
        lambda f, lanes: build_engine(engine_config(f, lanes), microcoded=True),
        old.draw_engine,
        formats=(14,),
    ),
}
