"""The waveforms in the manual are those of simulated exports."""

import re
from pathlib import Path
from typing import Any

import pytest
from amaranth.sim import Simulator

from tmesh_hw.catalogue import block
from tmesh_hw.export import Packets
from tmesh_hw.export.tops import AxiStreamTop
from tmesh_hw.ip.data_sheet import describe_block

DOCS = Path(__file__).parents[3] / "docs"
SHOWN = "aresetn", "s_axis_tvalid", "s_axis_tready", "m_axis_tvalid", "m_axis_tready"


def simulated(text: str, beat: int = 0, **inputs: str) -> dict[str, str]:
    """The levels of the handshake, a letter for each clock. With a `beat`, no packet ends."""
    top = AxiStreamTop(Packets(block(text), beat))
    ports, levels = {port.name: port for port in top.ports}, dict.fromkeys(SHOWN, "")

    async def drive(ctx: Any) -> None:
        ctx.set(ports["s_axis_tlast"], not beat)
        for letters in zip(*inputs.values(), strict=True):
            for name, letter in zip(inputs, letters, strict=True):
                ctx.set(ports[name], letter == "‾")
            for name in SHOWN:
                levels[name] += "_‾"[ctx.get(ports[name])]
            ctx.set(top.aclk, 1)
            ctx.set(top.aclk, 0)

    simulator = Simulator(top)
    simulator.add_testbench(drive)
    simulator.run()
    return levels


def drawn(rows: dict[str, str]) -> str:
    return "".join(f"{name:15}{row}\n" for name, row in rows.items())


@pytest.mark.parametrize(
    ("reset", "valid", "ready"),
    [
        ("_" + "‾" * 59, "__" + "‾" * 58, "‾" * 20 + "_" * 20 + "‾" * 20),
        ("_" + "‾" * 24 + "___" + "‾" * 32, "__" + "‾" * 23 + "____" + "‾" * 31, "‾" * 60),
    ],
    ids=["stall", "reset"],
)
def test_the_page_shows_the_handshake_of_a_multiplier(reset: str, valid: str, ready: str) -> None:
    inputs = {"aresetn": reset, "s_axis_tvalid": valid, "m_axis_tready": ready}
    picture = drawn(simulated("complex-multiplier width=18", **inputs))
    assert picture in (DOCS / "export.md").read_text("utf-8"), picture


@pytest.mark.parametrize(
    "text",
    ["tensor-kronecker", "tensor-partial-trace", "cordic f=4", "complex-multiplier width=4"],
)
def test_a_sheet_states_the_latency_at_the_ports(text: str) -> None:
    high = "‾" * 40
    levels = simulated(text, aresetn=high, s_axis_tvalid="___" + high[3:], m_axis_tready=high)
    clocks = levels["m_axis_tvalid"].index("‾") - 3
    assert f"after {clocks} clocks" in " ".join(describe_block(Packets(block(text))))


@pytest.mark.parametrize(
    ("text", "beat"),
    [
        ("tensor-kronecker", 0),
        ("tensor-kronecker", 128),
        ("tensor-partial-trace", 0),
        ("tensor-mac interval=16", 0),
        ("tensor-step interval=16", 0),
    ],
)
def test_no_stall_is_longer_than_the_sheet_states(text: str, beat: int) -> None:
    high, valid = "‾" * 300, "_" + "‾" * 199 + "_" * 37 + "‾" * 63
    levels = simulated(text, beat, aresetn=high, s_axis_tvalid=valid, m_axis_tready=high)
    longest = max(map(len, levels["s_axis_tready"].lstrip("_").split("‾")))
    sheet = " ".join(describe_block(Packets(block(text), beat)))
    stated = re.search(r"the sender lasts at most (\d+)", sheet)
    assert stated
    assert longest <= int(stated[1])
