"""Each parameter of each exported block has a limit, and a value past it gets one line."""

import inspect
from annotationlib import Format

import pytest

from tmesh.cli import main
from tmesh_hw.catalogue import block, blocks

#: Valid values for the parameters that have no default.
REQUIRED = {
    "complex-multiplier": {"width": 8},
    "cordic": {"f": 8},
    "normalise": {"f": 8, "width": 24, "states": 1, "interval": 8},
    "quotient": {"f": 8},
    "square-root": {"width": 8},
    "gossip": {"f": 8, "agents": 4, "links": 4},
    "registration": {"f": 8},
    "relax": {"lanes": 1, "bodies": 2, "links": 2, "rows": 2},
}

PARAMETERS = [
    (name, parameter)
    for name, make in blocks().items()
    for parameter in inspect.signature(make, annotation_format=Format.STRING).parameters
]


def spell_block(name, values):
    return " ".join([name, *(f"{key}={value}" for key, value in values.items())])


@pytest.mark.parametrize("name", REQUIRED)
def test_the_required_values_are_valid(name):
    block(spell_block(name, REQUIRED[name]))


@pytest.mark.parametrize(("name", "parameter"), PARAMETERS)
def test_a_value_past_its_limit_gets_one_line_with_its_name(name, parameter, tmp_path, capsys):
    for value in 1 << 20, 10**30, -1, 8.5, "NaN", "null", '"8"', "[8]":
        text = spell_block(name, REQUIRED.get(name, {}) | {parameter: value})
        assert main(["verilog", text, f"--folder={tmp_path}"]) == 2, text
        (line,) = capsys.readouterr().err.splitlines()
        assert f" {parameter} must be " in line
    assert not list(tmp_path.iterdir())
