"""The whole flow on designs with memory macros."""

import json
import re
import shutil
from pathlib import Path
from unittest import mock

import numpy as np
import pytest

from tmesh.cli import main
from tmesh_hw.asic.netlist import Netlist, gates, read
from tmesh_hw.blocks import BlockQueue
from tmesh_hw.vendor.sg13g2 import CORNERS, SRAM, liberty
from tmesh_lab.asic.fan_out import buffered, delay_pins
from tmesh_lab.asic.placement import MACRO, lengths, measure_cells, place
from tmesh_lab.asic.report import layouts
from tmesh_lab.asic.timing import analyse, repair_hold

pytestmark = pytest.mark.usefixtures("placer")
needs_timer = pytest.mark.skipif(not shutil.which("sta"), reason="OpenSTA is missing")


def build_queue(name: str = "") -> BlockQueue:
    """Return a block with one macro, and a few hundred cells."""
    return BlockQueue(4, depth=1024)


@pytest.fixture(scope="module")
def queue(placer: None) -> Netlist:
    return read(gates(build_queue()))


@needs_timer
def test_a_block_with_a_macro_is_measured(tmp_path: Path) -> None:
    figures, picture = tmp_path / "asic.json", tmp_path / "die.png"
    with mock.patch("tmesh_lab.asic.report._find_design", build_queue):
        assert main(["measure", "asic", "queue", f"--json={figures}", f"--picture={picture}"]) == 0
    (row,) = json.loads(figures.read_text())
    # In the macro's Liberty file: 0.264 mm², 59 pJ for a write, 48 pJ and over 4 ns for a read.
    assert 0.264 < row["mm2"] < 0.3
    assert 107 < row["picojoule"] < 120
    assert 100 < row["slow"] < row["typical"] < 250
    assert row["proven"] is None
    assert picture.stat().st_size > 5000


@needs_timer
def test_a_late_clock_breaks_a_hold_time_that_buffers_repair(queue: Netlist) -> None:
    tree, places = buffered(queue, place(queue))
    late = next(f"{name}:A_CLK" for name, cell in tree.cells.items() if cell.kind == SRAM)
    tree, places = delay_pins(tree, places, {late: -0.5})
    assert analyse(tree, lengths(tree, places)).early
    tree, places, _ = repair_hold(tree, places)
    for corner in CORNERS:
        assert not analyse(tree, lengths(tree, places), corner).early


def test_no_cell_lies_on_a_macro(queue: Netlist) -> None:
    places, sizes = place(queue), measure_cells(queue)
    macro = sizes[:, 1].argmax()
    assert (np.abs(places - places[macro]) < (sizes + MACRO) / 2).all(axis=1).sum() == 1


def test_a_layout_places_each_macro_of_its_netlist_on_the_die(tmp_path: Path) -> None:
    with mock.patch("tmesh_lab.asic.report._find_design", build_queue):
        (job,) = layouts(["queue"], tmp_path)
    settings = json.loads((job / "config.json").read_text())
    ((name, instance),) = settings["MACROS"][SRAM]["instances"].items()
    text = (job / "tmesh_queue.v").read_text()
    assert text.startswith("module tmesh_queue (")
    assert text.count(SRAM) == text.count(f"{SRAM} {name} (") == 1
    assert min(instance["location"]) > 0
    assert (np.add(instance["location"], MACRO) < settings["DIE_AREA"][2:]).all()
    script = (job / settings["PDN_CFG"].removeprefix("dir::")).read_text()
    vias = dict(re.findall(r"add_pdn_connect -grid macro -layers \{(\w+) (\w+)\}", script))
    lef = (liberty(name=SRAM).parents[1] / "lef" / f"{SRAM}.lef").read_text()
    (layer,) = set(re.findall(r"USE (?:POWER|GROUND) ;.*?LAYER (\w+)", lef, re.DOTALL))
    assert f"add_pdn_stripe -grid macro -layer {vias[layer]} " in script
    assert vias[vias[layer]] == "TopMetal1"


@pytest.fixture(scope="module")
def engine(placer: None, tmp_path_factory: pytest.TempPathFactory) -> dict:
    figures = tmp_path_factory.mktemp("engine") / "asic.json"
    assert main(["measure", "asic", "ulx3s-25f-tensor", f"--json={figures}"]) == 0
    return json.loads(figures.read_text())[0]


@pytest.mark.long
@needs_timer
def test_the_tensor_engine_meets_its_bars_for_clock_steps_and_idling(engine: dict) -> None:
    assert engine["typical"] >= 150
    assert max(engine[work]["nanojoule"] for work in ("step", "unitary_step")) <= 15
    assert engine["idle_milliwatt"] <= engine["spectrum"]["milliwatt"] / 5
    assert engine["step"]["cycles"] == pytest.approx(16, rel=0.05)


@pytest.mark.long
@needs_timer
def test_the_tensor_engine_meets_its_bar_for_a_spectrum(engine: dict) -> None:
    assert engine["spectrum"]["nanojoule"] <= 25


@needs_timer
@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["ulx3s-25f-tenser"], "'ulx3s-25f-tensor'"),
        (["ulx3s-25f-tensor", "--picture=die.xyz"], "a picture ends in"),
        (["ulx3s-25f-tensor", "--layout=file/jobs"], "file/jobs"),
        (["ulx3s-25f-tensor", "--layout=jobs", "--picture=die.png"], "cannot draw"),
    ],
)
def test_a_bad_argument_is_refused_before_the_long_work(
    arguments, error, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    Path("file").touch()
    assert main(["measure", "asic", *arguments]) == 2
    printed = capsys.readouterr()
    assert (printed.out, error in printed.err) == ("", True)
