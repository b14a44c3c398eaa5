"""The gateware for trails and maps stands without the units of `tmesh_hw.legacy`."""

import subprocess
import sys

import pytest

PROGRAM = """
import sys
from tmesh.core.config import CONFIGS
from tmesh_hw.engine import component

component(CONFIGS[sys.argv[1]]).elaborate(None)
print(*{name.split(".")[2] for name in sys.modules if name.startswith("tmesh_hw.legacy.")})
"""


@pytest.mark.parametrize(
    ("config", "units"), [("ulx3s-25f-trail", []), ("ecpix5-map", []), ("ecpix5", ["sweeps"])]
)
def test_an_engine_imports_only_the_legacy_units_that_it_has(config: str, units: list[str]) -> None:
    command = [sys.executable, "-W", "ignore", "-c", PROGRAM, config]
    assert subprocess.check_output(command, text=True).split() == units
