"""Verilog in fewer words is the same circuit: proven by Yosys, and the proof can fail."""

import re
from pathlib import Path
from typing import Any

import pytest
from amaranth import Module
from amaranth.back import rtlil
from amaranth.lib.memory import Memory

from tmesh_hw import yosys
from tmesh_hw.blocks import Quotient, SquareRoot
from tmesh_hw.export import to_rtlil
from tmesh_hw.export.simplify_verilog import simplify_verilog

WRITE = ("proc -nomux", "memory_collect", "write_verilog -norename -noattr {out}")

COMPONENTS = {
    "square root": SquareRoot(width=4),
    "quotient": Quotient(f=8),
}


def equal(folder: Path, before: str, after: str) -> bool:
    """Whether every register of both has the same next value, and every output the same value."""
    for name, text in (("before", before), ("after", after)):
        folder.joinpath(f"{name}.v").write_text(text)
    prove = []
    for name in ("before", "after"):
        prove += [f"read_verilog {folder}/{name}.v", "prep -flatten -top tmesh", "memory_map"]
        prove += [f"rename tmesh {name}", f"design -stash {name}"]
    prove += [f"design -copy-from {name} -as {name} {name}" for name in ("before", "after")]
    prove += ["equiv_make before after both", "hierarchy -top both", "equiv_simple -undef"]
    text = yosys.run("", *prove, "tee -o {out} equiv_status")
    return "Equivalence successfully proven!" in text


@pytest.mark.slow_cases(name=["quotient"])
@pytest.mark.parametrize("name", COMPONENTS)
def test_it_is_the_same_circuit(name: str, tmp_path: Path) -> None:
    component: Any = COMPONENTS[name]
    before = yosys.run(to_rtlil(component), *WRITE)
    after = simplify_verilog(before)
    assert equal(tmp_path, before, after)
    assert after.count("always") < before.count("always")
    assert not re.search(r"(\S+\[\d+\]), \1", after)
    # The proof would notice one assignment that is another.
    changed = re.sub(r"( <= )(.*);", r"\1~\2;", after, count=1)
    assert not equal(tmp_path, before, changed)


@pytest.mark.parametrize(("init", "lines"), [([], 0), ([0, 0, 7], 100)])
def test_a_loop_clears_only_a_memory_of_zeros(init: list[int], lines: int) -> None:
    m = Module()
    m.submodules.memory = memory = Memory(shape=8, depth=100, init=init)
    port = memory.read_port()
    text = rtlil.convert(m, ports=[port.addr, port.data])
    after = simplify_verilog(yosys.run(text, *WRITE))
    assert len(re.findall(r"\[\d+\] = 8'h", after)) == lines
    assert ("<= 99;" in after) == (lines == 0)
