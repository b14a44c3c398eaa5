"""`tmesh check sim`: selects cocotb benches, runs them side by side, and prints their results."""

import os
import time
import warnings
from concurrent.futures import ProcessPoolExecutor, as_completed
from pathlib import Path

from amaranth.hdl import UnusedElaboratable

from tmesh.support.errors import InvalidInput
from tmesh_sim.benches import runner
from tmesh_sim.benches.tensor import sign_off
from tmesh_sim.benches.waves import WAVEFORM, wants_waves

#: The name of a block, its fraction bits, and its lanes.
type Bench = tuple[str, int, int]

#: The benches of `make sim`: each block as `tmesh verilog` exports it, both solvers, and the small
#: engine with its blocks. The slowest ones come first, except for one that gives an early result.
CORE = (
    ("tensor_engine", 16, 1),
    ("tensor_partial_trace", 16, 1),
    ("tensor_step", 16, 8),
    ("tensor_jacobi", 16, 4),
    ("tensor_jacobi3", 8, 2),
    ("parallel_jacobi3", 16, 1),
    ("tensor_mac", 16, 8),
    ("tensor_kronecker", 16, 8),
    ("tensor_normalise", 16, 8),
    ("tensor_purify", 16, 1),
    ("tensor_weigh", 16, 1),
    ("narrow_jacobi", 16, 1),
    ("narrow_mac", 16, 2),
    ("narrow_kronecker", 16, 1),
    ("narrow_partial_trace", 16, 1),
    ("narrow_normalise", 16, 1),
    ("narrow_rounder", 16, 1),
)

#: The benches whose lanes are those of a MAC, which takes 16 / lanes cycles for a step.
_PACED = ("engine", "ip", "step", "mac", "kronecker", "normalise")


def name_bench(bench: Bench) -> str:
    """Name a bench's block with its parameters, as `tmesh verilog` does: "tensor-mac f=12 …"."""
    name, f, lanes = bench
    if bench in runner.SIZED:
        return f"{runner.SIZED[bench][0]} f={f} lanes={lanes}"
    if bench in runner.FORMS:
        _, text, vendor = runner.FORMS[bench]
        return f"{text} f={f} vendor={vendor}"
    text = f"{name.replace('_', '-')} f={f}"
    if name in (f"tensor_{block}" for block in _PACED):
        return f"{text} interval={16 // lanes}"
    return f"{text} lanes={lanes}" if lanes > 1 or name == "tensor_jacobi" else text


def select_benches(text: str, *, core: bool = False) -> list[Bench]:
    """List the benches that `text` names, of all or only of `CORE`.

    A word such as ``f=12`` must be a parameter of the bench, and any other word a part of its name.
    Raises `InvalidInput` if there is no such bench.
    """
    words = text.replace("_", "-").split()
    benches = [*CORE] if core else [*runner.BENCHES, runner.ETHERNET]
    if not core and any(word.startswith("f=") for word in words):
        benches += runner.FORMATS

    def is_named(bench: Bench) -> bool:
        block, *parameters = name_bench(bench).split()
        names = f"{block} {bench[0].replace('_', '-')}"
        return all(word in (parameters if "=" in word else names) for word in words)

    if selected := [*filter(is_named, benches)]:
        return selected
    if core:
        raise InvalidInput(f"--only: no bench of the tensor core has {text!r} in its name")
    raise InvalidInput(
        f"--only: no bench's name contains {text!r}; try relax, jacobi, tensor-mac or "
        "'tensor-step f=12'"
    )


def find_folder(bench: Bench) -> Path:
    """Return the folder of a bench's logs and waveform."""
    name, f, lanes = bench
    return Path(os.environ.get("TMESH_BENCHES", "build/sim"), f"{name}-f{f}-l{lanes}")


def check_bench(bench: Bench, seed: int) -> tuple[bool, str]:
    """Run one cocotb bench, and return whether it passed and the text to print."""
    warnings.filterwarnings("ignore", category=UnusedElaboratable)  # blocks that are only looked at
    start, folder, has_passed = time.monotonic(), find_folder(bench), True
    waveform = folder / WAVEFORM
    waveform.unlink(missing_ok=True)
    try:
        if bench == runner.ETHERNET:
            runner.run_ethernet(folder.resolve())
            result = "ARP, ping, full datagrams, a LAN's traffic"
        else:
            result = runner.run(*bench, folder.resolve(), transactions=200, seed=seed)
    except (AssertionError, SystemExit, RuntimeError) as error:
        has_passed, result = False, str(error)
    if wants_waves() and waveform.exists():
        result += f"\n{'':6} waveform: {waveform}"
    verdict, seconds = "ok" if has_passed else "FAILED", time.monotonic() - start
    return has_passed, f"{verdict:6} {name_bench(bench):36} {seconds:4.0f} s  {result}"


def report(only: str = "", *, core: bool = False) -> int:
    """Run the benches of `select_benches`, and print each result as it ends.

    Returns 1 if any fails, else 0.
    """
    benches, start = select_benches(only, core=core), time.monotonic()
    seed, failed = int(os.environ.get("TMESH_SEED", "1")), 0
    print(
        f"benches: {len(benches)} to run with seed {seed}; errors are against float64\n", flush=True
    )
    with ProcessPoolExecutor() as pool:
        for future in as_completed([pool.submit(check_bench, bench, seed) for bench in benches]):
            has_passed, text = future.result()
            print(text, flush=True)
            failed += not has_passed
    if not failed and {name for name, *_ in benches} == {"tensor_engine"}:
        rows = (find_folder(bench) / sign_off.COVERAGE_ROW for bench in benches)
        print("", sign_off.TITLES, *(row.read_text(encoding="utf-8") for row in rows), sep="\n")
    seconds = time.monotonic() - start
    print(f"\nbenches: {len(benches) - failed} passed, {failed} failed, in {seconds:.0f} s")
    return int(failed > 0)
