"""One record for each hardware block under test: how to build it, its vectors, and its cases.

The Verilator harness, the cocotb benches and the mutants all use these records. A block's golden
model is its method `model`, which its vectors call.
"""

import dataclasses
import itertools
from collections.abc import Callable, Collection
from functools import partial
from typing import Any

import numpy as np
from amaranth.lib import data

from tmesh.core.config import CONFIGS, CoreConfig
from tmesh_hw.blocks import (
    BlockQueue,
    ComplexMultiply,
    Cordic,
    Normalise,
    Queue,
    Reciprocal,
    RoundedProduct,
    StreamRegister,
)
from tmesh_hw.eigen.entropy import Entropy
from tmesh_hw.eigen.solver import HermitianJacobi
from tmesh_hw.engine import Engine
from tmesh_hw.geometry import Align, Compose, PauliSweeps
from tmesh_hw.ip.patient import PatientBlock
from tmesh_hw.ip.tensor import (
    TensorJacobiBlock,
    TensorKroneckerBlock,
    TensorMacBlock,
    TensorPartialTraceBlock,
    TensorStepBlock,
)
from tmesh_hw.legacy.microcode import MicrocodedEngine
from tmesh_hw.legacy.resident import PatientLane
from tmesh_hw.legacy.rounds.auditor import Auditor
from tmesh_hw.legacy.rounds.quotient import Quotient
from tmesh_hw.legacy.rounds.square_root import SquareRoot
from tmesh_hw.legacy.sweeps import SweepUnit
from tmesh_hw.matrix import (
    Core,
    EntrywiseMac,
    Kronecker,
    OperatorMac,
    PartialTrace,
    TwoBodyDatapath,
)
from tmesh_hw.numbers import matrix
from tmesh_hw.relax import RelaxUnit
from tmesh_hw.tensor.normalise import TensorNormalise
from tmesh_sim import block_vectors as plain
from tmesh_sim import (
    geometry_packets,
    relax_packets,
    relax_vectors,
    spectra_packets,
    tensor_packets,
    tensor_vectors,
)
from tmesh_sim.bench_adapters import EchoedSpectra, WholeKronecker, WholeTraces
from tmesh_sim.block_vectors import Vectors
from tmesh_sim.engine_packets import DIGEST
from tmesh_sim.legacy import block_vectors as old
from tmesh_sim.legacy.engine_packets import engine_config
from tmesh_sim.legacy.sweep_commands import draw_rows, sweep_config
from tmesh_sim.loop_adapters import WholePurify, WholeWeigh
from tmesh_sim.relax_adapters import MailedQueue, PatientPipeline

#: The lanes of the tensor engine's MAC, and those of an older block that has lanes.
_TENSOR_LANES, _LANED = (1, 4, 8), (1, 16)

#: The width of the side data that a block passes on.
_CARRY = 5


@dataclasses.dataclass(frozen=True)
class BlockBench:
    """A block under test. Its *cases* combine its `formats` and its `lanes`."""

    build: Callable[[int, int], Any]  #: takes the fraction bits and the lanes
    draw: Callable[[Any, np.random.Generator, int], Vectors]  #: takes the block and a count
    lanes: tuple[int, ...] = (1,)
    formats: tuple[int, ...] = (16, 14)
    is_large: bool = False  #: whether it takes long to build and to simulate
    is_commanded: bool = False  #: whether its latency depends on its input
    share: Callable[[Any], int] = lambda dut: 1  #: divides the count, if it simulates slowly


def _build_solver(f: int, lanes: int, n: int, cordics: int = 8, **options: Any) -> HermitianJacobi:
    options = {"vectors": True, "iterative": lanes == 1, "carry": _CARRY} | options
    return HermitianJacobi(f=f, n=n, cordics=min(lanes, cordics), **options)


def _build_core(f: int, lanes: int) -> Core:
    solver: dict[str, Any] = dict.fromkeys(("iterative", "eigenvectors"), lanes == 1)
    return Core(config=CoreConfig(f=f, lanes=lanes, cordics=min(lanes, 8), **solver))


