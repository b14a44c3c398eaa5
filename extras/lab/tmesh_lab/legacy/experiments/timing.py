"""`tmesh measure timing`: clock rates of single blocks, from place and route on an ECP5 FPGA.

Each result is saved as soon as it is known, so ``--missing`` can resume an interrupted run.
"""

import dataclasses
import json
import statistics
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
from amaranth import Cat, ClockDomain, Elaboratable, Module, Signal
from amaranth.back import rtlil
from amaranth.lib import wiring

from tmesh.core.config import CoreConfig
from tmesh.support.errors import ToolError
from tmesh.support.figures import write
from tmesh.support.files import write_text
from tmesh_hw import yosys
from tmesh_hw.eigen import HermitianJacobi
from tmesh_hw.engine import Engine
from tmesh_hw.tools import tool
from tmesh_hw.vendor import Ecp5
from tmesh_hw.vendor.ecp5.ecp5 import ROUTER
from tmesh_hw.vendor.ecp5.floorplan import place_macros
from tmesh_legacy.hw.resident import distance

#: Device option of nextpnr-ecp5 by name, all in package CABGA381.
DEVICES = {"25F": "--25k", "45F": "--45k", "85F": "--85k"}

#: The MHz that nextpnr aims at: just above every design here, since a higher goal takes longer.
GOAL = 200


class FewPins(Elaboratable):
    """Wraps a component in shift registers, so that it can be routed with only four pins.

    The component's paths then begin and end at registers, and pins do not affect its clock rate.
    """

    def __init__(self, component: wiring.Component) -> None:
        self.component = component
        self.ports = [Signal(name=name) for name in ("clk", "serial_in", "valid_in", "serial_out")]

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        clk, serial_in, valid_in, serial_out = self.ports
        m.domains.sync = domain = ClockDomain(reset_less=True)
        m.d.comb += domain.clk.eq(clk)
        m.submodules.component = component = self.component
        i, o = component.i, component.o
        operand = Signal(len(i.payload.as_value()))
        result = Signal(len(o.payload.as_value()))
        m.d.comb += [i.payload.eq(operand), o.ready.eq(1), serial_out.eq(result[0])]
        m.d.sync += [operand.eq(Cat(operand[1:], serial_in)), i.valid.eq(valid_in)]
        m.d.sync += result.eq(result >> 1)
        with m.If(o.valid):
            m.d.sync += result.eq(o.payload.as_value())
        return m


@dataclasses.dataclass(frozen=True)
class Placed:
    """The result of place and route: the clock rate in MHz for each seed, and the cells used."""

    clocks: tuple[float, ...]
    cells: dict[str, int]

    @property
    def worst(self) -> float:
        """The lowest clock rate of all seeds, in MHz."""
        return min(self.clocks)

    @property
    def median(self) -> float:
        """The median clock rate of all seeds, in MHz."""
        return statistics.median(self.clocks)


def place(
    component: wiring.Component,
    device: str,
    seeds: Sequence[int],
    *,
    speed: int = 6,
    large: bool = False,
) -> Placed:
    """Place and route `component` on an ECP5 FPGA once per seed; return clock rates and cells.

    `device` is a key of `DEVICES`, and `speed` is the FPGA's speed grade. Set `large` for a design
    that fills an LFE5U-85F: its multipliers and memories then get fixed sites before placement.

    Raises `ToolError` with nextpnr's last lines if the design does not fit or cannot be routed.
    """
    top = FewPins(component)
    text = rtlil.convert(top, platform=Ecp5(), name="top", ports=top.ports, emit_src=False)
    netlist = yosys.run(text, *Ecp5.synthesis, "write_json {out}")
    clocks, cells = [], {}
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "top.json").write_text(netlist, encoding="utf-8")
        if large:
            place_macros(folder / "top.json")
        for seed in seeds:
            # A rate is measured here, not a build gated: the goal only sets how hard it tries. The
            # tool sees no folder but its own.
            command = [*tool("nextpnr-ecp5"), DEVICES[device]]
            command += ["--package", "CABGA381", "--speed", str(speed), "--seed", str(seed)]
            command += ["--json", "top.json", "--report", "report.json", "--freq", str(GOAL)]
            command += ["--lpf-allow-unconstrained", "--timing-allow-fail", "--quiet", *ROUTER]
            done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
            if done.returncode != 0:
                raise ToolError("\n".join(done.stderr.splitlines()[-5:]))
            report = json.loads((folder / "report.json").read_text(encoding="utf-8"))
            clocks.append(min(entry["achieved"] for entry in report["fmax"].values()))
            cells = {kind: used["used"] for kind, used in report["utilization"].items()}
    return Placed(tuple(clocks), cells)


@dataclasses.dataclass(frozen=True)
class TimedDesign:
    """A design to place and route on the FPGA `device`, for measuring its clock rate.

    `component()` builds it. `figures(component)` returns its initiation interval and latency in
    cycles. If `large` is set, its multipliers and memories get fixed sites before placement.
    """

    name: str
    device: str
    component: Callable[[], Any]
    figures: Callable[[Any], tuple[float, int]]
    large: bool = False


