"""Stands in for the program KLayout with one of IHP's decks. It checks nothing.

It leaves the files, the words and the status that those do. FAULT_RULES plants their findings.
"""

import os
import sys
from pathlib import Path

import klayout.db
import klayout.rdb

fault = os.environ.get("FAULT_RULES", "")
deck = Path(sys.argv[3]).name
variables = dict(word.split("=", 1) for word in sys.argv[5::2])
assert Path(variables["input"]).stat().st_size

if deck == "sg13g2.lvs":
    assert "the cells' schematics" in Path(variables["schematic"]).read_text()
    Path(variables["report"]).touch()
    if fault != "lvs-crash":
        print("ERROR : Netlists don't match" if fault == "mismatch" else "Netlists match.")
    sys.exit(0)

database = klayout.rdb.ReportDatabase()
if fault == "violations" and deck == "ihp-sg13g2.drc":
    spacing = database.create_category("M2.b")
    spacing.description = "Min. Metal2 space\nor notch"
    edges = klayout.db.DEdge(3, 4, 3, 6), klayout.db.DEdge(3.1, 6, 3.1, 4)
    marker = database.create_item(database.create_cell("tmesh"), spacing)
    marker.add_value(klayout.db.DEdgePair(*edges))
if fault == "violations" and deck == "antenna.drc":
    cell = database.create_cell("sg13g2_inv_1")
    marker = database.create_item(cell, database.create_category("Ant.b"))
    marker.add_value("a remark")
    marker.add_value(klayout.db.DPolygon(klayout.db.DBox(0, 0, 1, 2)))
# KLayout saves the findings so far if a deck raises an error.
database.save(variables["report"])
sys.exit(fault == "drc-crash")
