"""IHP's own checks of a GDS. The PDK's unchanged runners start its decks in the program KLayout."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.support.errors import ToolError
from tmesh.support.files import write_text
from tmesh.support.threads import count_threads
from tmesh_hw.export import TOP

#: The runners and the cells' schematics, as patterns in the process's folder.
DRC_RUNNER = "klayout/tech/drc/run_drc.py"
LVS_RUNNER = "klayout/tech/lvs/run_lvs.py"
SCHEMATICS = "sg13g2_stdcell.cdl"

#: The oldest KLayout for the DRC, and the oldest that also runs the antennas' deck and the LVS.
OLDEST_FOR_DRC = 0, 29, 11
OLDEST_FOR_ALL = 0, 30, 3

Version = tuple[int, ...]


class RuleViolation(NamedTuple):
    """A violated rule, the deck's words for it, and the centre of its place in a cell, in µm."""

    rule: str
    description: str
    cell: str
    x: float
    y: float

    def describe_place(self) -> str:
        """Return the place, with its cell unless that is the whole block."""
        within = "" if self.cell == TOP else f" within {self.cell}"
        return f"({self.x:.2f}, {self.y:.2f}) µm{within}"


class RuleFindings(NamedTuple):
    """The results of the checks with the version `klayout`.

    matches_netlist: the verdict of the LVS. None means a KLayout too old for it and the antennas.
    """

    klayout: str
    violations: list[RuleViolation]
    matches_netlist: bool | None


def format_version(version: Version) -> str:
    """Return a `version` as in ``0.30.2``."""
    return ".".join(map(str, version))


def find_klayout() -> Version:
    """Return the version of the KLayout on the PATH. Raises `ToolError` if it runs no DRC."""
    remedy = "the rule check needs the program from https://www.klayout.de, not its Python package"
    if not shutil.which("klayout"):
        raise ToolError(f"klayout is not on the PATH: {remedy}")
    done = subprocess.run(["klayout", "-b", "-v"], capture_output=True, text=True)
    numbers = re.search(r"(\d+)\.(\d+)(?:\.(\d+))?", done.stdout)
    if done.returncode or not numbers:
        reason = " ".join(done.stderr.split()) or "it tells no version"
        raise ToolError(f"klayout does not start: {reason}")
    version = tuple(map(int, numbers.groups("0")))
    if version < OLDEST_FOR_DRC:
        raise ToolError(
            f"KLayout {format_version(version)} is too old for IHP's rule check: "
            f"get {format_version(OLDEST_FOR_ALL)} or later"
        )
    return version


def read_decks(runner: Path) -> bytes:
    """Return a `runner` and its decks, so that a check runs again if one of them has changed."""
    paths = [*runner.parent.glob("*"), *runner.parent.glob("rule_decks/**/*")]
    return b"".join(path.read_bytes() for path in sorted(paths) if path.is_file())


def run_drc(runner: Path, folder: Path, klayout: Version) -> None:
    """Check `folder`/layout.gds against IHP's rules, except for density, and write drc.json.

    KLayout's marker browser opens the other result, drc.lyrdb.
    """
    log = folder / "drc.log"
    options = ["--path=layout.gds", "--no_density"]
    if klayout >= OLDEST_FOR_ALL:
        options.append("--antenna")
    # With --mp above 1, the runner would only log a deck's crash, and might then report a pass.
    options += ["--mp=1", f"--density_thr={count_threads()}"]
    with _copy_to_plain_folder(folder / "layout.gds") as plain:
        status = _start_runner(runner, options, plain, log)
        # The runner merges its decks' results only after the last deck.
        merged = next(plain.glob("*_full.lyrdb"), None)
        violations = read_violations(merged) if merged else []
        if merged is None or (status and not violations):
            raise ToolError(f"IHP's DRC did not finish; see {log}")
        shutil.copyfile(merged, folder / "drc.lyrdb")
    findings = {"klayout": format_version(klayout), "violations": violations}
    write_text(folder / "drc.json", json.dumps(findings))


def run_lvs(runner: Path, schematics: Path, folder: Path) -> None:
    """Compare `folder`/layout.gds with layout.cdl and the cells' `schematics`, and write lvs.json.

    KLayout's netlist browser opens the other result, lvs.lvsdb.
    """
    log = folder / "lvs.log"
    options = ["--layout=layout.gds", "--netlist=layout.cdl", "--run_mode=deep"]
    with _copy_to_plain_folder(folder / "layout.gds") as plain:
        netlists = schematics.read_bytes(), (folder / "layout.cdl").read_bytes()
        (plain / "layout.cdl").write_bytes(b"\n".join(netlists))
        status = _start_runner(runner, options, plain, log)
        # The runner's status is 0 after a mismatch too.
        verdict = re.search(r"Netlists (match|don't match)", log.read_text("utf-8", "replace"))
        if status or not verdict:
            raise ToolError(f"IHP's LVS did not finish; see {log}")
        shutil.copyfile(plain / "layout.lvsdb", folder / "lvs.lvsdb")
    write_text(folder / "lvs.json", json.dumps({"matches": verdict[1] == "match"}))


def read_findings(folder: Path) -> RuleFindings:
    """Return what `run_drc` and `run_lvs` have found in `folder`."""
    drc = json.loads((folder / "drc.json").read_bytes())
    lvs = folder / "lvs.json"
    matches = json.loads(lvs.read_bytes())["matches"] if lvs.exists() else None
    return RuleFindings(drc["klayout"], [RuleViolation(*row) for row in drc["violations"]], matches)


def read_violations(path: Path) -> list[RuleViolation]:
    """Return the markers in one of KLayout's report databases, sorted by rule and place."""
    import klayout.rdb

    database = klayout.rdb.ReportDatabase()
    database.load(str(path))
    violations = []
    for item in database.each_item():
        rule = database.category_by_id(item.category_id())
        cell = database.cell_by_id(item.cell_id()).name().removesuffix(":org")
        description = " ".join(rule.description.split())
        violations.append(RuleViolation(rule.name(), description, cell, *_find_centre(item)))
    return sorted(violations)


def _find_centre(item: Any) -> tuple[float, float]:
    """Return the centre of a marker's shapes. Its other values are texts and numbers."""
    import klayout.db

    bounds = klayout.db.DBox()
    for value in item.each_value():
        for kind in "box", "edge", "edge_pair", "path", "polygon":
            if getattr(value, f"is_{kind}")():
                bounds += getattr(value, kind)().bbox()
    return round(bounds.center().x, 3), round(bounds.center().y, 3)


@contextmanager
def _copy_to_plain_folder(gds: Path) -> Iterator[Path]:
    """Yield a temporary folder with a copy of `gds`. The runners pass their paths to a shell."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(gds, folder)
        yield Path(folder)


def _start_runner(runner: Path, options: Sequence[str], folder: Path, log: Path) -> int:
    """Run one of IHP's runners in `folder`, and return its status."""
    command = [sys.executable, str(runner), f"--topcell={TOP}", "--run_dir=.", *options]
    with (
        log.open("wb") as file,
        subprocess.Popen(
            command,
            cwd=folder,
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=subprocess.STDOUT,
            process_group=0,
        ) as process,
    ):
        try:
            return process.wait()
        except BaseException:  # KLayout is the runner's child, and would go on for hours
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            raise
