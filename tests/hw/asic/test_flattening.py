"""The copy of a GDS that the LVS reads has flat vias and fillers, and loses no shape."""

import pytest

from tmesh.support.errors import ToolError
from tmesh_hw.asic.flow.rule_check import flatten_passive_cells

db = pytest.importorskip("klayout.db", reason="the extra layout is not installed")


def test_the_lvs_gets_the_same_geometry_without_instances_of_vias_and_fillers(tmp_path):
    drawn = db.Layout()
    metal, labels = (8, 0), (8, 25)
    top = drawn.create_cell("tmesh")
    top.shapes(drawn.layer(*labels)).insert(db.Text("aclk", 0, 0))
    for row, name in enumerate(["VIA_Via1_XY", "sg13g2_fill_2", "sg13g2_decap_4"]):
        cell = drawn.create_cell(name)
        cell.shapes(drawn.layer(*metal)).insert(db.Box(10, 20, 40, 90 + row))
        cell.shapes(drawn.layer(*labels)).insert(db.Text("VDD", 15, 25))
        top.insert(db.CellInstArray(cell, db.Trans(db.Trans.M0, 500, 1000 * row)))
        steps = db.Vector(100, 0), db.Vector(0, 200)
        top.insert(db.CellInstArray(cell, db.Trans(0, 1000 * row), *steps, 3, 2))
    drawn.write(str(tmp_path / "drawn.gds"))

    flat = db.Layout()
    flat.read(str(flatten_passive_cells(tmp_path / "drawn.gds", tmp_path / "flat.gds")))
    assert {cell.name for cell in flat.each_cell()} == {"tmesh", "sg13g2_decap_4"}
    before, after = (
        db.Region(layout.top_cell().begin_shapes_rec(layout.layer(*metal)))
        for layout in (drawn, flat)
    )
    assert after.count() == 3 * 7
    assert (before ^ after).is_empty()
    ports = flat.top_cell().each_shape(flat.layer(*labels))
    assert [port.text_string for port in ports] == ["aclk"]


def test_the_lvs_keeps_the_hierarchy_of_nested_vias(tmp_path):
    drawn = db.Layout()
    top, stack, via = map(drawn.create_cell, ["tmesh", "VIA_stack", "VIA_single"])
    via.shapes(drawn.layer(8, 0)).insert(db.Box(0, 0, 10, 10))
    for x, (parent, child) in enumerate([(top, stack), (stack, via), (top, via)]):
        parent.insert(db.CellInstArray(child, db.Trans(100 * x, 0)))
    drawn.write(str(tmp_path / "drawn.gds"))

    flat = db.Layout()
    flat.read(str(flatten_passive_cells(tmp_path / "drawn.gds", tmp_path / "flat.gds")))
    metal = db.Region(flat.top_cell().begin_shapes_rec(flat.layer(8, 0)))
    assert sorted(square.bbox().left for square in metal.each()) == [100, 200]


def test_the_lvs_refuses_a_renamed_or_damaged_gds(tmp_path):
    layout = db.Layout()
    layout.create_cell("renamed")
    gds = tmp_path / "layout.gds"
    layout.write(str(gds))
    with pytest.raises(ToolError, match="has no cell tmesh"):
        flatten_passive_cells(gds, tmp_path / "flat.gds")
    gds.write_bytes(gds.read_bytes()[:40])
    with pytest.raises(ToolError, match="is damaged"):
        flatten_passive_cells(gds, tmp_path / "flat.gds")
