"""Stands in for IHP's run_drc.py and run_lvs.py, under either name. It checks nothing.

It leaves the files, the words and the status that those do. FAULT_RULES plants their findings.
"""

import os
import sys
from pathlib import Path

import klayout.db
import klayout.rdb

fault = os.environ.get("FAULT_RULES", "")
print(*sys.argv[1:])
assert Path("layout.gds").stat().st_size

if "lvs" in Path(__file__).name:
    assert "the cells' schematics" in Path("layout.cdl").read_text()
    Path("layout.lvsdb").touch()
    if fault != "lvs-crash":
        print("ERROR : Netlists don't match" if fault == "mismatch" else "Netlists match.")
    sys.exit(0)

database = klayout.rdb.ReportDatabase()
top, cell = database.create_cell("tmesh"), database.create_cell("sg13g2_inv_1")
spacing, area = database.create_category("M2.b"), database.create_category("M1.d")
spacing.description = "Min. Metal2 space\nor notch"
if fault == "violations":
    edges = klayout.db.DEdge(3, 4, 3, 6), klayout.db.DEdge(3.1, 6, 3.1, 4)
    database.create_item(top, spacing).add_value(klayout.db.DEdgePair(*edges))
    marker = database.create_item(cell, area)
    marker.add_value("a remark")
    marker.add_value(klayout.db.DPolygon(klayout.db.DBox(0, 0, 1, 2)))
database.save("layout_tmesh_main.lyrdb" if fault == "drc-crash" else "layout_tmesh_full.lyrdb")
sys.exit(fault in ("violations", "drc-crash"))
