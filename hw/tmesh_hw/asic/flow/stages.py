"""The stages from an exported block to its checked layout.

::

    synthesis → place → clock → setup → hold → global → detail → extract
                                                  │                 │
                        export, timing, simulation, power, artwork ←┘

A large block has the stages repeaters and rebuffer instead of setup.
"""

import hashlib
import json
import math
from collections.abc import Callable, Sequence
from importlib.metadata import version
from pathlib import Path

from tmesh.support.errors import InvalidInput, ToolError
from tmesh.support.extras import require_package
from tmesh.support.files import check_writable, write_text
from tmesh.support.locks import lock_file
from tmesh_hw import catalogue
from tmesh_hw.asic.flow import openroad, synthesis
from tmesh_hw.asic.flow.bench import LayoutBench, PortTiming
from tmesh_hw.asic.flow.delay_simulator import DelaySimulator
from tmesh_hw.asic.flow.job import ENDS, LayoutJob
from tmesh_hw.asic.flow.progress import StageRunner
from tmesh_hw.asic.flow.readers import read_delays, read_figures, read_netlist
from tmesh_hw.asic.flow.summary import LayoutReport, read_report, read_timing
from tmesh_hw.asic.flow.traffic import draw_traffic
from tmesh_hw.asic.library import read_cells
from tmesh_hw.export import Packets
from tmesh_hw.ip.block import wrap_in_packets

#: The files that a user takes from a folder. None of an earlier job may stay beside a new report.
_PRODUCTS = "layout.def", "layout.v", "layout.sdf", "layout.gds", "layout.png"
_REPORTS = "report.md", "report.json"


def lay_out(job: LayoutJob, folder: Path, show: Callable[[str], None] = print) -> LayoutReport:
    """Run the stages of `job` that are not up to date in `folder`, and write and return its report.

    `show` gets the lines of progress. A failed check raises nothing: the report lists it. Raises
    `ToolError` without OpenROAD, and `NotSupported` without the process's files or KLayout.
    """
    block = catalogue.block(job.block)
    if hasattr(block, "has_result"):
        raise InvalidInput(f"{job.block}: a layout needs a block with one result for each operand")
    tool = openroad.find_version()
    job.technology.list_files()
    if job.until != "synthesis":
        require_package("klayout", "layout", "a layout's picture")
    check_writable(folder / "lock")
    with (folder / "lock").open("a") as lock:
        try:
            lock_file(lock, timeout=0)
        except BlockingIOError:
            raise ToolError(f"{folder}: another layout is running in this folder") from None
        for name in _REPORTS:
            (folder / name).unlink(missing_ok=True)
        _Flow(job, wrap_in_packets(block), folder, show).run(tool)
        report = read_report(job, folder, tool)
        write_text(folder / "report.json", report.format_json())
        write_text(folder / "report.md", report.format_markdown())
    return report


def _read_code(*modules: str) -> str:
    """Return the source of `modules` near this one. A stage runs again if its code has changed."""
    paths = (Path(__file__).parent / f"{module}.py" for module in modules)
    return "".join(path.read_text(encoding="utf-8") for path in paths)


