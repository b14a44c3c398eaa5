"""The stages from an exported block to its checked layout.

::

    synthesis → place → clock → setup → hold → global → detail → extract
                                                  │                 │
                        export, timing, simulation, power, artwork ←┘

A routed layout then gets the views of a hard macro, and on request the foundry's DRC and LVS.
A large block has the stage repeaters instead of setup. The foundry's margins add the stages slews,
first-hold, resize and last-setup.

After the clock tree, OpenROAD resizes and buffers paths until they have 6 % of the period to spare,
or it gets no further. It then delays the short paths, with a margin for their hold times.
"""

import functools
import hashlib
import json
from collections.abc import Callable, Sequence
from importlib.metadata import version
from pathlib import Path

from tmesh.support.errors import InvalidInput, ToolError
from tmesh.support.extras import require_package
from tmesh.support.files import check_writable, write_text
from tmesh.support.locks import lock_file
from tmesh.support.threads import count_threads, spread_jobs
from tmesh_hw import catalogue
from tmesh_hw.asic.flow import openroad, rule_check, synthesis
from tmesh_hw.asic.flow.job import ENDS, LayoutJob
from tmesh_hw.asic.flow.progress import StageRunner, refuse_replacement
from tmesh_hw.asic.flow.readers import read_figures
from tmesh_hw.asic.flow.simulation import simulate_layout
from tmesh_hw.asic.flow.summary import LayoutReport, read_report
from tmesh_hw.asic.flow.traffic import draw_traffic
from tmesh_hw.asic.library import read_cells
from tmesh_hw.export import TOP, Packets
from tmesh_hw.ip.block import wrap_in_packets

#: The files that a user takes from a folder: those of a placed layout, of a routed one, and of the
#: foundry's checks. No layout of an earlier job may stay beside a new report.
_PLACED_FILES = "layout.def", "layout.v", "layout.sdf", "layout.png"
_ROUTED_FILES = "layout.lef", "layout-powered.v"
_FINDINGS = "layout.cdl", *map(rule_check.name_database, rule_check.DECKS)
_REPORTS = "report.md", "report.json"


def lay_out(
    job: LayoutJob, folder: Path, show: Callable[[str], None] = print, force: bool = False
) -> LayoutReport:
    """Run the stages of `job` that are not up to date in `folder`, and write and return its report.

    `show` gets the lines of progress. A failed check raises nothing: the report lists it. Raises
    `ToolError` without a program that the job needs, and `NotSupported` without the process's
    files or KLayout's Python package. Without `force`, a job that would change a signed-off layout
    raises `InvalidInput`.
    """
    block = catalogue.block(job.block)
    if hasattr(block, "has_result"):
        raise InvalidInput(f"{job.block}: a layout needs a block with one result for each operand")
    tool = openroad.find_version()
    job.technology.list_files()
    if job.until != "synthesis":
        require_package("klayout", "layout", "a layout's picture")
    klayout = _find_rule_checker(job, show) if job.rule_check else None
    if not force and not (folder / "lock").exists():
        for taken in (*folder.glob("report.*"), *folder.glob("layout.*")):
            raise InvalidInput(f"{taken}: it is not of a layout; give another --folder, or --force")
    check_writable(folder / "lock")
    with (folder / "lock").open("a") as lock:
        try:
            lock_file(lock, timeout=0)
        except BlockingIOError:
            raise ToolError(f"{folder}: another layout is running in this folder") from None
        signed_off = None if force else _read_signed_off_job(folder)
        if signed_off not in (None, job):
            raise refuse_replacement(folder, "this job differs from it")
        for name in () if signed_off else _REPORTS:
            (folder / name).unlink(missing_ok=True)
        _Flow(job, wrap_in_packets(block), folder, show, signed_off is not None).run(tool, klayout)
        report = read_report(job, folder, tool, klayout)
        write_text(folder / "report.json", report.format_json())
        write_text(folder / "report.md", report.format_markdown())
    return report


def _read_signed_off_job(folder: Path) -> LayoutJob | None:
    """Return the job whose report in `folder` signs it off, if there is one."""
    try:
        report = json.loads((folder / "report.json").read_bytes())
        return LayoutJob(**report["job"]) if report["is_signed_off"] else None
    except FileNotFoundError, ValueError, KeyError, TypeError:
        return None


def _find_rule_checker(job: LayoutJob, show: Callable[[str], None]) -> rule_check.Version:
    """Return KLayout's version. A missing deck raises now, and not after hours of routing."""
    klayout = rule_check.find_klayout()
    for check in rule_check.list_checks(klayout):
        job.technology.find_file(rule_check.DECKS[check])
        if check == "lvs":
            job.technology.find_file(rule_check.SCHEMATICS)
    if klayout < rule_check.OLDEST_SIGN_OFF_VERSION:
        show("This KLayout is too old for the antennas and the LVS, so it signs nothing off.")
    return klayout


