"""`run_bench` runs a user's own cocotb tests on their own Amaranth design."""

import contextlib
import os
import sys
from collections.abc import Iterator
from pathlib import Path

from amaranth import Signal, Value
from amaranth.lib import wiring

from tmesh.support.errors import InvalidInput
from tmesh_hw.export import TOP, convert
from tmesh_hw.export.portable_verilog import portable_verilog
from tmesh_hw.vendor import Portable
from tmesh_sim.benches.simulator import built, quick, tested


def run_bench(
    design: wiring.Component,
    tests: str | os.PathLike[str],
    folder: str | os.PathLike[str] = "build/bench",
) -> None:
    """Simulate `design` on Verilator, under the cocotb tests in the Python file `tests`.

    The tests see the ports ``clk`` and ``rst``, and one for each member of the design's signature:
    ``i.valid`` becomes ``i__valid``. `folder` gets the Verilog and the logs, and a waveform if the
    environment has ``WAVES=1``. Raises ``AssertionError`` if a test fails, or the file has none.
    """
    if not isinstance(design, wiring.Component):
        raise InvalidInput(f"design must be an instance of wiring.Component, not {design!r}")
    source, folder = Path(tests).resolve(), Path(folder).resolve()
    if source.suffix != ".py" or not source.is_file():
        raise InvalidInput(f"tests: there is no Python file {source}")
    ports = {
        "__".join(map(str, path)): (signal, None)
        for path, _, value in design.signature.flatten(design)
        if isinstance(signal := Value.cast(value), Signal)  # `ready` may be a constant
    }
    text = portable_verilog(convert(design, Portable(), ports=ports), TOP, TOP)
    folder.mkdir(parents=True, exist_ok=True)
    with _import_from(source.parent):
        tested(built(text, folder, ["clk", "rst", *ports], quick()), source.stem, folder, {})


@contextlib.contextmanager
def _import_from(folder: Path) -> Iterator[None]:
    """Put `folder` on ``sys.path``, which cocotb hands to the simulator."""
    sys.path.insert(0, str(folder))
    try:
        yield
    finally:
        sys.path.remove(str(folder))