def _build_engine(config: CoreConfig, **changes: Any) -> Engine | MicrocodedEngine:
    config = dataclasses.replace(config, **changes)
    return (MicrocodedEngine if config.microcoded else Engine)(config=config, digest=DIGEST)


def _build_sweeps(f: int, lanes: int, folded: bool = False) -> PauliSweeps:
    agents, links = geometry_packets.AGENTS, geometry_packets.LINKS
    return PauliSweeps(f=f, agents=agents, links=links, folded=folded)


def _describe_pipeline(name: str) -> BlockBench:
    return BlockBench(
        lambda *_: PatientPipeline(relax_vectors.PIPELINES[name][0]()),
        lambda _, rng, n: relax_vectors.draw_vectors(name, rng, n),
        formats=(14,),  # those of RELAX do not depend on f
    )


def _draw_packets(draw: Callable[..., Vectors]) -> Callable[..., Vectors]:
    return lambda dut, rng, n: draw(dut.config, rng, n)


def _draw_sweeps(dut: PauliSweeps, rng: np.random.Generator, n: int) -> Vectors:
    return geometry_packets.draw_sweep_rows(dut.f, rng, n)


def _make_payload(f: int) -> data.StructLayout:
    return data.StructLayout({"x": matrix(2, f + 2)})


def _count_interval(lanes: int) -> int:
    """A normalisation must keep up with the MAC that feeds it."""
    return EntrywiseMac.cycles(lanes, hermitian=True)


_tensor = partial(BlockBench, lanes=_TENSOR_LANES, formats=(16,))
_commanded = partial(BlockBench, is_commanded=True)

