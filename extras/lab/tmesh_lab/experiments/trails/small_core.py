"""An estimate of `model` on a robot's own processor, from llvm-mca's models of ARM cores.

Numba chooses its instructions by the processor on which it starts. So this module also runs as a
program for a generic processor, and prints the stages of a range row as LLVM compiles them for ARM.
"""

import functools
import os
import re
import shutil
import subprocess
import sys
from typing import Any, NamedTuple
from unittest import mock

import numba
import numpy as np
from llvmlite import binding, ir

from tmesh.support.compiled import compiled
from tmesh.support.errors import ToolError
from tmesh_robots.relax.tuned import relax, short_lanes
from tmesh_robots.relax.tuned import rows as relax_rows
from tmesh_robots.relax.tuned.short_lanes import NeonEmitter

TRIPLE = "aarch64-unknown-linux-gnu"


class ArmCore(NamedTuple):
    """A processor core, by its name in LLVM."""

    name: str
    clock_hz: float


#: The cores of a Raspberry Pi 5 and a Kria K26, and the small ones of an RK3588.
A76, A53 = ArmCore("cortex-a76", 2.4e9), ArmCore("cortex-a53", 1.333e9)
A55 = ArmCore("cortex-a55", 1.8e9)

#: The loops of `tmesh_robots.relax.tuned.rows` through which a range row passes.
LOOPS = 5

_ITERATIONS = 100

_DISGUISE = "disguised."

#: An innermost loop without a branch: a label, and instructions up to a jump back to it.
_LOOP = re.compile(r"^(\.LBB\w+):\n((?:\t.*\n)*?\t(?:b\.\w+|[ct]bn?z)\t.*\1\n)", re.MULTILINE)


def estimate_step(core: ArmCore = A55, width: int = NeonEmitter.widths[0]) -> float:
    """Return the seconds of a step in the loops over range rows, if all data lie in the cache.

    A block has `width` hypotheses. Raises `ToolError` if llvm-mca is missing, or fails.
    """
    tool = shutil.which("llvm-mca") or shutil.which("llvm-mca-14")
    if tool is None:
        raise ToolError("llvm-mca is missing (Debian: apt-get install llvm)")
    loops = _list_loops(width)
    if len(loops) != LOOPS:
        raise ToolError(f"LLVM made {len(loops)} loops of the {LOOPS} of a range row")
    command = [tool, f"-mtriple={TRIPLE}", f"-mcpu={core.name}", f"-iterations={_ITERATIONS}"]
    reports = "".join(_run(command, input=loop) for loop in loops)
    cycles = sum(map(int, re.findall(r"^Total Cycles: +(\d+)", reports, re.MULTILINE)))
    return cycles / _ITERATIONS / width / core.clock_hz


@functools.cache
def _list_loops(width: int) -> list[str]:
    generic = {"NUMBA_CPU_NAME": "generic", "NUMBA_CPU_FEATURES": "", "NUMBA_OPT": "0"}
    assembly = _run([sys.executable, "-m", __name__, str(width)], env=os.environ | generic)
    return [body for _, body in _LOOP.findall(assembly)]


def _run(command: list[str], **options: Any) -> str:
    done = subprocess.run(command, capture_output=True, text=True, **options)
    if done.returncode:
        raise ToolError(f"{command[0]} failed: {done.stderr.strip().splitlines()[-1:]}")
    return str(done.stdout)


class _DisguisedEmitter(NeonEmitter):
    """Hides NEON's intrinsics as external functions, for which any processor can compile calls."""

    def call(self, name: str, result: Any, *arguments: Any) -> Any:
        if not name.startswith("aarch64"):
            return super().call(name, result, *arguments)
        binding.add_symbol(_DISGUISE + name, 1)  # the code never runs
        kind = ir.FunctionType(result, [argument.type for argument in arguments])
        module, symbol = self.builder.module, _DISGUISE + name
        function = module.globals.get(symbol) or ir.Function(module, kind, symbol)
        return self.builder.call(function, arguments)


def _run_stages(links: Any, steps: Any, errors: Any, slots: Any, shift: int, width: int) -> None:
    first, end = relax_rows.Index(0), relax_rows.Index(len(steps))
    # Only a trail of some hundred metres has a greater shift, and a second version of a loop.
    relax_rows.move_points(links[0], shift & 7, first, end, steps, errors, slots)
    relax_rows.compare_ranges(slots)
    relax_rows.normalise_ranges(slots)
    relax_rows.weigh_rows(steps, width, slots)
    relax_rows.sum_forces(first, end, steps, slots, links[0])


def _compile_stages(width: int) -> str:
    """Return the ARM assembly of the model's own loops over range rows, for `width` lanes."""
    compiled(lambda: None)()  # tells Numba of the helpers
    _, link_slot, row_slot, vector = relax.define_records(width)
    tables = [np.zeros(1, record) for record in (link_slot, relax_rows.STEP, vector, row_slot)]
    # Numba's stubs omit `_nrt`.
    kernel = numba.njit(error_model="numpy", _nrt=False)(_run_stages)  # type: ignore[call-overload]
    with mock.patch.object(short_lanes, "choose_emitter", return_value=_DisguisedEmitter):
        kernel.compile(tuple(map(numba.typeof, [*tables, 0, 0])))
    code = kernel.inspect_llvm(kernel.signatures[0]).replace(_DISGUISE, "llvm.")

    binding.initialize_all_targets()
    binding.initialize_all_asmprinters()
    machine = binding.Target.from_triple(TRIPLE).create_target_machine(cpu=A55.name, opt=3)
    module = binding.parse_assembly(code)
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
    print(_compile_stages(int(sys.argv[1]) if sys.argv[1:] else NeonEmitter.widths[0]))
