"""Formal proofs that the gateware's assertions hold for all inputs and any number of clock cycles.

The model checker ABC finds them by property-directed reachability (Eén, Mishchenko and Brayton,
2011).
"""

import subprocess
import tempfile
from pathlib import Path
from typing import Any

from amaranth.back import rtlil
from amaranth.hdl import Elaboratable

from tmesh.support.errors import SimulationError, ToolError
from tmesh_hw import yosys

#: Messages of ABC, each with its verdict. The second one comes if `scorr` has left nothing of the
#: circuit. None means that the time ran out.
_VERDICTS = {
    "Property proved.": True,
    "All outputs solved or timed out in frame 1.": True,
    "was asserted in frame": False,
    "Reached timeout": None,
    "No output asserted in": None,
}

#: Engines of ABC, each with its share of the seconds. The first proves most properties. The second,
#: bounded model checking, finds counterexamples of a hundred cycles in seconds, not minutes.
_ENGINES = (("pdr", 0.1), ("bmc3", 0.3), ("pdr", 1.0))


def proven(top: Elaboratable, platform: Any = None) -> bool:
    """Tell whether all assertions in `top` always hold, for every value of its `AnySeq` inputs.

    Raises `SimulationError` if five minutes give neither a proof nor a counterexample.
    """
    text = rtlil.convert(top, platform=platform, ports=[], emit_src=False)
    verdict = holds(text, 300)
    if verdict is None:
        raise SimulationError("neither a proof nor a counterexample in five minutes")
    return verdict


def holds(text: str, seconds: int, top: str = "top") -> bool | None:
    """Tell whether all assertions in the RTLIL module `top` hold; return None on a timeout."""
    with tempfile.TemporaryDirectory() as folder:
        circuit = Path(folder, "proof.aig")
        yosys.run(
            text,
            f"prep -flatten -top {top}",
            # AIGER has no memories, and no registers with an enable or a reset at any time.
            "memory_map",
            "async2sync t:$adff",  # of all cells, it would change assertions, too
            "dffunmap",
            "chformal -lower",
            "opt_clean",
            "techmap",
            "opt_clean",
            "aigmap",
            # Last, since `opt_clean` refuses the initial values of bits that this ties to zero.
            "setundef -zero -undriven",
            f"write_aiger -zinit {circuit}",
            "tee -o {out} stat",
        )
        for engine, share in _ENGINES:
            limit = max(1, round(share * seconds))
            script = f"read_aiger {circuit}; scorr; {engine} -T {limit}"
            verdict = _run_abc(script, 2 * seconds)
            if verdict is not None:
                return verdict
    return None


def _run_abc(script: str, seconds: int) -> bool | None:
    """Run an ABC script. Return True for a proof, False for a counterexample, None on a timeout."""
    try:  # `scorr` knows no limit
        output = yosys.abc(script, seconds)
    except subprocess.TimeoutExpired:
        return None
    for sign, verdict in _VERDICTS.items():
        if sign in output:
            return verdict
    raise ToolError(f"ABC failed: {output.strip()[-300:]}")
