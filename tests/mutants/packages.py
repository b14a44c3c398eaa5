"""Mutants of Python packages: one function with one change each, made and run by mutmut.

The package's own tests run on each mutant, but for the slow ones. The tests of its users run on
each survivor. Texts, constants and decorated functions stay as they are: properties, cached
functions and compiled kernels. Class methods and static methods do get mutants, and the entry
`kernels` covers the compiled functions of fusion.
"""

import dataclasses
import fnmatch
import json
import os
import random
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from equivalent import judged
from mutmut.stats import status_by_exit_code

from tmesh.support.errors import ToolError

ROOT = Path(__file__).parents[2]
BUILD = ROOT / "build" / "mutants"

#: The packages that can get mutants.
SOURCES = (
    ROOT / "sw/tmesh",
    ROOT / "extras/robots/tmesh_robots",
)

#: A text in a line of Python.
TEXT = re.compile(r'f?"[^"]*"')

#: The decorator of a function that Numba compiles, and that function's name.
KERNEL = re.compile(r"@(?:compiled|inlined)\n(?=def (\w+))")


@dataclasses.dataclass(frozen=True)
class Package:
    """The mutants of some `files`, which a pattern names from their top-level package on.

    tests: the package's own ones. wider: tests of its users.
    skipped: parts of the names of own tests that are slow or start a process.
    spared: files without mutants.
    kernels: only compiled functions get mutants, and they run as plain Python.
    """

    files: str
    tests: tuple[str, ...]
    wider: tuple[str, ...] = ()
    skipped: tuple[str, ...] = ()
    spared: tuple[str, ...] = ()
    kernels: bool = False


#: A mutant may send to any address that its test knows. These tests give nodes loopback addresses
#: only. Zenoh, processes and the perturbation runs stay out.
NODE_TESTS = (
    "handover",
    "network/test_exchange.py",
    "network/test_session.py",
    "storage",
    "test_control.py",
    "test_decisions.py",
    "test_feeds.py",
    "test_health.py",
    "test_limits.py",
    "test_members.py",
    "test_outbox.py",
)

#: These are measured if the command names none.
PACKAGES = {
    "numeric": Package("tmesh/core/numeric/*", ("tests/sw/core/numeric",)),
    "golden": Package(
        "tmesh*/golden/*",
        (
            "tests/hw/blocks/test_blocks.py",
            "extras/robots/tests/relax/test_golden.py",
            "extras/robots/tests/geometry/test_golden.py",
            *(
                f"tests/sw/core/tensor/test_{name}.py"
                for name in ("jacobi", "limits", "real_jacobi", "sweeps")
            ),
            "tests/sw/fusion/test_same_bits.py",
        ),
        (
            "tests/sw/fusion/test_frames.py",
            "tests/sw/fusion/test_robust_mean.py",
            "tests/sw/core/devices/test_devices.py",
            "tests/hw/eigen/test_eigen.py",
            "extras/lab/tests/test_accuracy.py",
        ),
        skipped=("verilated_core_gives_the_bits_of_the_model",),
    ),
    "transport": Package("tmesh/core/link/*", ("tests/sw/core/link/test_link.py",)),
    "fusion": Package(
        "tmesh/fusion/*",
        ("tests/sw/fusion", "tests/sw/consensus/teams/test_gluing.py"),
        skipped=("verilated_core", "loads_no_device"),
    ),
    "kernels": Package(
        "tmesh/fusion/*",
        (
            "tests/sw/fusion/graphs",
            "tests/sw/fusion/sheaf",
            "extras/robots/tests/poses/maps",
            "tests/sw/fusion/test_same_bits.py",
        ),
        skipped=("test_maps", "test_reports"),  # whole swarms take minutes without Numba
        kernels=True,
    ),
    "consensus": Package("tmesh/consensus/*", ("tests/sw/consensus",), skipped=("test_schedules",)),
    "payments": Package("tmesh/payments/*", ("tests/sw/payments",), skipped=("test_merge_judge",)),
    "storage": Package("tmesh/node/storage/*", ("tests/sw/node/storage",)),
    "node": Package(
        "tmesh/node/*",
        tuple(f"tests/sw/node/{name}" for name in NODE_TESTS),
        skipped=(
            "example_in_cpp",
            "many_decisions_at_once",
            "even_split_gives_provisional_values",
            "idle_link_that_loses_half",
            "neighbours_relay_along_a_line",
            "strangers_inherit_a_value",
        ),
        spared=(
            "tmesh/node/network/zenoh.py",
            "tmesh/node/storage/*",
            "tmesh/node/testnet.py",
        ),
    ),
}

