"""Simulates a hardware component with one input and one output stream, using Verilator.

The component is compiled once into a shared library. Each call from Python then sends a whole array
of inputs.
"""

import ctypes
import dataclasses
import functools
import shutil
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Self

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, SimulationError, ToolError
from tmesh_sim.payload_rows import PayloadField, fields
from tmesh_sim.toolchain import (
    RUNTIME_FLAGS,
    build_verilated,
    compile_verilated,
    precompile_headers,
    runtime,
    runtime_variables,
)

#: Cycles without a transfer on either side after which a run is given up; the slowest command, 4×4
#: eigenvectors on an iterative CORDIC, takes 10 000.
PATIENCE = 50_000

#: The result of `tmesh_run` if the Verilog stops, and if the run only pauses.
_STOPPED, _PAUSED = -2, -3

_SOURCE = Path(__file__).with_name("harness.cpp")
_HEADERS = [Path(__file__).with_name(name) for name in ("simulation.h", "signed.h")]
_FLAGS = (
    "-O3",
    "--x-assign",
    "fast",
    "--x-initial",
    "fast",
    "--noassert",
    # Tables of branches that are seldom taken are slower than the branches.
    "-fno-table",
    "-Wno-fatal",
    "-Wno-WIDTH",
    "-Werror-USERERROR",
)
#: All in one C++ file, since headers take a second or two. Code that seldom runs comes last, and
#: is not optimised. Unlimited, GCC's alias analysis takes seconds on such long functions.
_RULE = """\
library: all.o $(VK_GLOBAL_OBJS)
\t$(CXX) $(CXXFLAGS) $(LDFLAGS) -shared -o $@ $^ $(LOADLIBES) $(LDLIBS)
all.o: CXXFLAGS += --param sccvn-max-alias-queries-per-access=30
all.o: CXXFLAGS += --param dse-max-alias-queries-per-store=20
all.cpp: $(addsuffix .cpp,$(VM_FAST) driver $(VM_SLOW))
\tprintf '#include "signed.h"\\n' > $@
\tprintf '#include "%s.cpp"\\n' $(VM_FAST) driver >> $@
\tprintf '#pragma GCC optimize "O0"\\n' >> $@
\tprintf '#include "%s.cpp"\\n' $(VM_SLOW) >> $@
"""


