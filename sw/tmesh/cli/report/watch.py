"""Progress of a long command: a bar on a terminal, and otherwise an occasional line."""

import contextlib
import datetime
import sys
import time
from collections.abc import Callable, Iterator
from typing import Protocol

from rich.console import Console
from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn

#: Seconds between two lines where there is no terminal.
SILENCE = 30.0


class Show(Protocol):
    """A callback that reports progress: the amount done, and a note to show beside it."""

    def __call__(self, done: float, note: str = "") -> None: ...


@contextlib.contextmanager
def watched(name: str, total: float) -> Iterator[Show]:
    """Show a progress bar from 0 to `total` in a `with` block; yield the callback that moves it."""
    console = Console(stderr=True)
    if not console.is_terminal:
        yield _lines(name, total)
        return
    columns = (
        TextColumn("{task.description}", markup=False),
        BarColumn(),
        TaskProgressColumn(),
        TextColumn("{task.fields[note]}", markup=False),
    )
    with Progress(*columns, console=console, transient=True) as bar:
        task = bar.add_task(name, total=total, note="")
        yield lambda done, note="": bar.update(task, completed=done, note=note)


@contextlib.contextmanager
def counted(total: int, note: Callable[[], str] = lambda: "") -> Iterator[Callable[[object], None]]:
    """Show the progress of `total` runs, and yield a callback to call after each run.

    The callback `note` returns extra text to append to each progress message.
    """
    start, done = time.monotonic(), 0
    with watched("runs", total) as show:

        def step(run: object) -> None:
            nonlocal done
            done += 1
            rate = done / max(time.monotonic() - start, 1e-3)
            left = datetime.timedelta(seconds=round((total - done) / rate))
            show(done, f"{done:,} of {total:,}, {rate:,.2f}/s, {left} left{note()}")

        yield step


def run_note(stage: str, seconds: float, limit: float, elapsed: float) -> str:
    """Return the text beside a simulation's progress bar: its stage, simulated time and speed.

    The run has simulated `seconds` of at most `limit`, in `elapsed` real seconds.
    """
    if not seconds:
        return "starting"
    rate = seconds / max(elapsed, 1e-3)
    return f"{stage}, {seconds:,.3f} s simulated (at most {limit:g}), {rate:.2g} × real time"


def peak_memory() -> int:
    """Return the peak resident memory, in bytes, of this process or any finished child."""
    import resource  # Windows lacks it, and needs only the progress bars

    peak = max(
        resource.getrusage(who).ru_maxrss
        for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)
    )
    return peak if sys.platform == "darwin" else 1024 * peak


def _lines(name: str, total: float) -> Show:
    """Return a callback that prints the progress as a line, at most every `SILENCE` seconds."""
    shown = time.monotonic()

    def show(done: float, note: str = "") -> None:
        nonlocal shown
        if time.monotonic() >= shown + SILENCE:
            shown = time.monotonic()
            print(f"{name}: {100 * done / total:.0f} %, {note}", file=sys.stderr, flush=True)

    return show
