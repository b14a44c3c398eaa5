"""`tmesh layout`. A stand-in runs its scripts in Tcl; only the long tests need OpenROAD."""

import dataclasses
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh.support.locks import hold_lock
from tmesh_hw.asic.flow.processes import PROCESSES

pytestmark = [pytest.mark.usefixtures("pdk"), pytest.mark.slow]

BLOCK = "complex-multiplier width=3"
NAME = 'a [folder] with $odd "signs"'


def put_stand_in_on_path(folder, monkeypatch):
    pytest.importorskip("klayout", reason="`make layout` installs klayout")
    if not shutil.which("tclsh"):
        pytest.skip("tclsh is not on PATH")
    (folder / "openroad").symlink_to(Path(__file__).with_name("openroad_stand_in.tcl"))
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
    (folder / NAME).symlink_to(os.environ["PDK_ROOT"])
    monkeypatch.setenv("PDK_ROOT", str(folder / NAME))


@pytest.fixture(scope="module")
def finished(pdk, tmp_path_factory):
    """The folder of a layout in SG13G2, by the stand-in."""
    root = tmp_path_factory.mktemp("layout")
    with pytest.MonkeyPatch.context() as monkeypatch:
        put_stand_in_on_path(root, monkeypatch)
        assert main(["layout", BLOCK, f"--folder={root / 'done'}"]) == 0
    return root / "done"


@pytest.fixture
def folder(finished, tmp_path, monkeypatch):
    """A copy of that folder, with the stand-in on the PATH."""
    put_stand_in_on_path(tmp_path, monkeypatch)
    return shutil.copytree(finished, tmp_path / "again" / NAME)


def list_run_stages(capsys):
    return re.findall(r"^(\S+): done in", capsys.readouterr().out, re.MULTILINE)


def test_a_layout_has_its_files_and_a_report_of_what_the_tools_said(finished):
    import klayout.db

    report = json.loads((finished / "report.json").read_text())
    assert (report["cells"], report["cell_um2"], report["die_um2"]) == (2, 12, 200)
    assert report["corners"].keys() == {"typical", "slow", "fast"}
    assert report["operation_ns"] == pytest.approx(3.334)  # one product in each cycle of 300 MHz
    assert report["operation_nj"]["total"] == pytest.approx(6e-3 * 3.334)
    assert (
        "| simulation | 62 of 62 beats are right | passed |" in (finished / "report.md").read_text()
    )
    assert (finished / "layout.png").stat().st_size > 5000
    layout = klayout.db.Layout()
    layout.read(str(finished / "layout.gds"))
    transistors = layout.cell("sg13g2_dfrbpq_1").shapes(layout.layer(5, 0))  # their polysilicon
    assert layout.top_cell().name == "tmesh"
    assert transistors.size() > 5


@pytest.mark.parametrize("name", PROCESSES)
def test_the_scripts_name_only_cells_and_layers_that_the_process_has(name, folder):
    if name != "sg13g2":
        (folder / "calls.txt").unlink()
        assert main(["layout", BLOCK, f"--process={name}", f"--folder={folder}"]) == 0
        assert not (folder / "layout.gds").exists()
    process, calls = PROCESSES[name], (folder / "calls.txt").read_text()
    lefs = "".join(process.find_file(pattern).read_text() for pattern in process.lefs)
    known = set(re.findall(r"^\s*(?:MACRO|LAYER|SITE) +(\w+)", lefs, re.MULTILINE))
    options = re.sub(r"\S*\.(lib|lef|rules)\b", "", calls)
    named = set(re.findall(r"\b(sg13g2_\w+|\w+_ASAP7_\w+|\w*Metal\d|[MV]\d)\b(?!\*)", options))
    named.update(re.findall(r"-site (\w+)", calls))
    assert len(named) > 15
    assert named <= known
    libraries = set(re.findall(r"read_liberty (.*)", calls))
    assert libraries == {str(process.find_liberty(corner)) for corner in process.corners}


