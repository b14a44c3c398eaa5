"""The cocotb bench of the exported tensor engine, on the packets of `tmesh_sim.tensor_packets`.

Each quarter of them fills all memories, and then has every command amid hazards and bad packets.
"""

import itertools
from typing import Any

import cocotb
from cocotb.triggers import ClockCycles

from tmesh.core.isa.commands import Command
from tmesh_sim.benches.axi_rules import cut_quarter
from tmesh_sim.benches.driver import StreamDriver, load_vectors
from tmesh_sim.benches.ip_bench import ADDRESS, connect_registers
from tmesh_sim.engine_packets import DIGEST

#: For each quarter, the command that a reset interrupts before it, and the stalls of both sides.
QUARTERS = {
    Command.STEP: (0, 0),
    Command.SWEEP_OPERATORS: (0.5, 0),
    Command.SOLVE: (0, 0.85),
    Command.SWEEP_ROTATIONS: (0.4, 0.4),
}

#: The commands of the closed loop, and the cycles in which they or TILES fill the queue of results.
LOOP = Command.PURIFY, Command.WEIGH
FILLING = 3000


def _split_packets(beats: list[int], link: int) -> list[list[int]]:
    ends = [n + 1 for n, beat in enumerate(beats) if beat >> link]
    return [beats[start:end] for start, end in zip([0, *ends], ends, strict=False)]


async def _exchange_with_pauses(
    driver: StreamDriver, sent: list[int], expected: list[int], pauses: list[int]
) -> None:
    """Exchange beats at the full rate, but let the queues fill before each beat of `pauses`."""
    sending = cocotb.start_soon(driver.send(sent))
    for start, end in itertools.pairwise([0, *sorted(pauses)]):
        await driver.receive(expected[start:end])
        await ClockCycles(driver.dut.aclk, FILLING)
    await driver.exchange([], expected[max(pauses) :])
    await sending


@cocotb.test()
async def replies_equal_the_model(dut: Any) -> None:
    sent, expected, fields = load_vectors()
    packets, replies = (_split_packets(beats, len(dut.s_axis_tdata)) for beats in (sent, expected))
    accepted = {p[0] & 0xFF: p for p, r in zip(packets, replies, strict=True) if not r[0] & 0xFF}
    # The first packet of each of those commands that has the most results.
    longest = [
        max(
            range(len(packets) // 4), key=lambda n: len(replies[n]) * (packets[n][0] & 0xFF == code)
        )
        for code in (*LOOP, Command.TILES)
    ]
    driver = StreamDriver(dut, fields)
    bus = connect_registers(dut)
    await driver.reset()
    await driver.interrupt(sent, expected, times=4)
    for n, (command, stalls) in enumerate(QUARTERS.items()):
        for number in longest:  # the monitor finds any pulse that outlives the reset
            await driver.send(packets[number])
            await ClockCycles(dut.aclk, int(driver.rng.integers(150, 500)))
            await driver.reset()
            await ClockCycles(dut.aclk, 100)
        await driver.send(accepted[command])
        await ClockCycles(dut.aclk, int(driver.rng.integers(70, 130)))
        if n % 2:
            await driver.reset()
        else:  # by the register, which first ends the reply
            dut.m_axis_tready.value = 1
            for is_held in 1, 0:
                await bus.write_dword(ADDRESS["control"], is_held)
            await ClockCycles(dut.aclk, 2)
        quarter = cut_quarter(sent, n), cut_quarter(expected, n)
        if n:
            await driver.exchange(*quarter, stalls)
        else:
            pauses = [sum(map(len, replies[:number])) for number in longest]
            await _exchange_with_pauses(driver, *quarter, pauses)

    registers = {name: await bus.read_dword(address) for name, address in ADDRESS.items()}
    assert registers["commands"] == registers["replies"] == len(packets) // 4
    assert registers["pending"] == registers["control"] == 0
    assert sum(registers[f"build{n}"] << 32 * n for n in range(4)) == DIGEST
    assert (await bus.write(0x1C, bytes(4))).resp.name == "SLVERR"  # no register has this address
