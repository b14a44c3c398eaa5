"""Groups of runs for one worker.

A task costs a Dask cluster milliseconds, and so does a short run. Runs therefore travel in chunks.
"""

import json
import time
import traceback
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from tmesh.errors import InvalidInput

#: A measurement: a cell and a seed in, a JSON value out. Worker processes import it, so it is a
#: function of a module. Its result is kept, so it depends on cell and seed alone.
Measure = Callable[[Mapping[str, Any], int], Any]

#: Seconds after which a worker begins no further run of a chunk.
SECONDS = 2.0


class Run(NamedTuple):
    """One run. `key` is a digest of function, cell, seed and code."""

    cell: Mapping[str, Any]
    seed: int
    key: str


class Answer(NamedTuple):
    """The results of the first runs of a chunk, and the seconds that they took.

    `error` is the exception of the next run, if that run failed.
    """

    results: list[Any]
    seconds: float
    error: Exception | None = None


def as_json(name: str, value: object) -> str:
    """A value as JSON with sorted keys. Raises `InvalidInput`, which names the value."""
    try:
        return json.dumps(value, sort_keys=True, allow_nan=False)
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidInput(f"{name}: no JSON value: {error}") from None


def work(measure: Measure, chunk: Sequence[Run]) -> Answer:
    """Measure the runs of a chunk for `SECONDS`, or until a run fails."""
    start, results = time.monotonic(), list[Any]()
    for run in chunk:
        try:
            results.append(json.loads(as_json("result", measure(run.cell, run.seed))))
        except Exception as error:
            error.add_note(traceback.format_exc())  # a traceback does not leave its process
            error.add_note(f"in the run of cell {dict(run.cell)} with seed {run.seed}")
            return Answer(results, time.monotonic() - start, error)
        if time.monotonic() - start >= SECONDS:
            break
    return Answer(results, time.monotonic() - start)


class Backlog:
    """Cuts the waiting runs into chunks, of which `slots` are in progress at a time.

    `finished` counts the runs with a result, and `busy` their seconds.
    """

    def __init__(self, runs: Iterable[Run], slots: int) -> None:
        self._runs, self.slots = deque(runs), slots
        self.finished, self.busy = 0, 0.0
        self._fitting = 1  # runs in `SECONDS`, at the pace of the last answer

    def take(self) -> list[Run]:
        """The next chunk, which is empty if no run waits.

        The first chunks are short, because the pace is still unknown. The last chunks are
        short, so all workers end together.
        """
        waiting = len(self._runs)
        size = max(1, min(self._fitting, self.finished // self.slots, waiting // self.slots))
        return [self._runs.popleft() for _ in range(min(size, waiting))]

    def settle(self, chunk: Sequence[Run], answer: Answer) -> None:
        """Count an answer, and take back the runs that it lacks."""
        count = len(answer.results)
        self._runs.extendleft(reversed(chunk[count:]))
        self.finished += count
        self.busy += answer.seconds
        self._fitting = int(count * SECONDS / max(answer.seconds, 1e-6))