def _read_code(*modules: str) -> str:
    """Return the source of `modules` near this one. A stage runs again if its code has changed."""
    paths = (Path(__file__).parent / f"{module}.py" for module in modules)
    return "".join(path.read_text(encoding="utf-8") for path in paths)


class _Flow:
    """Runs the stages of one `job`. Each of OpenROAD's reads the database of the one before."""

    def __init__(
        self,
        job: LayoutJob,
        packets: Packets,
        folder: Path,
        show: Callable[[str], None],
        is_protected: bool,
    ) -> None:
        self._job = job
        self._process = job.technology
        self._packets = packets
        self._folder = folder
        self._show = show
        self._make_runner = functools.partial(StageRunner, folder, show, is_protected)
        self._stages = self._make_runner()
        self._database = ""

    def run(self, tool: str, klayout: rule_check.Version | None) -> None:
        """Run all stages with the version `tool` of OpenROAD, and the checks that `klayout` can."""
        old_gds = self._digest_gds()
        self._discard_unmade_products()
        files = hashlib.sha256(b"".join(map(Path.read_bytes, self._process.list_files())))
        self._synthesise(files.hexdigest())
        netlist = (self._folder / "synthesised.v").read_bytes()
        self._stages.start_over(netlist + files.digest() + tool.encode())
        if self._job.until == "synthesis":
            self._time_corners(wires="")
            return
        wires = self._place_and_route()
        self._run_script("export", ["layout.def", "layout.v"])
        self._time_corners(wires)
        self._simulate(wires)
        if self._job.until == "detail":
            self._write_views(wires)
        outputs = ["layout.png", *["layout.gds"] * self._has_gds]
        self._stages.run("artwork", self._job.block + _read_code("artwork"), outputs, self._draw)
        self._discard_stale_findings(old_gds)
        if klayout:
            self._check_rules(klayout)

    @property
    def _has_gds(self) -> bool:
        return self._job.until == "detail" and bool(self._process.gds)

    @property
    def _is_large(self) -> bool:
        (cells,) = read_figures(self._folder / "synthesis.json", "cells")
        return cells > self._process.large_cells

    def _discard_unmade_products(self) -> None:
        unmade = [] if self._has_gds else ["layout.gds", *_FINDINGS]
        for corner in "typical", "slow", "fast":
            if corner not in self._process.corners:
                unmade += [f"layout-{corner}.lib", f"layout-{corner}.sdc"]
            elif self._job.until != "detail":
                unmade.append(f"layout-{corner}.lib")
        if self._job.until != "detail":
            unmade += [*_ROUTED_FILES, "extracted.spef"]
        if self._job.until == "synthesis":
            unmade += _PLACED_FILES
        for name in unmade:
            (self._folder / name).unlink(missing_ok=True)

    def _digest_gds(self) -> bytes:
        gds = self._folder / "layout.gds"
        return hashlib.sha256(gds.read_bytes()).digest() if gds.exists() else b""

    def _discard_stale_findings(self, old_gds: bytes) -> None:
        if self._digest_gds() != old_gds:
            for name in _FINDINGS:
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
            verilog = netlist.verilog.replace(f"module {TOP} ", f"module {self._job.name} ", 1)
            write_text(self._folder / "synthesised.v", verilog)
            write_text(self._folder / "synthesis.json", json.dumps(figures))

        code = _read_code("synthesis", "../mapping", "../netlist", "../clock_gates")
        settings = self._job.name, self._process.slow_cells, library_digest, version("pyosys")
        inputs = repr(settings) + code + rtlil
        self._stages.run("synthesis", inputs, ["synthesised.v", "synthesis.json"], work)

    def _place_and_route(self) -> str:
        """Run the stages that change the layout. Return the file with its wires."""
        self._change_layout("place")
        self._change_layout("clock")
        if self._job.margins:
            self._change_layout("slews", corner="slow")
        self._change_layout("repeaters" if self._is_large else "setup")
        if self._job.margins:
            # The clock's uncertainty makes most paths too short, so the two repairs take turns.
            self._change_layout("hold", corner="fast", name="first-hold")
            self._change_layout("resize")
        for corner in reversed(list(self._process.corners)):
            self._change_layout("hold", corner=corner, name=f"hold-{corner}")
        if self._job.margins:
            self._change_layout("last_setup", name="last-setup")
        self._change_layout("global", ["estimated.spef", "global.log"])
        if self._job.until == "global":
            return "estimated.spef"
        self._change_layout("detail", ["detail.json"])
        self._change_layout("extract", ["extracted.spef", "extract.json"])
        return "extracted.spef"

    def _change_layout(
        self, script: str, outputs: Sequence[str] = (), corner: str = "typical", name: str = ""
    ) -> None:
        """Run a `script` that writes a new database, besides its other `outputs`."""
        database = f"{name or script}.odb"
        self._run_script(script, [database, *outputs], corner, name, output=database)
        self._database = database

    def _time_corners(self, wires: str) -> None:
        for corner in self._process.corners:
            outputs = [f"timing-{corner}.json", f"layout-{corner}.sdc"]
            if wires and corner == "typical":
                outputs.append("layout.sdf")
            self._run_script("timing", outputs, corner, f"timing-{corner}", wires=wires)

    def _run_script(
        self,
        script: str,
        outputs: Sequence[str],
        corner: str = "typical",
        name: str = "",
        **further_settings: openroad.Setting,
    ) -> None:
        """Run a `script` of OpenROAD at one `corner`, as the stage `name`."""
        name = name or script
        process = self._process
        settings: dict[str, openroad.Setting] = {
            "top": self._job.name,
            "corner": corner,
            "liberty": process.find_liberty(corner),
            "lefs": [process.find_file(pattern) for pattern in process.lefs],
            "rules": process.find_file(process.extraction_rules),
            "period": round(self._job.period / process.unit, 4),
            "port_share": self._job.port_share,
            "input": self._database,
            **further_settings,
        }
        overrides = [f"{process.name}_large"] if self._is_large else []
        if self._job.margins:
            overrides.append(f"{process.name}_margins")
        text = openroad.compose_script(["common", process.name, *overrides, script], settings)

        def work() -> None:
            path = self._folder / f"{name}.tcl"
            openroad.run_script(text, path, lambda line: self._show(f"  {line}"))
            for output in outputs:
                if not (self._folder / output).exists():
                    raise ToolError(f"OpenROAD wrote no {output}; see {path.with_suffix('.log')}")

        commands = (line for line in text.splitlines() if not line.lstrip().startswith("#"))
        self._stages.run(name, "\n".join(commands), outputs, work)

    def _simulate(self, wires: str) -> None:
        traffic = draw_traffic(self._packets)
        code = _read_code("simulation", "bench", "delay_simulator", "readers", "../cell_models")
        inputs = repr(traffic) + code
        work = functools.partial(simulate_layout, self._job, traffic, self._folder)
        self._stages.run("simulation", inputs, ["simulation.json", "activity.saif"], work)
        (cycles,) = read_figures(self._folder / "simulation.json", "cycles")
        if cycles:
            self._run_script("power", ["power.txt", "power.log"], wires=wires)

    def _write_views(self, wires: str) -> None:
        self._run_script("macro", _ROUTED_FILES)
        for corner in self._process.corners:
            outputs = [f"layout-{corner}.lib"]
            self._run_script("model", outputs, corner, f"model-{corner}", wires=wires)

    def _check_rules(self, klayout: rule_check.Version) -> None:
        """Run the foundry's checks side by side. Only its own inputs make a check repeat."""
        checks = rule_check.list_checks(klayout)
        netlist = self._write_schematic() if "lvs" in checks else b""
        gds = self._digest_gds()

        def run_stage(check: str) -> None:
            deck = self._process.find_file(rule_check.DECKS[check])
            reference = netlist if check == "lvs" else b""
            stages = self._make_runner()
            stages.start_over(gds + reference + rule_check.read_decks(deck))
            outputs = rule_check.name_database(check), f"{check}.log"
            work = functools.partial(
                rule_check.run_check, check, deck, self._folder, reference, self._job.name
            )
            stages.run(check, repr(klayout), outputs, work)

        spread_jobs(run_stage, checks, count_threads())

    def _write_schematic(self) -> bytes:
        """Return the netlist of the cells' transistors, and of the layout's cells."""
        cells = self._process.find_file(rule_check.SCHEMATICS)
        self._run_script("schematic", ["layout.cdl"], schematics=cells)
        return cells.read_bytes() + b"\n" + (self._folder / "layout.cdl").read_bytes()

    def _draw(self) -> None:
        from tmesh_hw.asic.flow.artwork import draw_layout, write_gds

        source = self._folder / "layout.def"
        title = f"{self._job.block} in {self._process.title}, {ENDS[self._job.until]}"
        is_routed = self._job.until == "detail"
        draw_layout(
            source, self._folder / "layout.png", self._process, title, is_routed, self._job.name
        )
        if self._has_gds:
            write_gds(source, self._folder / "layout.gds", self._process, self._job.name)
