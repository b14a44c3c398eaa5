"""The exported top: lint-clean, packaged so that FuseSoC builds it, and documented correctly."""

import dataclasses
import itertools
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any, cast

import numpy as np
import pytest
from amaranth.sim import Simulator

from tests.hw.ip.counting_stand_in import Counting
from tmesh.core.config import CONFIGS
from tmesh_hw.engine import Engine
from tmesh_hw.ip import REGISTERS, package, ports
from tmesh_hw.ip.top import IpTop

DOCS = Path(__file__).parents[3] / "docs/export.md"

SMALL = dataclasses.replace(CONFIGS["ulx3s-25f-tensor"], tensor_states=64)


def fusesoc(command: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """Runs a command of the documentation in `folder`, which has a ``.venv``."""
    (folder / ".venv").symlink_to(sys.prefix, target_is_directory=True)
    environment = os.environ | {"XDG_CACHE_HOME": str(folder), "PYTHONWARNINGS": ""}
    return subprocess.run(
        command, shell=True, cwd=folder, env=environment, capture_output=True, text=True
    )


@pytest.mark.slow
def test_the_documented_command_lints_the_package(tmp_path: Path) -> None:
    """As written, after the documented export; and a fault would be noticed."""
    export, command = (
        next(line.strip() for line in DOCS.read_text("utf-8").splitlines() if name in line)
        for name in ("make verilog CONFIG=", "fusesoc --cores-root")
    )
    config, folder = export.partition("CONFIG=")[2].split()[0], tmp_path / "build" / "verilog"
    source, *_ = package.write(config, folder)
    done = fusesoc(command, tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Warning" not in done.stdout + done.stderr
    text = source.read_text(encoding="utf-8")
    assert not re.search("MULT18X18D|DP16KD", text), "a vendor is in it"
    source.write_text(text.replace("endmodule", "wire x; assign m_axis_tlast = x;\nendmodule"))
    (tmp_path / ".venv").unlink()
    broken = fusesoc(command, tmp_path)
    assert broken.returncode != 0
    assert "UNDRIVEN" in broken.stdout + broken.stderr


def test_each_configuration_has_a_name_of_its_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """For the module, its files and its core: two of them are parts of one FuseSoC tree."""
    monkeypatch.setattr(package, "Engine", Counting)
    other = dataclasses.replace(SMALL, tensor_operators=4)
    names = [package.module_name(config) for config in (*CONFIGS, SMALL, other)]
    assert len(set(names)) == len(names)
    assert all(re.fullmatch(r"tmesh_[a-z0-9_]+", name) for name in names)
    assert package.module_name(CONFIGS["ecpix5-tensor"]) == "tmesh_ecpix5_tensor"
    made = [package.write(config, tmp_path)[:2] for config in ("ecpix5-tensor", SMALL)]
    sources, cores = zip(*made, strict=True)
    for pattern, files in (
        (r"^module (\S+)\(", sources),
        (r'^name: "(\S+)"', cores),
        (r"^      - (\S+\.v):", cores),
    ):
        found = [re.findall(pattern, file.read_text("utf-8"), re.MULTILINE) for file in files]
        assert [len(names) for names in found] == [1, 1]
        assert found[0] != found[1]


def test_addresses_and_names_are_unique() -> None:
    for field in ("address", "name"):
        values = [getattr(register, field) for register in REGISTERS]
        assert len(set(values)) == len(values)
    names = [port.name for port in ports(SMALL)]
    assert len(set(names)) == len(names)


@pytest.mark.slow_cases(seed=[1, 2])
@pytest.mark.parametrize("seed", range(3))
def test_resets_by_software_tear_one_reply_at_most(seed: int) -> None:
    """At any moment, with stalls on each side: a torn reply has its end, an offered word stays, and
    each command after the reset is answered once, in order."""
    rng = np.random.default_rng(seed)
    top = IpTop(cast(Engine, Counting(config=SMALL)))
    port = top.signals
    packets: list[list[int]] = [[]]
    # Commands of each turn; between two turns there is a reset.
    turns = [
        [1000 * turn + 10 * n + 10 for n in range(int(rng.integers(1, 6)))] for turn in range(40)
    ]

    async def wait(ctx: Any, clocks: int) -> None:
        for _ in range(clocks):
            await ctx.tick()

    async def clock(ctx: Any) -> None:
        for level in itertools.cycle((1, 0)):
            ctx.set(port["aclk"], level)
            await ctx.delay(5e-9)

    async def control(ctx: Any, value: int) -> None:
        values = {"awaddr": 0x14, "awvalid": 1, "wdata": value, "wstrb": 1, "wvalid": 1}
        for name, bits in values.items():
            ctx.set(port[f"s_axil_{name}"], bits)
        await ctx.tick().until(port["s_axil_awready"])
        ctx.set(port["s_axil_awvalid"], 0)
        ctx.set(port["s_axil_wvalid"], 0)
        await wait(ctx, int(rng.integers(1, 8)))

    async def host(ctx: Any) -> None:
        ctx.set(port["aresetn"], 1)
        ctx.set(port["s_axil_bready"], 1)
        ctx.set(port["s_axis_tlast"], 1)
        await wait(ctx, 3)
        for turn in turns:
            for command in turn:
                ctx.set(port["s_axis_tdata"], command)
                ctx.set(port["s_axis_tvalid"], 1)
                await ctx.tick().until(port["s_axis_tready"])
                ctx.set(port["s_axis_tvalid"], 0)
                await wait(ctx, int(rng.integers(0, 12)))
            if turn is not turns[-1]:
                await control(ctx, 1)
                await control(ctx, 0)
        await wait(ctx, 200)

    async def receiver(ctx: Any) -> None:
        while True:
            for level, longest in ((1, 8), (0, 40)):
                ctx.set(port["m_axis_tready"], level)
                await wait(ctx, int(rng.integers(1, longest)))

    async def watch(ctx: Any) -> None:
        offered: tuple[int, int] | None = None
        names = ("m_axis_tvalid", "m_axis_tready", "m_axis_tdata", "m_axis_tlast")
        samples = ctx.tick().sample(*(port[name] for name in names))
        async for _, _, valid, ready, word, last in samples:
            assert offered is None or (valid and offered == (word, last))
            offered = (word, last) if valid and not ready else None
            if valid and ready:
                packets[-1].append(word)
                if last:
                    packets.append([])

    simulator = Simulator(top)
    simulator.add_testbench(clock, background=True)
    simulator.add_testbench(host)
    simulator.add_testbench(receiver, background=True)
    simulator.add_process(watch)
    simulator.run()
    assert packets.pop() == []
    torn = [packet for packet in packets if packet[-1] == 0]
    assert 5 < len(torn) < len(turns)
    answered = [packet[0] for packet in packets]
    assert answered == sorted(set(answered))
    for packet in packets:
        whole = [packet[0] + n for n in range(3)]
        assert packet == whole or packet == [*whole[: len(packet) - 1], 0]
    for turn in turns:
        mine = [command for command in turn if command in answered]
        # None before it is missing.
        assert mine == turn[: len(mine)]
    assert turns[-1][-1] in answered
