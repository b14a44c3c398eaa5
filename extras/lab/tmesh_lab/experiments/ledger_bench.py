"""The bench of `tmesh measure ledger`: one core, and swarms' folders for any release."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from tmesh.consensus.genesis import SectionRules
from tmesh.node import testnet
from tmesh.support.errors import ToolError
from tmesh_lab.experiments import ledger_history, live

NODES = 4

#: Python, without the working directory on its path.
PYTHON = sys.executable, "-P"


class LedgerBench:
    """Makes swarms in the folder `place`. A `checkout` of None stands for this release.

    `leave_core` moves the calling process to the other cores.
    """

    def __init__(self, leave_core: Callable[[], None], place: Path) -> None:
        self.leave_core = leave_core
        self.ports = iter(live.PORTS)
        self._place = place
        #: A swarm with a history, by the checkout that has written it and by its blocks.
        self._originals: dict[tuple[Path | None, int], Path] = {}

    def build_environment(self, checkout: Path | None) -> dict[str, str]:
        """Return the environment in which `PYTHON` runs a release."""
        # An installed node has its bytecode. The first node writes it, outside the checkouts.
        environment = {"PYTHONPYCACHEPREFIX": str(self._place / "bytecode")} | dict(os.environ)
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        if checkout is not None:
            tops = "sw", "extras/robots", "extras/legacy"  # 0.13.0 also has the last
            sources = (checkout.absolute() / top for top in tops)
            environment["PYTHONPATH"] = os.pathsep.join(map(str, sources))
        return environment

    def run_python(self, checkout: Path | None, *arguments: object) -> None:
        """Run a program of a release to its end. Raises `ToolError` if it fails."""
        words = list(map(str, arguments))
        environment = self.build_environment(checkout)
        done = subprocess.run([*PYTHON, *words], capture_output=True, text=True, env=environment)
        if done.returncode:
            raise ToolError(f"`python {' '.join(words)}` has failed: {done.stderr}")

    @contextlib.contextmanager
    def make_folders(
        self, checkout: Path | None, blocks: int = 0, *, has_ledger: bool = True
    ) -> Iterator[list[Path]]:
        """Yield the folders of a swarm. Each release signs a history once, which is then copied.

        Swarms with the same history share their ports, so only one of them can run at a time.
        """
        with tempfile.TemporaryDirectory(dir=self._place) as place:
            if not blocks:
                yield self._draft_swarm(Path(place), has_ledger=has_ledger)
                return
            if (checkout, blocks) not in self._originals:
                original = Path(tempfile.mkdtemp(dir=self._place))
                folders = self._draft_swarm(original, has_ledger=True)
                self.run_python(checkout, ledger_history.__file__, blocks, *folders)
                self._originals[checkout, blocks] = original
            shutil.copytree(self._originals[checkout, blocks], place, dirs_exist_ok=True)
            os.sync()  # Linux counts no write to a page that the copy has left dirty
            # The copy lies in the cache in pages of up to 2 MB, and any write would count as one.
            for path in Path(place).glob("*/*.ledger") if hasattr(os, "posix_fadvise") else ():
                with path.open("rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            yield [Path(place, str(node)) for node in range(NODES)]

    def _draft_swarm(self, place: Path, *, has_ledger: bool) -> list[Path]:
        rules = SectionRules.draft(witnesses=2, ledger=has_ledger)
        return testnet.folders(place, NODES, next(self.ports), rules=rules)


@contextlib.contextmanager
def open_bench() -> Iterator[LedgerBench]:
    """Yield a bench, and keep this process and its children on one core meanwhile."""
    # The state must lie on a disk, and the folder for temporary files may be in memory.
    with _pin_to_one_core() as leave_core, tempfile.TemporaryDirectory(dir=".") as place:
        yield LedgerBench(leave_core, Path(place).absolute())


@contextlib.contextmanager
def _pin_to_one_core() -> Iterator[Callable[[], None]]:
    """Keep this process and its children on one core. Yield a call that moves to the others."""
    if not (hasattr(os, "sched_getaffinity") and hasattr(os, "sched_setaffinity")):
        raise ToolError("this measurement needs Linux, to keep all nodes on one core")
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)})
    try:
        yield partial(os.sched_setaffinity, 0, cores - {max(cores)} or cores)
    finally:
        os.sched_setaffinity(0, cores)
