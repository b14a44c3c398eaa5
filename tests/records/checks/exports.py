"""Compares exported Verilog and its header with a record's interface."""

import re
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.records.checks.commands import run_tmesh


def export_module(name, released):
    run_tmesh(f"verilog {shlex.join(released['words'])} --name {name} --folder {name}")
    return Path(name, f"{name}.v")


def run_tool(command):
    return subprocess.check_output(command.split(), text=True)


def check_interface_and_bench(name, released):
    module = export_module(name, released)
    check_module(module, released)
    header = module.with_suffix(".h").read_text("utf-8")
    for struct, fields in released["structs"].items():
        body = re.search(rf"{{([^{{]*)}} {struct};", header)[1]
        assert re.findall(r"(\w+ \w+(?:\[\d+\])+);", body) == fields
    if (bench := Path(f"benches/{name}.tb.v")).exists():
        if not shutil.which("iverilog"):
            pytest.skip("iverilog is not on PATH")
        run_tool(f"iverilog -o bench {bench} {module}")
        assert "PASS" in run_tool("vvp bench")


def check_export(engine: str, released: Any) -> None:
    run_tmesh(f"verilog --config {engine} --folder ip")
    check_module(Path(f"ip/tmesh_{engine.replace('-', '_')}.v"), released)


def check_module(module: Path, released: Any) -> None:
    assert released["files"].keys() <= {path.name for path in module.parent.iterdir()}
    verilog, header = (module.with_suffix(end).read_text(encoding="utf-8") for end in (".v", ".h"))
    declared = re.findall(r"^  (input|output) (?:\[(\d+):0\] )?(\w+);", verilog, re.MULTILINE)
    ports = {name: [direction, int(top or 0) + 1] for direction, top, name in declared}
    assert ports == released["ports"]
    assert released["definitions"].items() <= set(re.findall(r"#define (\w+) (\w+)", header))