#: Everything that a command may name: the packages, and some of their folders with their tests.
NAMED = PACKAGES | {
    name: Package(
        f"tmesh/consensus/{name}/*", (f"tests/sw/consensus/{name}",), skipped=("test_schedules",)
    )
    for name in ("wire", "genesis", "finality", "sections", "streams")
}
NAMED["maps"] = Package(
    "tmesh_robots/poses/maps/*", ("extras/robots/tests/poses/maps",), skipped=("verilated_core",)
)
NAMED["trails"] = Package(
    "tmesh_robots/poses/trails/*",
    ("extras/robots/tests/poses/trails",),
    skipped=("verilated_core", "random_missions"),
)
NAMED["node-streams"] = Package(
    "tmesh/node/streams/*",
    tuple(
        path.relative_to(ROOT).as_posix()
        for pattern in ("test_streams.py", "streams")
        for path in (ROOT / "tests/sw/node").glob(pattern)
    ),
)


@dataclasses.dataclass(frozen=True)
class Mutant:
    """A function with one change: its line before and after."""

    name: str
    before: str
    after: str

    def __str__(self) -> str:
        return f"{self.function}: {self.before}  →  {self.after}"

    @property
    def function(self) -> str:
        """The function's name."""
        module, _, name = self.name.rpartition("__mutmut_")[0].rpartition(".")
        return ".".join([module, *re.sub("^x_?", "", name).strip("ǁ").split("ǁ")])

    @property
    def equivalent(self) -> bool:
        """Whether it was judged to compute the same."""
        return judged("", str(self))

    @property
    def textual(self) -> bool:
        """Whether only a text is missing or different: most texts are parts of messages."""
        if TEXT.sub("", self.before) == TEXT.sub("", self.after):
            return True
        for text in re.finditer(TEXT.pattern + "(, )?", self.before):
            start, end = self.before[: text.start()], self.before[text.end() :]
            if self.after in (start + end, f"{start}None{text[1] or ''}{end}"):
                return True
        return False


def measure(name: str, sample: int, seed: int) -> list[tuple[str, bool]]:
    """Drawn mutants of a package, and whether a test notices each."""
    package, stage = NAMED[name], _stage(name)
    kernels = _uncompile(stage, package.files) if package.kernels else None
    # It makes all mutants, and notes which tests call which function. None has this name.
    _mutmut(stage, "run", "none")
    every = [mutant for mutant in _mutants(stage) if not (mutant.textual or mutant.equivalent)]
    every = [mutant for mutant in every if kernels is None or mutant.function in kernels]
    if not every:
        raise ToolError(f"mutmut made no mutant; see {stage / 'mutmut.log'}")
    drawn = random.Random(seed).sample(every, min(sample, len(every)))
    workers = str(len(os.sched_getaffinity(0)))
    _mutmut(stage, "run", "--max-children", workers, *(mutant.name for mutant in drawn))
    survivors = _survivors(stage) & {mutant.name for mutant in drawn}
    if survivors and package.wider:
        if _fails(stage, "", package.wider):
            raise ToolError(f"{name}: a test of its users fails without a mutant")
        survivors = {mutant for mutant in survivors if not _fails(stage, mutant, package.wider)}
    return [(str(mutant), mutant.name not in survivors) for mutant in drawn]


