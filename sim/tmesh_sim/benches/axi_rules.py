"""cocotb monitors that check AXI's handshake and reset rules on any top-level module."""

import dataclasses
import json
import os
from collections import Counter
from pathlib import Path
from typing import Any

from cocotb.triggers import FallingEdge, RisingEdge, Timer


@dataclasses.dataclass(frozen=True)
class AxiChannel:
    """The port names of an AXI channel that the design drives: VALID, READY and the payload."""

    valid: str
    ready: str
    payload: tuple[str, ...]


#: The file beside the vectors in which a bench stores its counts of stalled clocks. The keys are
#: the names of the engine's registers that count the same.
WAITS = "waits.json"


def cut_quarter(items: list[Any], n: int) -> list[Any]:
    """Return the `items` for a bench's stall pattern `n`, 0 to 3. The last takes the remainder."""
    size = len(items) // 4
    return items[n * size : (n + 1) * size if n < 3 else None]


async def count_waits(dut: Any, clocks: Counter[str]) -> None:
    """Count the clock cycles in which an AXI stream stalls: TVALID is high and TREADY is low.

    `clocks` gets the input stream's count under "waited", and the output stream's under "blocked".
    """
    while True:
        await FallingEdge(dut.aclk)
        for name, side in (("waited", "s_axis"), ("blocked", "m_axis")):
            if int(getattr(dut, f"{side}_tvalid").value):
                clocks[name] += not int(getattr(dut, f"{side}_tready").value)


def write_waits(clocks: Counter[str]) -> None:
    """Save how many clock cycles the design's AXI input and output streams were stalled.

    The counts in `clocks` go to a JSON file next to the test vectors. The program that started the
    simulation reads them from there.
    """
    counts = {name: clocks[name] for name in ("waited", "blocked")}
    Path(os.environ["TMESH_VECTORS"]).with_name(WAITS).write_text(json.dumps(counts), "utf-8")


async def valid_is_low_in_reset(dut: Any, channels: list[AxiChannel]) -> None:
    """Assert that each channel's VALID is low during a reset, as AXI requires.

    A reset lasts from the fall of ARESETn until the first rising clock edge after its rise. VALID
    is checked on both clock edges. The rule is A3.1.2 of Arm's specification IHI 0022.
    """
    held = True
    while True:
        for edge in (FallingEdge, RisingEdge):
            await edge(dut.aclk)
            released = bool(int(dut.aresetn.value))
            held = held or not released
            high = [c.valid for c in channels if int(getattr(dut, c.valid).value)]
            assert not (held and high), f"{high[0]} is high in a reset"
        held = not released


async def valid_waits_for_ready(dut: Any, channels: list[AxiChannel]) -> None:
    """Assert that VALID and its payload are stable until READY or a reset (IHI 0022, A3.2.1)."""
    waiting: dict[str, tuple[int, ...]] = {}
    while True:
        await RisingEdge(dut.aclk)
        if not int(dut.aresetn.value):
            waiting = {}
            continue
        for channel in channels:
            values = tuple(int(getattr(dut, name).value) for name in channel.payload)
            valid = bool(int(getattr(dut, channel.valid).value))
            wanted = waiting.pop(channel.valid, None)
            assert wanted is None or valid, f"{channel.valid} fell before {channel.ready} rose"
            assert wanted in (None, values), f"{channel.payload} changed before {channel.ready}"
            if valid and not int(getattr(dut, channel.ready).value):
                waiting[channel.valid] = values


async def reset_in_the_middle(dut: Any, rng: Any, valid: str, times: int, patience: int) -> None:
    """Interrupt the design's transfers with a reset, `times` times.

    Each reset starts 0 to 11 clock cycles after the port named `valid` is seen high, and lasts one
    to five cycles. Half of the resets start between two clock edges. Fails if `valid` stays low
    for `patience` cycles.
    """
    for n in range(times):
        for _ in range(patience):
            await RisingEdge(dut.aclk)
            if int(getattr(dut, valid).value):
                break
        else:
            raise AssertionError(f"{valid} did not rise in {patience} clocks")
        for _ in range(int(rng.integers(0, 12))):
            await RisingEdge(dut.aclk)
        if n % 2:
            await Timer(2, "ns")
        dut.aresetn.value = 0
        for _ in range(int(rng.choice((1, 1, 2, 5)))):
            await RisingEdge(dut.aclk)
        dut.aresetn.value = 1