BLOCKS = {
    # The tensor engine. Its own bench has every command, amid hazards and bad packets.
    "tensor_engine": _tensor(
        lambda _, lanes: _build_engine(tensor_packets.choose_config(lanes)),
        _draw_packets(tensor_packets.draw_sections),
        is_commanded=True,
    ),
    "tensor_kronecker": _tensor(
        lambda _, lanes: TensorKroneckerBlock(interval=16 // lanes),
        tensor_vectors.draw_kronecker,
        lanes=(1, 8),
    ),
    "tensor_mac": _tensor(
        lambda _, lanes: TensorMacBlock(interval=16 // lanes), tensor_vectors.draw_mac
    ),
    "tensor_partial_trace": _tensor(
        lambda *_: TensorPartialTraceBlock(), tensor_vectors.draw_partial_trace, lanes=(1,)
    ),
    "tensor_jacobi": _tensor(
        lambda _, lanes: TensorJacobiBlock(lanes=lanes),
        tensor_vectors.draw_jacobi,
        lanes=(1, 4),
        is_commanded=True,
    ),
    "tensor_step": _tensor(
        lambda _, lanes: TensorStepBlock(interval=16 // lanes), tensor_vectors.draw_step, lanes=(8,)
    ),
    "tensor_normalise": _tensor(
        lambda _, lanes: PatientBlock(TensorNormalise(interval=16 // lanes)),
        tensor_vectors.draw_normalise,
    ),
    "tensor_purify": _tensor(lambda *_: WholePurify(), tensor_vectors.draw_purify, lanes=(1,)),
    "tensor_weigh": _tensor(lambda *_: WholeWeigh(), tensor_vectors.draw_weigh, lanes=(1,)),
    # Standalone blocks, and the older engines' datapath
    "complex_multiply": BlockBench(
        lambda f, _: ComplexMultiply(width=f + 2), plain.draw_complex_multiply
    ),
    "rounded_product": BlockBench(lambda f, _: RoundedProduct(f=f), plain.draw_rounded_product),
    "kronecker": BlockBench(
        lambda f, lanes: Kronecker(f=f, lanes=lanes), plain.draw_kronecker, _LANED
    ),
    "entrywise_kronecker": BlockBench(
        lambda f, lanes: WholeKronecker(f=f, loads=max(1, lanes // 4)), plain.draw_kronecker, _LANED
    ),
    "operator_mac": BlockBench(
        lambda f, lanes: OperatorMac(f=f, lanes=lanes, carry=_CARRY),
        old.draw_operator_mac,
        _LANED,
    ),
    "partial_trace_0": BlockBench(
        lambda f, _: PartialTrace(width=f + 2, keep=0), old.draw_partial_trace
    ),
    "partial_trace_1": BlockBench(
        lambda f, _: PartialTrace(width=f + 2, keep=1), old.draw_partial_trace
    ),
    "partial_traces": BlockBench(
        lambda f, lanes: WholeTraces(width=f + 2, units=max(1, lanes // 4)),
        plain.draw_partial_traces,
        _LANED,
    ),
    "reciprocal": BlockBench(
        lambda f, lanes: Reciprocal(f=f, interval=_count_interval(lanes), carry=_CARRY),
        plain.draw_reciprocal,
    ),
    "normalise": BlockBench(
        lambda f, lanes: Normalise(f=f, width=2 * f + 8, states=2, interval=_count_interval(lanes)),
        plain.draw_normalise,
        _LANED,
    ),
    "cordic": BlockBench(
        lambda f, lanes: Cordic(f=f, iterative=lanes == 1), plain.draw_cordic, _LANED
    ),
    "entropy": BlockBench(lambda f, _: Entropy(f=f, n=4, carry=_CARRY), plain.draw_entropy),
    "jacobi_2": BlockBench(partial(_build_solver, n=2), plain.draw_jacobi, _LANED, is_large=True),
    "jacobi_4": BlockBench(
        lambda f, lanes: _build_solver(f, lanes, 4, vectors=lanes == 1),
        plain.draw_jacobi,
        _LANED,
        is_large=True,
        share=lambda dut: 20 if dut.iterative else 1,
    ),
    "compact_jacobi_4": BlockBench(
        partial(_build_solver, n=4, compact=True),
        plain.draw_jacobi,
        share=lambda dut: 20 if dut.iterative else 1,
    ),
    "jacobi_8": BlockBench(
        partial(_build_solver, n=8, vectors=False),
        plain.draw_jacobi,
        formats=(),
        share=lambda dut: 20,
    ),
    "real_jacobi": BlockBench(
        partial(_build_solver, n=4, cordics=2, arithmetic=2),
        plain.draw_real_jacobi,
        _LANED,
        is_large=True,
        share=lambda dut: 20 if dut.iterative else 4,
    ),
    "gossip": BlockBench(
        lambda f, lanes: TwoBodyDatapath(config=CoreConfig(f=f, lanes=lanes)),
        plain.draw_gossip,
        _LANED,
    ),
    "core": _commanded(
        _build_core,
        plain.draw_core,
        _LANED,
        is_large=True,
        share=lambda dut: 8 if dut.config.iterative else 1,
    ),
    "quotient": BlockBench(lambda f, _: Quotient(f=f, carry=_CARRY), old.draw_quotient),
    "auditor": BlockBench(lambda f, _: Auditor(f=f), old.draw_auditor),
    "square_root": BlockBench(lambda f, _: SquareRoot(width=f + 7), old.draw_square_root),
    "stream_register": BlockBench(
        lambda f, lanes: StreamRegister(_make_payload(f), every=3 if lanes == 1 else 2),
        plain.draw_unchanged,
        _LANED,
    ),
    "queue": BlockBench(lambda f, _: Queue(_make_payload(f), depth=8), plain.draw_unchanged),
    "block_queue": BlockBench(
        lambda f, _: BlockQueue(_make_payload(f), depth=8), plain.draw_unchanged
    ),
    "pauli_lane": BlockBench(lambda f, _: PatientLane(f=f), old.draw_pauli_lane),
    "sweep_unit": _commanded(
        lambda f, _: SweepUnit(config=sweep_config(f)), _draw_packets(draw_rows)
    ),
    "spectra_port": _commanded(lambda f, _: EchoedSpectra(f=f), spectra_packets.draw_rows),
    # Maps
    "align": BlockBench(lambda f, _: Align(f=f), plain.draw_align),
    "compose": BlockBench(lambda f, _: Compose(f=f), plain.draw_compose),
    "pauli_sweeps": _commanded(_build_sweeps, _draw_sweeps),
    "geometry": _commanded(
        lambda f, _: _build_engine(geometry_packets.geometry_config(f)),
        _draw_packets(geometry_packets.draw_rows),
    ),
    "folded_align": BlockBench(
        lambda f, _: Align(f=f, folded=True), plain.draw_align, share=lambda dut: 4
    ),
    "folded_pauli_sweeps": _commanded(partial(_build_sweeps, folded=True), _draw_sweeps),
    "folded_geometry": _commanded(
        lambda f, _: _build_engine(geometry_packets.geometry_config(f), lanes=0),
        _draw_packets(geometry_packets.draw_rows),
    ),
    # RELAX
    **{name: _describe_pipeline(name) for name in relax_vectors.PIPELINES},
    "mailbox": _commanded(
        lambda f, _: MailedQueue(_make_payload(f)), plain.draw_unchanged, formats=(14,)
    ),
    "relax_unit": _commanded(
        lambda f, lanes: RelaxUnit(config=relax_packets.relax_config(f, min(lanes, 8))),
        _draw_packets(relax_packets.draw_unit_rows),
        _LANED,
        is_large=True,
    ),
    "relax_geometry": _commanded(
        lambda f, _: _build_engine(relax_packets.relax_config(f, 2)),
        lambda dut, rng, _: relax_packets.draw_engine_rows(dut.config, rng),
        formats=(14,),
    ),
    "soc_align": BlockBench(
        lambda f, _: Align(f=f, folded=True, iterative=False), plain.draw_align
    ),
    "soc_relax_unit": _commanded(
        lambda f, _: RelaxUnit(config=relax_packets.relax_config(f, 8, movers=2)),
        _draw_packets(relax_packets.draw_unit_rows),
        formats=(14,),
        is_large=True,
    ),
    # Older engines. The first is the board's in Q(2,16), and else has the solver of arithmetic 2.
    "matrix_engine": _commanded(
        lambda f, _: _build_engine(CONFIGS["ulx3s-tensor"], f=f, arithmetic=1 if f == 16 else 2),
        old.draw_matrix_engine,
        share=lambda dut: 8 if dut.config.iterative else 1,
    ),
    "engine": _commanded(
        lambda f, lanes: _build_engine(engine_config(f, lanes)), old.draw_engine, _LANED
    ),
    "microcoded_engine": _commanded(
        lambda f, lanes: _build_engine(engine_config(f, lanes), microcoded=True),
        old.draw_engine,
        formats=(14,),
    ),
}

LARGE = tuple(name for name, block in BLOCKS.items() if block.is_large)


def build(name: str, f: int, lanes: int) -> Any:
    """Construct the block `name` for Q(2, f), with `lanes` complex multipliers or CORDIC units."""
    return BLOCKS[name].build(f, lanes)


def cases(few: Collection[str] = LARGE) -> list[tuple[str, int, int]]:
    """List the hardware test cases, each as (block name, fraction bits, lanes).

    The blocks named in `few` get only two cases: 16 bits with 16 lanes, and 14 bits with 1.
    """
    return [
        (name, *case)
        for name, block in BLOCKS.items()
        for case in itertools.product(block.formats, block.lanes)
        if name not in few or case in [(16, 16), (14, 1)]
    ]


def share(name: str, dut: Any) -> int:
    """Return by how much to divide the number of test inputs for the block `name`."""
    return BLOCKS[name].share(dut)


def vectors(name: str, dut: Any, n: int, seed: int) -> Vectors:
    """Draw about `n` test inputs for `dut`, which is the block `name`, and their exact outputs."""
    return BLOCKS[name].draw(dut, np.random.default_rng(seed), max(2, n // share(name, dut)))