@pytest.mark.parametrize(
    ("is_large", "utilisation", "top_layer"),
    [(False, 55, 7), (True, 35, 9)],
    ids=["small", "large"],
)
def test_only_a_large_block_gets_more_room_and_new_buffers(
    is_large: bool,
    utilisation: int,
    top_layer: int,
    folder: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    if is_large:
        large = dataclasses.replace(PROCESSES["asap7"], large_cells=100)
        monkeypatch.setitem(PROCESSES, "asap7", large)
    (folder / "calls.txt").unlink()
    assert main(["layout", BLOCK, "--process=asap7", "--until=global", f"--folder={folder}"]) == 0
    stages, calls = list_run_stages(capsys), (folder / "calls.txt").read_text()
    repairs = stages[stages.index("clock") + 1 : stages.index("hold-slow")]
    assert repairs == (["repeaters", "rebuffer"] if is_large else ["setup"])
    assert f"initialize_floorplan -utilization {utilisation} " in calls
    assert f"set_routing_layers -signal M2-M{top_layer} " in calls
    described = set(re.findall(r"set_layer_rc -layer (\w+)", calls))
    assert described == {f"M{layer}" for layer in range(1, top_layer + 1)}


def test_no_repair_sees_a_clock_tree_without_its_wires(finished):
    """OpenROAD estimates no wires for a clock that is still ideal."""
    stages = (finished / "calls.txt").read_text().split("read_liberty")
    repairs = [stage for stage in stages if "repair_timing" in stage]
    assert len(repairs) == 4
    for stage in repairs:
        assert stage.index("set_propagated_clock") < stage.index("estimate_parasitics")


@pytest.mark.parametrize(
    ("fault", "value", "stage", "options", "finding"),
    [
        ("HOLD", "fast", "timing-fast", [], "hold at the fast corner: the slack is -20.0 ps"),
        ("SETUP", "-1", "timing-typical", ["--mhz=300"], "230.8 MHz, where 300 are asked for"),
        ("UNCLOCKED", "3", "timing-fast", [], "clock: it reaches"),
        ("VIOLATIONS", "2", "detail", [], "the router's rules: 2 violations"),
        ("ANTENNAS", "1", "detail", [], "antennas: 1 violations"),
        ("IS_ROUTED", "0", "extract", [], "nets: some are not routed"),
        ("OVERFLOW", "7", "global", ["--until=global"], "congestion: 7 wires lack a track"),
        ("DELAY", "900", "timing-typical", [], "of 62 beats are right"),
    ],
)
def test_a_planted_fault_fails_the_command(
    fault, value, stage, options, finding, folder, monkeypatch, capsys
):
    monkeypatch.setenv(f"FAULT_{fault}", value)
    (folder / f"{stage}.done").unlink()
    assert main(["layout", BLOCK, f"--folder={folder}", *options]) == 1
    (line,) = capsys.readouterr().err.splitlines()
    assert finding in line
    assert (folder / "report.md").read_text().count("FAILED") == 1


def test_no_energy_is_reported_from_guessed_activity(folder, monkeypatch, capsys):
    monkeypatch.setenv("FAULT_UNANNOTATED", "1")
    (folder / "power.done").unlink()
    assert main(["layout", BLOCK, f"--folder={folder}"]) == 2
    assert "lacks the activity of some pins" in capsys.readouterr().err


def test_a_layout_resumes_at_the_stage_that_failed(folder, monkeypatch, capsys):
    assert main(["layout", BLOCK, f"--folder={folder}"]) == 0
    assert list_run_stages(capsys) == []

    (folder / "global.odb").unlink()
    with monkeypatch.context() as failing:
        failing.setenv("FAULT_COMMAND", "detailed_route")
        assert main(["layout", BLOCK, f"--folder={folder}"]) == 2
    assert re.search(r"\[ERROR ABC-0001\] planted; see .*detail.log\n", capsys.readouterr().err)
    assert not (folder / "report.md").exists()

    assert main(["layout", BLOCK, f"--folder={folder}"]) == 0
    stages = list_run_stages(capsys)
    assert (stages[0], stages[-1]) == ("detail", "artwork")


def test_another_clock_or_block_repeats_the_stages_that_it_changes(folder, capsys):
    assert main(["layout", BLOCK, f"--folder={folder}", "--mhz=100", "--until=synthesis"]) == 0
    assert list_run_stages(capsys) == ["timing-typical", "timing-slow", "timing-fast"]
    assert not list(folder.glob("layout.*"))
    assert main(["layout", "square-root width=4", f"--folder={folder}"]) == 0
    assert list_run_stages(capsys)[:2] == ["synthesis", "place"]


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["tensor-stepp"], "'tensor-step'"),
        (["tensor-step lanes=3"], "lanes must be"),
        (["registration f=8"], "one result for each operand"),
        ([BLOCK, "--process=sky130"], "'asap7'"),
        ([BLOCK, "--until=place"], "'global'"),
        ([BLOCK, "--mhz=nan"], "mhz must lie between"),
        ([BLOCK], "openroad is not on the PATH: get it from https://"),
    ],
)
def test_a_bad_argument_or_a_missing_program_gets_one_line(
    arguments, error, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", "")
    assert main(["layout", *arguments]) == 2
    printed = capsys.readouterr()
    assert (printed.out, printed.err.count("\n"), error in printed.err) == ("", 1, True)
    assert not list(tmp_path.iterdir())


def test_a_busy_folder_or_a_missing_process_is_refused(folder, monkeypatch, capsys):
    with hold_lock(folder / "lock"):
        assert main(["layout", BLOCK, f"--folder={folder}"]) == 2
    assert "another layout is running" in capsys.readouterr().err
    monkeypatch.delenv("PDK_ROOT")
    assert main(["layout", BLOCK, f"--folder={folder}"]) == 2
    assert "set PDK_ROOT to a checkout" in capsys.readouterr().err
    assert (folder / "report.md").exists()


#: Delays the clock of one register, after the repair of hold times.
LATE_CLOCK = """
read_liberty {liberty}
read_db hold-typical.odb
set pin [lindex [get_pins queues_*/CLK] 0]
for {{set count 0}} {{$count < 12}} {{incr count}} {{
  insert_buffer -buffer_cell sg13g2_buf_1 -load_pins $pin -buffer_name late -net_name late
}}
detailed_placement
write_db hold-typical.odb
"""


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("openroad"), reason="openroad is not on PATH")
def test_openroad_lays_out_a_block_and_finds_a_late_clock(tmp_path, capsys):
    command = ["layout", BLOCK, "--mhz=200", "--until=global", f"--folder={tmp_path}"]
    assert main(command) == 0
    (tmp_path / "plant.tcl").write_text(
        LATE_CLOCK.format(liberty=PROCESSES["sg13g2"].find_liberty())
    )
    subprocess.run(["openroad", "-no_init", "-exit", "plant.tcl"], cwd=tmp_path, check=True)
    (tmp_path / "global.done").unlink()
    assert main(command) == 1
    assert "hold at the typical corner: the slack is -" in capsys.readouterr().err