def _stage(name: str) -> Path:
    """A copy of the project where mutmut finds modules under the names that Python has for them."""
    package, stage = NAMED[name], BUILD / name
    shutil.rmtree(stage, ignore_errors=True)
    # mutmut changes the sources, so tests of their text would fail.
    without = shutil.ignore_patterns("__pycache__", "test_source.py")
    for source in SOURCES:
        shutil.copytree(source, stage / source.name, ignore=without)
    for folder in ROOT / "docs", ROOT / "tests", *ROOT.glob("extras/*/tests"):
        shutil.copytree(folder, stage / folder.relative_to(ROOT), ignore=without)
    selection = [*package.tests, "-m", "not slow"]
    if package.skipped:
        selection += ["-k", f"not ({' or '.join(package.skipped)})"]
    settings = {
        "source_paths": [source.name for source in SOURCES],
        "only_mutate": [package.files],
        "do_not_mutate": list(package.spared),
        "also_copy": ["docs", "extras", "conftest.py"],
        "disable_mutation_types": ["string"],
        # mutmut runs pytest twice in one process, where it cannot rewrite Hypothesis again.
        "pytest_add_cli_args": ["--assert=plain"],
        "pytest_add_cli_args_test_selection": selection,
        "timeout_multiplier": 4.0,
    }
    lines = [f"{key} = {json.dumps(value)}" for key, value in settings.items()]
    project = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    text = "\n".join([project, "[tool.mutmut]", *lines, ""])
    (stage / "pyproject.toml").write_text(text, encoding="utf-8")
    hooks = ROOT / "conftest.py", Path(__file__).with_name("forget.py")
    (stage / "conftest.py").write_bytes(b"\n".join(map(Path.read_bytes, hooks)))
    return stage


def _uncompile(stage: Path, files: str) -> set[str]:
    """Take the decorators off the compiled functions in `files`, and return their names."""
    names = set()
    for path in stage.rglob("*.py"):
        if fnmatch.fnmatch(relative := path.relative_to(stage).as_posix(), files):
            source, module = path.read_text(encoding="utf-8"), relative[:-3].replace("/", ".")
            names |= {f"{module}.{name}" for name in KERNEL.findall(source)}
            path.write_text(KERNEL.sub("", source), encoding="utf-8")
    return names


def _mutmut(stage: Path, *arguments: str) -> None:
    """Run mutmut. Its output goes to mutmut.log."""
    command = [str(Path(sys.executable).with_name("mutmut")), *arguments]
    with (stage / "mutmut.log").open("w", encoding="utf-8") as log:
        subprocess.run(command, cwd=stage, stdout=log, stderr=log, check=False)
    output = (stage / "mutmut.log").read_text(encoding="utf-8")
    if "failed to collect stats" in output or "Failed to run" in output:
        raise ToolError(f"a test fails without a mutant; see {stage / 'mutmut.log'}")


def _survivors(stage: Path) -> set[str]:
    """Names of the mutants that no test notices, or that none runs. One that does not end is
    noticed."""
    codes: dict[str, int] = {}
    for path in (stage / "mutants").rglob("*.py.meta"):
        codes |= json.loads(path.read_text(encoding="utf-8"))["exit_code_by_key"]
    quiet = ("survived", "no tests", "not checked")
    return {name for name, code in codes.items() if status_by_exit_code[code] in quiet}


def _mutants(stage: Path) -> Iterator[Mutant]:
    """All mutants, with the first line that each changes."""
    for path in sorted((stage / "mutants").rglob("*.py.spans")):
        source = path.with_suffix("")
        module = ".".join(source.relative_to(stage / "mutants").with_suffix("").parts)
        module = module.removesuffix(".__init__")
        text = re.sub(r"__mutmut_(orig|\d+)\(", "(", source.read_text(encoding="utf-8"))
        lines = text.splitlines()
        spans = json.loads(path.read_text(encoding="utf-8"))["spans"]
        for name, (first, last) in spans.items():
            function, _, number = name.rpartition("__mutmut_")
            if number == "orig":
                continue
            begin, end = spans[f"{function}__mutmut_orig"]
            pairs = zip(lines[begin - 1 : end], lines[first - 1 : last], strict=False)
            changed = [(a.strip(), b.strip()) for a, b in pairs if a != b]
            yield Mutant(f"{module}.{name}", *(changed or [("", "")])[0])


def _fails(stage: Path, mutant: str, tests: tuple[str, ...]) -> bool:
    """Whether one of the tests fails with the named mutant, or with none."""
    mutated = stage / "mutants"
    environment = {**os.environ, "MUTANT_UNDER_TEST": mutant, "PYTHONPATH": str(mutated)}
    command = [sys.executable, "-m", "pytest", "-x", "-q", *tests]
    done = subprocess.run(command, cwd=mutated, env=environment, capture_output=True, check=False)
    return done.returncode != 0
