"""An estimate of `model` on a robot's own processor, from llvm-mca's model of a Cortex-A55.

Numba chooses its instructions by the processor on which it starts. So this module also runs as a
program for a generic processor, and prints the stages of a range row as LLVM compiles them for ARM.
"""

import os
import re
import shutil
import subprocess
import sys
from typing import Any, NamedTuple

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.support.errors import ToolError

TRIPLE, CPU = "aarch64-unknown-linux-gnu", "cortex-a55"

#: The assumed clock, which is that of the small cores of an RK3588.
CLOCK_HZ = 1.8e9

#: The loops of `tmesh.core.tuned.relax` through which a range row passes.
LOOPS = 5

_ITERATIONS = 100

#: An innermost loop without a branch: a label, and instructions up to a jump back to it.
_LOOP = re.compile(r"^(\.LBB\w+):\n((?:\t.*\n)*?\t(?:b\.\w+|[ct]bn?z)\t.*\1\n)", re.MULTILINE)


class _Body(NamedTuple):
    lever_shift: Any


def estimate_step() -> float:
    """Return the seconds of a step in the loops over range rows, if all data lie in the cache.

    Raises `ToolError` if llvm-mca is missing, or fails.
    """
    tool = shutil.which("llvm-mca") or shutil.which("llvm-mca-14")
    if tool is None:
        raise ToolError("llvm-mca is missing (Debian: apt-get install llvm)")
    generic = {"NUMBA_CPU_NAME": "generic", "NUMBA_CPU_FEATURES": "", "NUMBA_OPT": "0"}
    assembly = _run([sys.executable, "-m", __name__], env=os.environ | generic)
    loops = [body for _, body in _LOOP.findall(assembly)]
    if len(loops) != LOOPS:
        raise ToolError(f"LLVM made {len(loops)} loops of the {LOOPS} of a range row")
    command = [tool, f"-mtriple={TRIPLE}", f"-mcpu={CPU}", f"-iterations={_ITERATIONS}"]
    reports = "".join(_run(command, input=loop) for loop in loops)
    cycles = sum(map(int, re.findall(r"^Total Cycles: +(\d+)", reports, re.MULTILINE)))
    return cycles / _ITERATIONS / HYPOTHESES / CLOCK_HZ


def _run(command: list[str], **options: Any) -> str:
    done = subprocess.run(command, capture_output=True, text=True, **options)
    if done.returncode:
        raise ToolError(f"{command[0]} failed: {done.stderr.strip().splitlines()[-1:]}")
    return str(done.stdout)


def _compile_stages() -> str:
    """Return the ARM assembly of the model's own stages for the rows of one link."""
    import numba
    from llvmlite import binding

    from tmesh.core.tuned import relax
    from tmesh.core.tuned.lanes import load, store
    from tmesh.support.compiled import compiled

    def run_stages(state: Any, rows: Any, errors: Any, work: Any, shift: int, width: int) -> None:
        motion = load(state, 0), load(state, 1), load(state, 2), load(state, 3), load(state, 4)
        zero = load(state, 5) & 0
        # Only a trail of some hundred metres has a greater shift, and a second version of a loop.
        relax._move_points(motion, _Body(shift & 7), rows, work)
        relax._compare_ranges(rows, errors, int(len(errors) == len(rows)), load(state, 5), work)
        sums = relax._weigh_rows(rows, width, zero, work) + relax._sum_forces(rows, zero, work)
        for n, total in enumerate(sums):
            store(state, n, total)

    compiled(lambda: None)()  # tells Numba of the helpers
    words = np.zeros((7, HYPOTHESES), np.int32)
    # Numba's stubs omit `_nrt`.
    kernel = numba.njit(error_model="numpy", _nrt=False)(run_stages)  # type: ignore[call-overload]
    kernel(words, np.zeros(0, relax._STEP), words, words.astype(np.int16), 0, 0)

    binding.initialize_all_targets()
    binding.initialize_all_asmprinters()
    machine = binding.Target.from_triple(TRIPLE).create_target_machine(cpu=CPU, opt=3)
    module = binding.parse_assembly(kernel.inspect_llvm(kernel.signatures[0]))
    module.triple, module.data_layout = TRIPLE, str(machine.target_data)
    for function in module.functions:
        if not function.is_declaration and not function.name.startswith("_ZN8__main__"):
            function.linkage = "internal"  # its wrapper for Python would repeat the loops
    options = binding.create_pipeline_tuning_options(speed_level=3)
    options.loop_unrolling = False  # an iteration must be one row
    builder = binding.create_pass_builder(machine, options)
    builder.getModulePassManager().run(module, builder)
    return str(machine.emit_assembly(module))


if __name__ == "__main__":
    print(_compile_stages())
