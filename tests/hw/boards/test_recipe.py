"""`build_engine` puts the small engine on a user's own board."""

import json
import re
import runpy
import sys
from pathlib import Path

import pytest

from tests.hw.boards.test_boards import STUB, ULX3S, no_engines  # noqa: F401
from tmesh.support.errors import InvalidInput, NotSupported
from tmesh_hw.boards import build, build_engine

pytest.importorskip("amaranth_boards", reason="make fpga")

from amaranth_boards.arty_a7 import ArtyA7_35Platform
from amaranth_boards.colorlight_5a75b_r7_0 import Colorlight_5A75B_R70Platform
from amaranth_boards.de0 import DE0Platform
from amaranth_boards.icebreaker import ICEBreakerPlatform
from amaranth_boards.orangecrab_r0_2 import OrangeCrabR0_2_25FPlatform
from amaranth_boards.tang_nano import TangNanoPlatform
from amaranth_boards.ulx3s import ULX3S_85F_Platform

EXAMPLE = Path(__file__).parents[3] / "examples/core/build_for_an_orangecrab.py"


@pytest.fixture
def placed(tmp_path, monkeypatch):
    """Stubs the three tools, and lists the floorplan of each build."""
    stub, floorplans = tmp_path / "stub", []
    stub.write_text(STUB.format(tmp_path), encoding="utf-8")
    stub.chmod(0o755)
    (tmp_path / "version").write_text("1", encoding="utf-8")
    for variable in ("YOSYS", "NEXTPNR_ECP5", "ECPPACK"):
        monkeypatch.setenv(variable, str(stub))
    monkeypatch.setattr(build.strips, "place_on_strips", lambda _, *plan: floorplans.append(plan))
    return floorplans


@pytest.mark.usefixtures("no_engines")
def test_the_orangecrab_builds_like_a_ulx3s_and_without_dfu_suffix(
    placed, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", [EXAMPLE.name])
    runpy.run_path(str(EXAMPLE))
    assert "not run dfu-suffix -v 1209 -p 5af0 -a top.bit" in capsys.readouterr().out
    assert placed == [(ULX3S.strips(), "25F")]
    (constraints,) = tmp_path.glob("build/boards/*/*/top.lpf")
    text = constraints.read_text(encoding="utf-8")
    # The oscillator, the line and the RGB LED, as in the board's schematic.
    assert set(re.findall(r'SITE "(\w+)"', text)) == {"A9", "N17", "M18", "K4", "M3", "J3"}
    assert re.search(r'FREQUENCY NET "\w+" 96000000', text)
    script = constraints.with_name("top.ys").read_text(encoding="utf-8")
    assert script == build.plan(ULX3S)[0].files["top.ys"]


@pytest.mark.usefixtures("no_engines")
def test_a_larger_ecp5_gets_no_floorplan_of_a_25f(placed, tmp_path):
    made = build_engine(ULX3S_85F_Platform(), clock_hz=75e6, seed=5, folder=tmp_path)
    _, route, _ = json.loads((made.folder / "build_top.json").read_text("utf-8"))["commands"]
    assert {"--85k", "5"} <= set(route)
    assert made.file.exists()
    assert not placed


@pytest.mark.usefixtures("no_engines")
def test_a_board_whose_led_shares_a_pin_with_its_line_needs_no_led(tmp_path):
    platform = Colorlight_5A75B_R70Platform()
    made = build_engine(platform, clock_hz=75e6, folder=tmp_path, sources_only=True)
    assert "led" not in (made.folder / "top.lpf").read_text(encoding="utf-8")


@pytest.mark.usefixtures("no_engines")
def test_a_vendor_without_tools_gets_sources_and_constraints(tmp_path):
    made = build_engine(ArtyA7_35Platform(), clock_hz=100e6, folder=tmp_path)
    constraints = (made.folder / "top.xdc").read_text(encoding="utf-8")
    assert set(re.findall(r"LOC (\w+)", constraints)) == {"E3", "A9", "D10"}
    assert re.findall(r"create_clock .*-period ([\d.]+)", constraints) == ["10.0"]
    assert "module top(" in (made.folder / "top.v").read_text(encoding="utf-8")
    assert not re.search(r"\(\* *(top|generator)\b", (made.folder / "top.v").read_text("utf-8"))
    assert "build_top.sh" in str(made)
    with pytest.raises(NotSupported, match=r"must be the oscillator's 1e\+08 Hz, not 9.6e\+07 Hz"):
        build_engine(ArtyA7_35Platform(), clock_hz=96e6, folder=tmp_path)


@pytest.mark.usefixtures("no_engines")
@pytest.mark.parametrize(
    ("platform", "options", "message"),
    [
        (ULX3S_85F_Platform, {}, "must be an instance of Amaranth's Platform"),
        (OrangeCrabR0_2_25FPlatform(), {}, "OrangeCrabR0_2_25F has no uart 0; add a UARTResource"),
        (ICEBreakerPlatform(), {}, "the iCE40UP5K is too small"),
        (TangNanoPlatform(), {}, "the GW1N-LV1QN48C6/I5 is too small"),
        (DE0Platform(), {}, "the EP3C16 is too small"),
        (ULX3S_85F_Platform(), {"uart": 1}, "has no uart 1"),
        (ArtyA7_35Platform(), {"sources_only": "no"}, "^sources_only must be"),
        (ULX3S_85F_Platform(), {"clock_hz": 25e6}, "within 2% of an integer .*, not 8.33; "),
        (ULX3S_85F_Platform(), {"clock_hz": 75}, "of at least 8, not 0.00; choose a lower baud"),
        (ULX3S_85F_Platform(), {"clock_hz": float("nan")}, "^clock_hz holds nan"),
        (ULX3S_85F_Platform(), {"clock_hz": 93e6}, r"cannot make 9.3e\+07 Hz from 2.5e\+07 Hz"),
    ],
)
def test_a_board_that_cannot_work_is_refused(platform, options, message, tmp_path):
    with pytest.raises(InvalidInput, match=message):
        build_engine(platform, folder=tmp_path, **{"clock_hz": 75e6} | options)
