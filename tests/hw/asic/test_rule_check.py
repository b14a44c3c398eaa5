"""`tmesh layout --rule-check`, with stand-ins for OpenROAD, KLayout and IHP's runners."""

import json
import os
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
from tmesh_hw.asic.flow.processes import SG13G2

pytestmark = [pytest.mark.usefixtures("pdk"), pytest.mark.slow]

OPTIONS = "layout", BLOCK, "--margins", "--rule-check"


def install_stand_ins(root, monkeypatch, klayout="0.30.3"):
    """Give `root` the programs, and a process whose runners are stand-ins. Return its folder."""
    process = root / "pdk" / SG13G2.folder
    process.mkdir(parents=True)
    for path in SG13G2.list_files():
        (process / path.name).symlink_to(path)
    (process / "sg13g2_stdcell.cdl").write_text("* the cells' schematics")
    for check in "drc", "lvs":
        decks = process / "klayout" / "tech" / check / "rule_decks"
        decks.mkdir(parents=True)
        (decks / "metal.drc").write_text("a rule")
        runner = decks.with_name(f"run_{check}.py")
        shutil.copy(Path(__file__).with_name("runner_stand_in.py"), runner)
    (root / "klayout").write_text(f"#!/bin/sh\necho KLayout {klayout}\n")
    (root / "klayout").chmod(0o755)
    monkeypatch.setenv("PDK_ROOT", str(root / "pdk"))
    put_stand_in_on_path(root, monkeypatch)
    return process


@pytest.fixture(scope="module")
def finished(pdk, tmp_path_factory):
    root = tmp_path_factory.mktemp("rules")
    with pytest.MonkeyPatch.context() as monkeypatch:
        install_stand_ins(root, monkeypatch)
        assert main([*OPTIONS, f"--folder={root / 'done'}"]) == 0
    return root / "done"


@pytest.fixture
def folder(finished, tmp_path):
    return shutil.copytree(finished, tmp_path / "again" / ODD_NAME)


def read_report(folder):
    return json.loads((folder / "report.json").read_text())


def test_a_block_that_passes_each_check_is_signed_off_without_density(finished):
    report = read_report(finished)
    assert report["is_signed_off"]
    assert list(report["omissions"]) == ["IHP's density rules"]
    text = (finished / "report.md").read_text()
    assert "**The block is signed off.**" in text
    assert "| they hold for a whole chip, after its metal fill | not run |" in text
    options = (finished / "drc.log").read_text().split()
    assert "--antenna" in options
    assert [option for option in options if "no_" in option] == ["--no_density"]
    calls = (finished / "calls.txt").read_text().splitlines()
    assert list_unknown_words(map(str.split, calls)) == []


def test_a_violation_fails_the_command_with_its_rule_and_place(
    folder, tmp_path, monkeypatch, capsys
):
    install_stand_ins(tmp_path, monkeypatch)
    monkeypatch.setenv("FAULT_RULES", "violations")
    (folder / "drc.done").unlink()
    assert main([*OPTIONS, f"--folder={folder}"]) == 1
    (line,) = capsys.readouterr().err.splitlines()
    assert "2 violations in KLayout 0.30.3, such as M1.d at (0.50, 1.00) µm within sg13g2_" in line
    row = "| M2.b | Min. Metal2 space or notch | 1 | (3.05, 5.00) µm |"
    assert row in (folder / "report.md").read_text()
    report = read_report(folder)
    assert [violation["rule"] for violation in report["violations"]] == ["M1.d", "M2.b"]
    assert not report["is_signed_off"]


@pytest.mark.parametrize(
    ("fault", "stage", "status", "error"),
    [
        ("mismatch", "lvs", 1, "IHP's LVS: the GDS does not match the netlist"),
        ("drc-crash", "drc", 2, "IHP's DRC did not finish; see "),
        ("lvs-crash", "lvs", 2, "IHP's LVS did not finish; see "),
    ],
)
def test_a_mismatch_or_a_crash_is_no_pass(
    fault, stage, status, error, folder, tmp_path, monkeypatch, capsys
):
    install_stand_ins(tmp_path, monkeypatch)
    monkeypatch.setenv("FAULT_RULES", fault)
    (folder / f"{stage}.done").unlink()
    assert main([*OPTIONS, f"--folder={folder}"]) == status
    (line,) = capsys.readouterr().err.splitlines()
    assert error in line


def test_an_older_klayout_runs_the_drc_alone_and_signs_nothing_off(folder, tmp_path, monkeypatch):
    install_stand_ins(tmp_path, monkeypatch, klayout="0.30.0")
    assert main([*OPTIONS, f"--folder={folder}"]) == 0
    report = read_report(folder)
    assert list(report["omissions"]) == ["IHP's density rules", "IHP's antenna rules", "IHP's LVS"]
    assert not report["is_signed_off"]
    assert "--antenna" not in (folder / "drc.log").read_text()


def test_only_a_changed_gds_or_deck_repeats_a_check(folder, tmp_path, monkeypatch, capsys):
    process = install_stand_ins(tmp_path, monkeypatch)
    command = [*OPTIONS, f"--folder={folder}"]
    assert main(command) == 0
    capsys.readouterr()

    (folder / "simulation.done").unlink()
    assert main(command) == 0
    assert list_run_stages(capsys)[-1] == "artwork"

    (process / "klayout/tech/drc/rule_decks/metal.drc").write_text("a stricter rule")
    assert main(command) == 0
    assert list_run_stages(capsys) == ["drc"]

    with (folder / "layout.gds").open("ab") as file:
        file.write(bytes(2))
    assert main(command) == 0
    assert list_run_stages(capsys) == ["drc", "schematic", "lvs"]


@pytest.mark.parametrize(
    ("klayout", "missing", "error"),
    [
        ("0.28.5", "", "KLayout 0.28.5 is too old for IHP's rule check: get 0.30.3 or later"),
        ("0.30.3", "klayout", "klayout is not on the PATH"),
        ("0.30.3", "run_drc.py", "needs klayout/tech/drc/run_drc.py"),
        ("0.30.3", "sg13g2_stdcell.cdl", "needs sg13g2_stdcell.cdl"),
    ],
)
def test_a_check_that_cannot_run_is_refused_before_any_routing(
    klayout, missing, error, tmp_path, monkeypatch, capsys
):
    install_stand_ins(tmp_path, monkeypatch, klayout)
    (tmp_path / "tclsh").symlink_to(shutil.which("tclsh"))
    monkeypatch.setenv("PATH", os.fspath(tmp_path))
    if missing:
        next(path for path in tmp_path.rglob(missing) if path.is_file()).unlink()
    assert main([*OPTIONS, f"--folder={tmp_path / 'layout'}"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert error in line
    assert not (tmp_path / "layout").exists()
