"""Drive a stream block in Amaranth's own simulator."""

import dataclasses
from typing import Any

import numpy as np
from amaranth.sim import Simulator

from tmesh.core.numeric import IntArray
from tmesh.support.errors import SimulationError
from tmesh_hw.layouts import can_wait
from tmesh_sim.payload_rows import fields, pack, unpack


@dataclasses.dataclass(frozen=True)
class Outcome:
    """The result of simulating a block with an input stream and an output stream.

    `replies` has a row for each output, and a column for each of its fields. `sent` and `received`
    have the clock cycle in which each input and each output was transferred.
    """

    replies: IntArray
    sent: IntArray
    received: IntArray


def run(
    dut: Any,
    inputs: IntArray,
    *,
    stall: float,
    seed: int,
    answers: int | None = None,
    limit: int = 100_000,
) -> Outcome:
    """Simulate the block `dut`: feed each row of `inputs` to its input stream, and collect outputs.

    `answers` is the number of outputs to wait for, by default one for each input. In each cycle,
    the sender and the receiver each pause with probability `stall`, unless their stream is declared
    always ready. Raises `SimulationError` after `limit` cycles, or if an output changes while it
    waits for the receiver.
    """
    i_fields, o_fields = fields(dut.i.payload.shape()), fields(dut.o.payload.shape())
    replies: list[IntArray] = []
    sent: list[int] = []
    received: list[int] = []
    clock = 0
    count = len(inputs) if answers is None else answers
    steady = not can_wait(dut.o)

    async def drive(ctx: Any) -> None:
        rng = np.random.default_rng(seed)
        for row in inputs:
            while rng.random() < stall:
                await ctx.tick()
            ctx.set(dut.i.payload.as_value(), pack(row, i_fields))
            ctx.set(dut.i.valid, 1)
            accepted = False
            while not accepted:
                _, _, accepted = await ctx.tick().sample(dut.i.ready if can_wait(dut.i) else 1)
            sent.append(clock)
            ctx.set(dut.i.valid, 0)

    async def collect(ctx: Any) -> None:
        nonlocal clock
        rng, waiting = np.random.default_rng(seed + 1), None
        while len(replies) < count:
            ready = steady or rng.random() >= stall
            if not steady:
                ctx.set(dut.o.ready, ready)
            _, _, valid, payload = await ctx.tick().sample(dut.o.valid, dut.o.payload.as_value())
            if waiting is not None and not (valid and payload == waiting):
                raise SimulationError(f"cycle {clock}: a reply changed while it waited")
            waiting = payload if valid and not ready else None
            if valid and ready:
                replies.append(unpack(payload, o_fields))
                received.append(clock)
            clock += 1
            if clock > limit:
                raise SimulationError(f"{len(replies)} of {count} replies in {limit} cycles")
        quiet = 200 + received[-1] - sent[-1]
        for _ in range(quiet):  # nothing may be left over
            if not steady:
                ctx.set(dut.o.ready, 1)
            _, _, valid = await ctx.tick().sample(dut.o.valid)
            if valid:
                raise AssertionError("a reply too many")

    simulator = Simulator(dut)
    simulator.add_clock(1e-6)
    simulator.add_testbench(drive)
    simulator.add_testbench(collect)
    simulator.run()
    return Outcome(np.array(replies), np.array(sent), np.array(received))