def designs() -> Iterator[TimedDesign]:
    """Yield the designs whose clock rates are measured, each with an FPGA that it fits.

    They are eigenvalue solvers with 1 to 8 CORDIC units, and engines with 1 to 3 lanes that only
    combine states. All use the format Q(2, 16).
    """
    solvers = (("25F", 4, 1), ("25F", 4, 4), ("85F", 4, 1), ("85F", 4, 4), ("85F", 4, 8))
    for device, n, cordics in (*solvers, ("85F", 8, 4)):
        solver = partial(HermitianJacobi, f=16, n=n, cordics=cordics)
        yield TimedDesign(
            _name_with_count("eigensolver" if n == 4 else f"eigensolver {n}×{n}", cordics, "unit"),
            device,
            solver,
            lambda s: (s.interval(), s.latency()),
        )
    for lanes in (1, 2, 3):
        link = 64 if lanes == 1 else 128
        config = CoreConfig(lanes=0, gossip_lanes=lanes, rounds=0, link=link, cordics=0)
        yield TimedDesign(
            _name_with_count("engine", lanes, "lane"),
            "85F",
            partial(Engine, config=config),
            lambda e: (e.interval, distance(e.config.gossip_lanes)),
            lanes > 1,
        )


def _name_with_count(name: str, count: int, what: str) -> str:
    return f"{name}, {count} {what}{'s' if count > 1 else ''}"


def measure(design: TimedDesign, seeds: Sequence[int]) -> dict[str, Any]:
    """Place and route `design` once per seed, and return its row of the report.

    The row has cell counts, the lowest and median clock rate, and the initiation interval and
    latency in cycles.
    """
    component = design.component()
    interval, latency = design.figures(component)
    placed = place(component, design.device, seeds, large=design.large)
    return {
        "design": design.name,
        "device": f"LFE5U-{design.device}",
        **{name: placed.cells.get(kind, 0) for name, kind in Ecp5.cells.items()},
        "mhz_min": round(placed.worst, 1),
        "mhz_median": round(placed.median, 1),
        "seeds": len(placed.clocks),
        "interval": round(interval, 4),
        "latency": latency,
    }


def tables(rows: list[dict[str, Any]]) -> Iterator[str]:
    """Yield the lines of two Markdown tables about routed designs: their area, and their speed.

    Each design was placed with several seeds, and its speed is that of the slowest placement.
    """
    yield "| design | device | LUT | FF | DSP | BRAM |\n|---|---|--:|--:|--:|--:|"
    for row in rows:
        cells = " | ".join(f"{row[name]:,}" for name in ("lut", "ff", "dsp", "bram"))
        yield f"| {row['design']} | {row['device']} | {cells} |"
    yield "\n| design | device | seeds | cycles | MHz | million results/s | latency, µs |"
    yield "|---|---|--:|--:|--:|--:|--:|"
    for row in rows:
        clock, cycles = row["mhz_min"], row["interval"]
        rates = f"{clock:.0f} | {clock / cycles:.2f} | {row['latency'] / clock:.1f}"
        yield f"| {row['design']} | {row['device']} | {row['seeds']} | {cycles:.3g} | {rates} |"


def draw(rows: list[dict[str, Any]], path: Path) -> None:
    """Save a plot of throughput against LUT count, for the routed engines and eigensolvers.

    Each design was placed with several seeds, and its slowest placement gives the throughput.
    """
    panels = {
        "engine": ("engine for resident states", "million updated states/s"),
        "eigensolver": ("eigensolver for 4×4 matrices", "million matrices/s"),
    }
    figure, axes = plt.subplots(1, 2, figsize=(9, 3.4), layout="constrained")
    for axis, (kind, (title, unit)) in zip(axes, panels.items(), strict=True):
        # A design's points on different devices nearly coincide, so they share one label.
        labels: dict[str, tuple[float, float]] = {}
        for device, style in zip(DEVICES, ("C1x--", "C2+:", "C0o-"), strict=True):
            points = [
                (row["lut"], row["mhz_min"] / row["interval"], row["design"].split(", ")[1])
                for row in rows
                if row["design"].startswith(f"{kind},") and row["device"].endswith(device)
            ]
            if points:
                x, y, names = zip(*sorted(points), strict=True)
                axis.plot(x, y, style, markersize=8, fillstyle="none", label=f"LFE5U-{device}")
                labels.update(zip(names, zip(x, y, strict=True), strict=True))
        for name, point in labels.items():
            axis.annotate(name, point, xytext=(6, -12), textcoords="offset points")
        axis.margins(x=0.4, y=0.1)  # before the limits, which freeze the axes
        axis.set(title=title, xlabel="LUTs", ylabel=unit, xlim=(0, None), ylim=(0, None))
        axis.locator_params(axis="x", nbins=5)
        if axis.lines:
            axis.legend()
    write(figure, path)
    plt.close(figure)


def update(report: Path, picture: Path, only: str, seeds: int, *, missing: bool) -> None:
    """Place and route designs, store the results in the JSON file `report`, and print them.

    A plot of the results goes to `picture`. Each design is placed with `seeds` different seeds, so
    0 only shows the stored results. A design is routed only if its name or device contains the text
    `only`. With `missing`, designs that are already in the report are skipped.
    """
    rows = {(row["design"], row["device"]): row for row in json.loads(report.read_text("utf-8"))}
    for design in designs():
        key = design.name, f"LFE5U-{design.device}"
        if seeds and only in " ".join(key) and not (missing and key in rows):
            rows[key] = measure(design, range(1, seeds + 1))
            write_text(report, json.dumps(list(rows.values()), indent=2) + "\n")
    draw(list(rows.values()), picture)
    print("\n".join(tables(list(rows.values()))))