class _Flow:
    """Runs the stages of one `job`. Each of OpenROAD's reads the database of the one before."""

    def __init__(
        self, job: LayoutJob, packets: Packets, folder: Path, show: Callable[[str], None]
    ) -> None:
        self._job = job
        self._process = job.technology
        self._packets = packets
        self._folder = folder
        self._show = show
        self._stages = StageRunner(folder, show)
        self._database = ""

    def run(self, tool: str) -> None:
        """Run all stages with the version `tool` of OpenROAD."""
        self._discard_unmade_products()
        files = hashlib.sha256(b"".join(map(Path.read_bytes, self._process.list_files())))
        self._synthesise(files.hexdigest())
        netlist = (self._folder / "synthesised.v").read_bytes()
        self._stages.start_over(netlist + files.digest() + tool.encode())
        if self._job.until == "synthesis":
            self._time_corners(wires="")
            return
        repairs = ["repeaters", "rebuffer"] if self._is_large else ["setup"]
        for script in "place", "clock", *repairs:
            self._change_layout(script)
        for corner in reversed(list(self._process.corners)):
            self._change_layout("hold", corner=corner, name=f"hold-{corner}")
        wires = "estimated.spef"
        self._change_layout("global", [wires, "global.log"])
        if self._job.until == "detail":
            wires = "extracted.spef"
            self._change_layout("detail", ["detail.json"])
            self._change_layout("extract", [wires, "extract.json"])
        self._run_script("export", ["layout.def", "layout.v", "size.json"])
        self._time_corners(wires)
        traffic = draw_traffic(self._packets)
        outputs = "simulation.json", "activity.saif"
        code = _read_code("bench", "delay_simulator", "readers")
        self._stages.run("simulation", repr(traffic) + code, outputs, self._simulate)
        if json.loads((self._folder / outputs[0]).read_bytes())["cycles"]:
            self._run_script("power", ["power.txt", "power.log"], wires=wires)
        outputs_of_artwork = ["layout.png", *["layout.gds"] * self._has_gds]
        self._stages.run(
            "artwork", self._job.block + _read_code("artwork"), outputs_of_artwork, self._draw
        )

    @property
    def _has_gds(self) -> bool:
        return self._job.until == "detail" and bool(self._process.gds)

    @property
    def _is_large(self) -> bool:
        (cells,) = read_figures(self._folder / "synthesis.json", "cells")
        return cells > self._process.large_cells

    def _discard_unmade_products(self) -> None:
        for name in _PRODUCTS:
            if self._job.until == "synthesis" or (name == "layout.gds" and not self._has_gds):
                (self._folder / name).unlink(missing_ok=True)

    def _synthesise(self, library_digest: str) -> None:
        self._show("elaborating the block ...")
        rtlil = synthesis.describe_export(self._packets)

        def work() -> None:
            netlist = synthesis.synthesise_export(rtlil, self._process)
            library = read_cells(self._process.find_liberty())
            figures = {
                "cells": len(netlist.cells),
                "cell_um2": sum(library[cell.kind].area for cell in netlist.cells.values()),
                "registers": sum(cell.is_clocked for cell in netlist.cells.values()),
            }
            write_text(self._folder / "synthesised.v", netlist.verilog)
            write_text(self._folder / "synthesis.json", json.dumps(figures))

        code = _read_code("synthesis", "../mapping", "../netlist", "../../vendor/clock_gates")
        inputs = repr((self._process.slow_cells, library_digest, version("pyosys"))) + code + rtlil
        self._stages.run("synthesis", inputs, ["synthesised.v", "synthesis.json"], work)

    def _change_layout(
        self, script: str, outputs: Sequence[str] = (), corner: str = "typical", name: str = ""
    ) -> None:
        """Run a `script` that writes a new database, besides its other `outputs`."""
        database = f"{name or script}.odb"
        self._run_script(script, [database, *outputs], corner, name, output=database)
        self._database = database

    def _time_corners(self, wires: str) -> None:
        for corner in self._process.corners:
            outputs = [f"timing-{corner}.json"]
            if wires and corner == "typical":
                outputs.append("layout.sdf")
            self._run_script("timing", outputs, corner, f"timing-{corner}", wires=wires)

    def _run_script(
        self,
        script: str,
        outputs: Sequence[str],
        corner: str = "typical",
        name: str = "",
        **further_settings: str,
    ) -> None:
        """Run a `script` of OpenROAD at one `corner`, as the stage `name`."""
        name = name or script
        process = self._process
        settings: dict[str, openroad.Setting] = {
            "corner": corner,
            "liberty": process.find_liberty(corner),
            "lefs": [process.find_file(pattern) for pattern in process.lefs],
            "rules": process.find_file(process.extraction_rules),
            "period": round(self._job.period / process.unit, 4),
            "input": self._database,
            **further_settings,
        }
        overrides = [f"{process.name}_large"] if self._is_large else []
        text = openroad.compose_script(["common", process.name, *overrides, script], settings)

        def work() -> None:
            path = self._folder / f"{name}.tcl"
            openroad.run_script(text, path, lambda line: self._show(f"  {line}"))
            for output in outputs:
                if not (self._folder / output).exists():
                    raise ToolError(f"OpenROAD wrote no {output}; see {path.with_suffix('.log')}")

        commands = (line for line in text.splitlines() if not line.lstrip().startswith("#"))
        self._stages.run(name, "\n".join(commands), outputs, work)

    def _simulate(self) -> None:
        """Simulate the typical corner at the highest clock that its timing allows."""
        netlist = read_netlist(self._folder / "layout.v")
        library = read_cells(self._process.find_liberty())
        simulator = DelaySimulator(netlist, library, read_delays(self._folder / "layout.sdf"))
        timing = read_timing(self._job, self._folder, "typical")
        period = math.ceil(1000 * timing.period)
        ports = PortTiming(period, round(1000 * timing.latency), round(100 * self._job.period))
        bench = LayoutBench(simulator, netlist, ports)
        traffic = draw_traffic(self._packets)
        outcome = bench.exchange(traffic)
        bench.write_activity(outcome, self._folder / "activity.saif")
        figures = {
            "beats": len(traffic.expected),
            "right_beats": outcome.right_beats,
            "operations": traffic.operations,
            "cycles": outcome.cycles,
            "period_ps": period,
            "pins": sum(len(cell.pins) for cell in netlist.cells.values()),
        }
        write_text(self._folder / "simulation.json", json.dumps(figures))

    def _draw(self) -> None:
        from tmesh_hw.asic.flow.artwork import draw_layout, write_gds

        source = self._folder / "layout.def"
        title = f"{self._job.block} in {self._process.title}, {ENDS[self._job.until]}"
        is_routed = self._job.until == "detail"
        draw_layout(source, self._folder / "layout.png", self._process, title, is_routed)
        if self._has_gds:
            write_gds(source, self._folder / "layout.gds", self._process)
