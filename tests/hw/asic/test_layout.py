"""`tmesh layout`. A stand-in runs its scripts in Tcl; test_real_layout.py has OpenROAD."""

import dataclasses
import json
import re
import shutil
from pathlib import Path

import pytest

from tests.hw.asic.stand_ins import (
    BLOCK,
    ODD_NAME,
    list_run_stages,
    list_unknown_words,
    put_stand_in_on_path,
)
from tmesh.cli import main
from tmesh.support.locks import hold_lock
from tmesh_hw.asic.flow.processes import PROCESSES

pytestmark = [pytest.mark.usefixtures("pdk"), pytest.mark.slow]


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
    return shutil.copytree(finished, tmp_path / "again" / ODD_NAME)


def read_calls(folder):
    return [line.split() for line in (folder / "calls.txt").read_text().splitlines()]


def test_a_layout_has_its_files_and_a_report_of_what_the_tools_said(finished):
    import klayout.db

    report = json.loads((finished / "report.json").read_text())
    # The stand-in keeps the cells of the synthesis, whose areas come from the Liberty file.
    synthesised = json.loads((finished / "synthesis.json").read_text())
    assert (report["cells"], report["die_um2"]) == (synthesised["cells"], 200)
    assert report["cell_um2"] == pytest.approx(synthesised["cell_um2"], rel=0.01)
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


def test_only_a_routed_layout_has_the_views_of_a_macro(folder):
    views = {"layout.gds", "layout.lef", "layout-powered.v"}
    views.update(f"layout-{corner}.lib" for corner in ("typical", "slow", "fast"))
    assert views <= {path.name for path in folder.iterdir()}
    assert main(["layout", BLOCK, f"--folder={folder}", "--until=global"]) == 0
    assert not views & {path.name for path in folder.iterdir()}


def test_the_default_puts_the_margins_into_each_constrained_stage(folder):
    (folder / "calls.txt").unlink()
    assert main(["layout", BLOCK, f"--folder={folder}", "--no-margins"]) == 0
    plain = (folder / "calls.txt").read_text()
    assert "uncertainty" not in plain
    assert "derate" not in plain
    assert "set_input_delay -clock outside 0.33333 " in plain

    (folder / "calls.txt").unlink()
    assert main(["layout", BLOCK, f"--folder={folder}", "--mhz=250"]) == 0
    stages = (folder / "calls.txt").read_text().split("read_liberty")
    constrained = [
        stage for stage in stages if "create_clock" in stage and "timing_model" not in stage
    ]
    assert len(constrained) > 10
    for stage in constrained:
        assert "set_clock_uncertainty 0.25 " in stage
        assert "set_timing_derate -early 0.95\nset_timing_derate -late 1.05\n" in stage
        assert "set_input_delay -clock outside 0.8 " in stage
        assert "set_output_delay -clock outside 0.8 " in stage
    assert ["derate" in stage for stage in stages if "timing_model" in stage] == [False] * 3
    assert list_unknown_words(read_calls(folder)) == []
    report = json.loads((folder / "report.json").read_text())
    assert not report["is_signed_off"]
    assert report["omissions"]["IHP's DRC"] == "it needs --rule-check"


def test_a_layout_keeps_a_users_own_report(tmp_path, monkeypatch, capsys):
    put_stand_in_on_path(tmp_path, monkeypatch)
    (tmp_path / "report.md").write_text("Mine.")
    assert main(["layout", BLOCK, f"--folder={tmp_path}"]) == 2
    assert "it is not of a layout" in capsys.readouterr().err
    assert (tmp_path / "report.md").read_text() == "Mine."


def test_a_slow_edge_fails_no_layout_without_margins(folder, monkeypatch):
    monkeypatch.setenv("FAULT_SLEW", "slow")
    assert main(["layout", BLOCK, f"--folder={folder}", "--no-margins"]) == 0
    assert "| max-slew violations at the worst corner | 2 |" in (folder / "report.md").read_text()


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
    assert list_unknown_words(read_calls(folder)) == []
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
    assert repairs == (["repeaters"] if is_large else ["setup"])
    assert ("-timing_driven" in calls) == is_large
    assert list_unknown_words(read_calls(folder)) == []
    assert f"initialize_floorplan -utilization {utilisation} " in calls
    assert f"set_routing_layers -signal M2-M{top_layer} " in calls
    described = set(re.findall(r"set_layer_rc -layer (\w+)", calls))
    assert described == {f"M{layer}" for layer in range(1, top_layer + 1)}


def test_no_repair_sees_a_clock_tree_without_its_wires(finished):
    """OpenROAD estimates no wires for a clock that is still ideal."""
    stages = (finished / "calls.txt").read_text().split("read_liberty")
    first = ["clock_tree_synthesis" in stage for stage in stages].index(True)
    repairs = [stage for stage in stages[first:] if "repair_timing" in stage]
    assert len(repairs) == 7
    for stage in repairs:
        assert stage.index("set_propagated_clock") < stage.index("estimate_parasitics")


@pytest.mark.parametrize(
    ("fault", "value", "stage", "options", "finding"),
    [
        ("HOLD", "fast", "timing-fast", [], "hold at the fast corner: the slack is -20.0 ps"),
        ("SETUP", "-1", "timing-typical", ["--mhz=300"], "230.8 MHz, where 300 are asked for"),
        ("SLEW", "slow", "timing-slow", [], "slew at the slow corner: 2 pins exceed"),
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


def test_the_router_keeps_room_in_the_antenna_limit_for_the_metal_of_a_pin(folder):
    limits = re.findall(r"ANTENNACUMAREARATIO (\d+)", (folder / "layers.lef").read_text())
    assert limits == ["30", *["196"] * 7]  # the poly layer, and the seven metals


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
        ([BLOCK, "--process=asap7", "--margins"], "ASAP7 has no foundry"),
        ([BLOCK, "--process=asap7", "--rule-check"], "ASAP7 has no foundry"),
        ([BLOCK, "--until=global", "--rule-check"], "needs a routed layout"),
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
