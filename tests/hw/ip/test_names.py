"""A user's name and description leave every exported file valid."""

import ast

import pytest
import yaml

from tmesh_hw.ip.design import Design, write


@pytest.mark.parametrize(
    ("name", "in_vhdl", "in_python"),
    [
        ("my_core", "my_core", "MyCore"),
        ("Signal", "\\Signal\\", "Signal"),
        ("_1", "\\_1\\", "Core1"),
        ("true", "true", "CoreTrue"),
        ("path", "path", "CorePath"),
    ],
)
def test_each_language_gets_a_name_that_it_allows(tmp_path, name, in_vhdl, in_python):
    made_of = 'cordic\nf=16 """ \\ */ end'
    paths = write(Design(name, made_of, "", (), 1e8), str(tmp_path))
    files = {path.suffix: path.read_text(encoding="utf-8") for path in paths}
    core = yaml.safe_load(files[".core"])
    assert (core["description"], core["targets"]["default"]["toplevel"]) == (
        "cordic f=16 end",
        name,
    )
    assert ast.parse(files[".py"]).body[-1].name == in_python
    assert f"  component {in_vhdl} is\n" in files[".vhd"]
    assert files[".v"].startswith(f"// Module {name}: cordic f=16 end\n")