def _ports(i: list[PayloadField], o: list[PayloadField]) -> str:
    def table(name: str, values: list[int]) -> str:
        return f"static const unsigned {name}[] = {{{', '.join(map(str, values))}}};\n"

    def words(layout: list[PayloadField]) -> int:
        # `unpack` reads two words beyond the one in which a field begins.
        return -(-sum(field.width for field in layout) // 32) + 2

    return (
        table("I_WIDTHS", [field.width for field in i])
        + table("O_WIDTHS", [field.width for field in o])
        + table("O_SIGNED", [int(field.signed) for field in o])
        + f"enum {{ I_WORDS = {words(i)}, O_WORDS = {words(o)} }};\n"
    )


def _trace_flags(trace: Path | None) -> tuple[list[str], str]:
    if trace is None:
        return [], ""
    if trace.suffix == ".fst":
        header, name = "verilated_fst_c.h", "VerilatedFstC"
    elif trace.suffix == ".vcd":
        header, name = "verilated_vcd_c.h", "VerilatedVcdC"
    else:
        raise InvalidInput(f"trace must end in .fst or .vcd, not {trace.name!r}")
    defines = f' -DTRACE_HEADER=\\"{header}\\" -DTRACE_CLASS={name}'
    return [f"--trace-{trace.suffix[1:]}"], defines


@dataclasses.dataclass(frozen=True)
class Source:
    """Verilog that is generated only if its build is not in the cache.

    `make` returns the text, and `key` must identify that text uniquely. `library` is a file of
    modules that the text may instantiate.
    """

    make: Callable[[], str]
    key: str
    library: Path | None = None


def build(
    source: str | Source, i: list[PayloadField], o: list[PayloadField], trace: Path | None = None
) -> Path:
    """Verilate a stream component into a cached shared library, and return the library's path.

    `i` and `o` list the fields of the component's input and output payloads.
    """
    return shared_library(source, _SOURCE, _ports(i, o), trace)


def shared_library(
    source: str | Source, driver: Path, header: str, trace: Path | None = None
) -> Path:
    """Verilate `source` into a shared library, or find it in the cache; return its path.

    The C++ file `driver` defines the entry points, and includes `header` as ports.h. The cache key
    is a digest of all inputs, so any change rebuilds the library.
    """
    if isinstance(source, str):
        source = Source(functools.partial(str, source), source)
    trace_flags, defines = _trace_flags(trace)
    flags = [*_FLAGS, *trace_flags]
    if source.library:
        flags += ["-v", str(source.library), f"-I{source.library.parent}"]
    flags += ["--top-module", "tmesh", "-CFLAGS", RUNTIME_FLAGS + defines]

    def make(folder: Path) -> Path:
        with ThreadPoolExecutor(1) as other:
            # Compile the shared parts while this thread makes the Verilog. A trace needs others.
            shared = None if trace else other.submit(_compile_shared_parts)
            (folder / "tmesh.v").write_text(source.make())
        (folder / "ports.h").write_text(header)
        shutil.copy(driver, folder / "driver.cpp")
        for path in _HEADERS:
            shutil.copy(path, folder)
        try:
            return compile_verilated(folder, flags, _RULE, shared.result() if shared else [])
        except ToolError as error:
            if "lz4.h" in str(error):
                reason = "an FST trace needs lz4.h (Debian: liblz4-dev); use a .vcd trace instead"
                raise ToolError(reason) from None
            raise

    texts = [path.read_text() for path in (driver, *_HEADERS)]
    return build_verilated("simulator.so", (source.key, header, texts, flags, _RULE), make)


def _compile_shared_parts() -> list[str]:
    """Compile Verilator's headers and run-time library once. Return make variables to use them."""
    header = precompile_headers(RUNTIME_FLAGS)
    return [f"USER_CPPFLAGS=-include {header}", *runtime_variables(runtime())]


class VerilatedCore:
    """A running Verilator simulation of a component with one input and one output stream.

    Inputs and replies are integer arrays with a row for each stream payload, and a column for each
    of its scalar fields. A field wider than 62 bits has a column for every 32 bits.
    """

    def __init__(
        self, layouts: tuple[Any, Any], source: str | Source, trace: Path | None = None
    ) -> None:
        """Build and start the simulator. `layouts` are those of the input and output payloads."""
        self._i, self._o = (fields(layout) for layout in layouts)
        library = ctypes.CDLL(str(build(source, self._i, self._o, trace)))
        library.tmesh_open.restype = ctypes.c_void_p
        library.tmesh_open.argtypes = [ctypes.c_char_p]
        library.tmesh_close.argtypes = [ctypes.c_void_p]
        library.tmesh_reset.argtypes = [ctypes.c_void_p]
        library.tmesh_wait.argtypes = [ctypes.c_void_p, ctypes.c_int64]
        library.tmesh_run.restype = ctypes.c_int64
        count = ctypes.c_int64
        rows = np.ctypeslib.ndpointer(dtype=np.int64, ndim=2, flags="C_CONTIGUOUS")
        others = (ctypes.c_double, ctypes.c_double, ctypes.c_uint32, ctypes.POINTER(count))
        library.tmesh_run.argtypes = (ctypes.c_void_p, count, rows, count, rows, count, *others)
        self._library = library
        if trace is not None:
            trace.parent.mkdir(parents=True, exist_ok=True)
        self._trace = str(trace or "").encode()
        self._handle: int | None = library.tmesh_open(self._trace)

    def run(
        self,
        inputs: IntArray,
        answers: int | None = None,
        patience: int = PATIENCE,
        *,
        stalls: tuple[float, float] = (0, 0),
        seed: int = 1,
    ) -> tuple[IntArray, int]:
        """Send `inputs` to the component; return its replies and the number of cycles taken.

        Inputs and replies have a row for each payload and a column for each field. `answers` is the
        number of replies to wait for, by default one per input. `stalls` are the probabilities that
        input and output stall in a cycle, drawn with `seed`. A component without back-pressure
        loses stalled replies.

        Raises `SimulationError` after `patience` cycles without a transfer, or on a ``$fatal`` in
        the Verilog. The core is then reset, as it is after a Ctrl-C.
        """
        rows = self._rows(inputs)
        count = len(rows) if answers is None else checks.integer("answers", answers, least=0)
        patience = checks.integer("patience", patience, least=1)
        replies = np.zeros((count, len(self._o)), dtype=np.int64)
        arguments = self._opened(), len(rows), rows, count, replies, patience, *stalls, seed
        cycles, progress = _PAUSED, (ctypes.c_int64 * 4)()
        try:
            while cycles == _PAUSED:
                cycles = self._library.tmesh_run(*arguments, progress)
        except BaseException:
            self.reset()
            raise
        if cycles < 0:
            self.close()
            self._handle = self._library.tmesh_open(self._trace)
            if cycles == _STOPPED:
                raise SimulationError("a cell is used in a way that its model does not have")
            raise SimulationError(f"the core made no progress for {patience} cycles")
        return replies, int(cycles)

    def reset(self) -> None:
        """Reset the core, whatever it is doing."""
        self._library.tmesh_reset(self._opened())

    def wait(self, clocks: int) -> bool:
        """Run `clocks` cycles without input, and return whether the core offered a reply."""
        clocks = checks.integer("clocks", clocks, least=0)
        return bool(self._library.tmesh_wait(self._opened(), clocks))

    def _opened(self) -> int:
        if self._handle is None:
            raise SimulationError("the simulator is closed")
        return self._handle

    def _rows(self, inputs: IntArray) -> IntArray:
        """Check that each column of `inputs` fits its payload field; return contiguous int64 rows.

        A value may be given as a signed number or as the field's unsigned bit pattern.
        """
        form = f" (n, {len(self._i)})"
        rows = checks.integers("inputs", inputs, form)
        if rows.ndim != 2 or rows.shape[1] != len(self._i):
            raise InvalidInput(f"inputs must be{form}, not {rows.shape}")
        for n, field in enumerate(self._i):
            lowest, highest = -(1 << (field.width - 1)), (1 << field.width) - 1
            column = rows[:, n]
            if not (np.min(column, initial=0) >= lowest and np.max(column, initial=0) <= highest):
                bad = column[(column < lowest) | (column > highest)][0]
                raise InvalidInput(f"inputs: field {n} has {field.width} bits, no room for {bad}")
        return np.ascontiguousarray(rows, dtype=np.int64)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Free the model and finish the trace file."""
        if self._handle is not None:
            self._library.tmesh_close(self._handle)
            self._handle = None
