"""Compiles Verilog with Verilator, and runs cocotb tests on it. It needs no package but cocotb."""

import os
import re
from collections.abc import Sequence
from importlib.metadata import version
from pathlib import Path

from cocotb_tools.check_results import get_results
from cocotb_tools.config import libs_dir
from cocotb_tools.runner import Runner, get_runner

from tmesh_hw.export import TOP
from tmesh_sim.benches.waves import wants_waves
from tmesh_sim.toolchain import (
    build_verilated,
    precompile_headers,
    runtime,
    runtime_variables,
    verilator_environment,
)

#: Make variables for the fastest build: no optimisation, and one file. Most benches simulate for
#: only a second, so compiling dominates.
QUICK = "OPT_FAST=-O0 OPT_SLOW=-O0 VM_PARALLEL_BUILDS=0"

#: The line of a bench's log that tells why it failed.
_FAILURE = re.compile(r"(?<=Error: ).+|broken contract: .+")


def quick() -> str:
    """Return the variables for Verilator's makefile that minimise a bench's compile time."""
    headers = f"USER_CPPFLAGS=-include{precompile_headers('-O0')}"
    return " ".join([QUICK, headers, *runtime_variables(runtime(vpi=True))])


def optimised() -> str:
    """Return the variables for a bench of a million cycles, whose run outlasts its build."""
    options = "OPT_FAST=-O1 OPT_SLOW=-O0 VM_PARALLEL_BUILDS=1"
    return " ".join([options, *runtime_variables(runtime(vpi=True))])


def built(
    text: str, folder: Path, touched: list[str] | None, make: str, flags: Sequence[str] = ()
) -> Runner:
    """Give `folder` a simulator of the Verilog `text`, and return cocotb's runner for it.

    The cache keeps the simulator under a digest of that text, the options and the tools.

    `make` holds variables for Verilator's makefile. `touched` lists the signals that cocotb can
    access. If `touched` is None, all signals are exposed, which doubles the time to build and to
    run. `flags` are further ones for Verilator.
    """
    source = folder / "tmesh.v"
    source.write_text(text, encoding="utf-8")
    environment = verilator_environment()
    environment["MAKEFLAGS"] += f" {make}"
    os.environ.update(environment)
    runner = get_runner("verilator")
    arguments = ["-Wno-fatal", "-Wno-WIDTH", "--x-assign", "fast", "--x-initial", "fast", *flags]
    inputs = text, touched, make, tuple(arguments), version("cocotb"), libs_dir, wants_waves()
    if touched is not None:
        visible = folder / "visible.vlt"
        public = [f'public_flat_rw -module "{TOP}" -var "{port}"' for port in touched]
        visible.write_text("\n".join(["`verilator_config", *public, ""]), encoding="utf-8")
        arguments += ["--no-public-flat-rw", str(visible)]

    def compile_bench(scratch: Path) -> Path:
        runner.build(
            sources=[source],
            hdl_toplevel=TOP,
            build_args=arguments,
            build_dir=scratch,
            log_file=folder / "build.log",
        )
        return scratch / TOP

    simulator = build_verilated("bench", inputs, compile_bench)
    (folder / TOP).unlink(missing_ok=True)
    (folder / TOP).symlink_to(simulator)
    return runner


def tested(runner: Runner, module: str, folder: Path, variables: dict[str, str]) -> None:
    """Run the cocotb tests of the Python `module` on a built design, with environment `variables`.

    Raises ``AssertionError`` if a test fails, or none runs.
    """
    log = folder / "test.log"
    try:
        results = runner.test(
            hdl_toplevel=TOP,
            hdl_toplevel_lang="verilog",
            test_module=module,
            build_dir=folder,
            test_dir=folder,
            extra_env=variables,
            log_file=log,
        )
        tests, failures = get_results(results)
    except SystemExit, RuntimeError:  # under pytest, or if the simulator stops
        tests = failures = 1
    if failures or not tests:
        reason = _FAILURE.search(log.read_text(encoding="utf-8", errors="replace"))
        raise AssertionError(f"{reason[0] if reason else 'the bench failed'}; see {log}")
