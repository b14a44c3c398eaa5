"""`tmesh layout` with the real OpenROAD, KLayout and decks of IHP. CI has none of them."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.hw.asic.stand_ins import BLOCK
from tmesh.cli import main
from tmesh_hw.asic.flow.processes import SG13G2

pytestmark = [
    pytest.mark.long,
    pytest.mark.usefixtures("pdk"),
    pytest.mark.skipif(not shutil.which("openroad"), reason="openroad is not on PATH"),
]

HERE = Path(__file__).parent
COMMAND = "layout", BLOCK


@pytest.fixture(scope="module")
def routed(pdk, tmp_path_factory):
    folder = tmp_path_factory.mktemp("routed")
    assert main([*COMMAND, f"--folder={folder}"]) == 0
    return folder


def run_openroad(script, folder):
    command = ["openroad", "-no_init", "-exit", script]
    return subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE, text=True).stdout


#: Times the output in the layout itself, under the load that it has in the parent.
FLAT_PATH = """
read_liberty {liberty}
read_db extract.odb
create_clock -name aclk -period 5 [get_ports aclk]
set_propagated_clock aclk
read_spef extracted.spef
set_load {load} m_axis_tvalid
set_output_delay -clock aclk 0 m_axis_tvalid
report_checks -to m_axis_tvalid -digits 3 > flat.txt
"""


def test_a_parent_places_powers_routes_and_times_the_macro(routed):
    assert run_openroad(HERE / "parent.tcl", routed).count("are connected") == 2
    assert (routed / "parent-violations.txt").read_text() == ""
    assert "library setup time" in (routed / "parent-in.txt").read_text()

    path = (routed / "parent-out.txt").read_text()
    load, delay = re.search(r"(\S+) +(\S+) +\S+ . block/m_axis_tvalid", path).groups()
    (routed / "flat.tcl").write_text(FLAT_PATH.format(liberty=SG13G2.find_liberty(), load=load))
    run_openroad("flat.tcl", routed)
    flat = re.search(r"(\S+) +data arrival time", (routed / "flat.txt").read_text())[1]
    assert float(delay) == pytest.approx(float(flat), rel=0.05)


@pytest.mark.skipif(not shutil.which("klayout"), reason="klayout is not on PATH")
def test_the_foundrys_checks_find_only_the_planted_faults(routed, tmp_path, capsys):
    import klayout.db

    folder = shutil.copytree(routed, tmp_path / "planted")
    assert main([*COMMAND, "--rule-check", f"--folder={folder}"]) == 0

    layout = klayout.db.Layout()
    layout.read(str(folder / "layout.gds"))
    # Two squares of Metal2 in the free corner, 0.1 µm apart where 0.21 are required
    for left in 2.0, 3.1:
        square = klayout.db.DBox(left, 2, left + 1, 3)
        layout.top_cell().shapes(layout.layer(10, 0)).insert(square)
    # The first via of Via2 loses its cut, which opens a net. It keeps its pads, since the rest of
    # its wire could be too small for the rule of least area.
    instances = layout.top_cell().each_inst()
    via = next(each for each in instances if each.cell.name.startswith("VIA_Via2"))
    via.cell = via.cell.dup()
    via.cell.clear(layout.layer(29, 0))
    layout.write(str(folder / "layout.gds"))

    assert main([*COMMAND, "--rule-check", f"--folder={folder}"]) == 1
    assert "such as M2.b at (3.05, 2.50) µm" in capsys.readouterr().err
    report = json.loads((folder / "report.json").read_text())
    assert [violation["rule"] for violation in report["violations"]] == ["M2.b"]
    has_run_lvs = "IHP's LVS" not in report["omissions"]
    assert ("does not match the netlist" in (folder / "report.md").read_text()) == has_run_lvs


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


def test_openroad_lays_out_a_block_and_finds_a_late_clock(tmp_path, capsys):
    command = ["layout", BLOCK, "--mhz=200", "--until=global", f"--folder={tmp_path}"]
    assert main(command) == 0
    (tmp_path / "plant.tcl").write_text(LATE_CLOCK.format(liberty=SG13G2.find_liberty()))
    run_openroad("plant.tcl", tmp_path)
    (tmp_path / "global.done").unlink()
    assert main(command) == 1
    assert "hold at the typical corner: the slack is -" in capsys.readouterr().err
