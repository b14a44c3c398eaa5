"""The cocotb bench of the tile path in the exported tensor engine.

The engine's own bench has passes on any numbers. This one checks their meaning and their rate.
"""

import functools
import os
from typing import Any

import cocotb
import numpy as np
from scipy.stats import unitary_group

from tmesh.core.config import CoreConfig
from tmesh.core.devices.golden_engine import EngineModel, Words
from tmesh.core.isa.commands import Command
from tmesh.core.tensor.commands import TRANSPOSED, Pass, Run
from tmesh.core.tensor.golden import bounds
from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian
from tmesh_sim.benches.driver import StreamDriver
from tmesh_sim.benches.ip_bench import connect_registers
from tmesh_sim.benches.tensor.checks import round_parts, to_complex
from tmesh_sim.operands import states
from tmesh_sim.tensor_packets import build_packet, choose_config

_ONE = 2**16

#: Three qubits lie at these addresses, behind the 16 quads of their joint state.
A, B, C = 16, 17, 18

#: The operators 0 to 2 act on (A, B), (B, C) and (C, A). Operator 3 is the identity. Each comment
#: names the qubits that the run leaves on axis 1, on axis 0, and within the quads.
HYPEREDGE = (
    Run(Pass.PAIR, 0, axis=0, mask=0, line=A, qubit=B),  # –, A, B
    Run(Pass.JOIN | TRANSPOSED, 1, axis=1, mask=0b0011, last=3, qubit=C),  # C, A, B
    Run(Pass.TRANSPOSE, 0, axis=0, mask=0b1100, last=3),  # C, B, A
    Run(Pass.MIX, 2, axis=1, mask=0b0011, last=3),  # C, B, A
    Run(Pass.SPLIT, 3, axis=0, mask=0b1100, last=3),
    Run(Pass.SPLIT, 3, axis=1, mask=0b0001, last=1),
    Run(Pass.NORMALISE, 3, axis=0, mask=0, first=0b0101, qubit=A),
    Run(Pass.NORMALISE, 3, axis=0, mask=0, first=0b0100, qubit=B),
    Run(Pass.NORMALISE, 3, axis=0, mask=0, first=0b0000, qubit=C),
)


class _Bench:
    """Sends packets to the engine and to its model, and compares their replies."""

    def __init__(self, dut: Any) -> None:
        self.config: CoreConfig = choose_config(int(os.environ["TMESH_LANES"]))
        self.model = EngineModel(self.config)
        self.driver = StreamDriver(dut, [])
        connect_registers(dut)

    async def send(self, command: Command, records: Any, address: int = 0) -> int:
        """Exchange one packet, and return the cycles until its reply has ended."""
        words = build_packet(self.config, command, np.asarray(records), address=address)
        reply = self.model.execute(words)
        return (await self.driver.exchange(self._list_beats(words), self._list_beats(reply)))[-1]

    def _list_beats(self, words: Words) -> list[int]:
        beats = [int.from_bytes(word.tobytes(), "little") for word in words]
        beats[-1] |= 1 << self.config.link
        return beats


@cocotb.test()
async def a_hyperedge_gets_its_partial_traces(dut: Any) -> None:
    bench = _Bench(dut)
    rng = bench.driver.rng
    await bench.driver.reset()
    for _ in range(4):
        qubits = states(rng, 3, 16)
        gates = [*0.9 * unitary_group.rvs(4, 3, random_state=rng), np.eye(4)]
        operators = round_parts(np.array(gates) * _ONE)
        await bench.send(Command.PUT_STATES, pack_hermitian(qubits), A)
        await bench.send(Command.PUT_OPERATORS, operators.reshape(-1, 4))
        await bench.send(Command.TILES, HYPEREDGE)
        await bench.send(Command.GET_STATES, np.zeros((3, 0), np.int64), A)

        factors = to_complex(operators[:3]).reshape(3, 2, 2, 2, 2) / _ONE
        u = np.einsum("deab,Bfec,CAfd->ABCabc", *factors).reshape(8, 8)
        y = u @ functools.reduce(np.kron, to_complex(qubits) / _ONE) @ u.conj().T
        weight = y.trace().real
        traces = [np.einsum(axes, y.reshape([2] * 6)) for axes in ("ibcjbc", "aicajc", "abiabj")]
        results = to_complex(unpack_hermitian(bench.model.tensor.memories["states"][A : C + 1]))
        error = abs(results - np.array(traces) / weight * _ONE).max()
        assert error <= bounds.hyperedge(3, 3, weight), f"a member errs by {error:.1f} LSB"


@cocotb.test()
async def a_tile_takes_two_steps(dut: Any) -> None:
    bench = _Bench(dut)
    config = bench.config
    await bench.driver.reset()
    await bench.send(Command.PUT_STATES, np.zeros((config.tensor_states, 4), np.int64))
    await bench.send(Command.PUT_OPERATORS, np.zeros((8, 4), np.int64))
    await bench.send(Command.TILES, [Run(Pass.MIX, 0, 0, 0)])  # a change of command takes longer
    for kind in Pass.JOIN, Pass.MIX, Pass.TRANSPOSE, Pass.SPLIT:
        run = Run(kind, 0, axis=0, mask=config.tensor_states - 4, first=4)
        one = await bench.send(Command.TILES, [run])
        eleven = await bench.send(Command.TILES, [run._replace(last=10)])
        assert eleven - one == 10 * 2 * config.tensor_interval, kind.name
