"""Batches a campaign's runs into chunks, each of which is one task for a worker.

A Dask cluster spends milliseconds to schedule a task, which is as long as a short run takes.
Sending many runs in one task spreads that overhead.
"""

import copy
import json
import time
import traceback
from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from tmesh.simulation.campaigns.code import Code, Measure, check_code
from tmesh.simulation.campaigns.failures import PackedError, pack_error
from tmesh.support.errors import InvalidInput, SimulationError

#: Seconds after which a worker begins no further run of a chunk.
SECONDS = 2.0


class Run(NamedTuple):
    """One call of a campaign's function, with the parameter set `cell` and a `seed`.

    `key` names the call's stored result. It is a hash of the function's name, the parameters, the
    seed and the source code.
    """

    cell: Mapping[str, Any]
    seed: int
    key: str


class ChunkReply(NamedTuple):
    """A worker's reply to a batch of runs: the finished results, in order, and the seconds spent.

    The worker may stop before the end of the batch. If a run failed, `error` is its exception.
    """

    results: list[Any]
    seconds: float
    error: Exception | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        packed = None if self.error is None else pack_error(self.error)
        return _unpack_answer, (self.results, self.seconds, packed)


def _unpack_answer(results: list[Any], seconds: float, packed: PackedError | None) -> ChunkReply:
    return ChunkReply(results, seconds, None if packed is None else packed.unpack())


def as_json(name: str, value: object) -> str:
    """Encode `value` as JSON with sorted keys.

    Raises `InvalidInput` if that is impossible; `name` labels the value in the error message.
    """
    try:
        return json.dumps(value, sort_keys=True, allow_nan=False)
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidInput(f"{name}: no JSON value: {error}") from None


def work(measure: Measure, chunk: Sequence[Run], code: Code | None = None) -> ChunkReply:
    """Call the campaign's function `measure` for each run in `chunk`, and return the results.

    The worker skips the remaining runs once a run fails, or two seconds (`SECONDS`) have passed.
    `code` is the fingerprint of the campaign's source code. If the worker has loaded different
    code, the returned `ChunkReply` holds an error and no results.
    """
    if code is None:
        return _measure_chunk(measure, chunk)
    try:
        check_code(measure, code)
        answer = _measure_chunk(measure, chunk)
        check_code(measure, code)  # a run may have imported more
    except SimulationError as error:
        return ChunkReply([], 0.0, error)
    return answer


def _measure_chunk(measure: Measure, chunk: Sequence[Run]) -> ChunkReply:
    start, results = time.monotonic(), list[Any]()
    for run in chunk:
        try:
            # A function that changes its cell must not change the next run.
            result = measure(copy.deepcopy(run.cell), run.seed)
            results.append(json.loads(as_json("result", result)))
        except (Exception, SystemExit) as raised:
            is_exit = isinstance(raised, SystemExit)  # it would end the campaign without a word
            error: Any = SimulationError(f"a run raised {raised!r}") if is_exit else raised
            error.add_note(traceback.format_exc())  # a traceback does not leave its process
            error.add_note(f"in the run of cell {dict(run.cell)} with seed {run.seed}")
            return ChunkReply(results, time.monotonic() - start, error)
        if time.monotonic() - start >= SECONDS:
            break
    return ChunkReply(results, time.monotonic() - start)


class Backlog:
    """A campaign's queue of waiting runs, which hands them out in batches for the workers.

    `slots` is the number of batches in progress at a time. `finished` counts the runs with a
    result, and `busy` sums the seconds that the workers spent.
    """

    def __init__(self, runs: Iterable[Run], slots: int) -> None:
        self._runs, self.slots = deque(runs), slots
        self.finished, self.busy = 0, 0.0
        self._fitting = 1  # runs in `SECONDS`, at the pace of the last answer

    def take(self) -> list[Run]:
        """Remove and return the next batch of runs, which is empty if no run waits.

        Early batches are small, because the time per run is still unknown. The last batches are
        small too, so that all workers finish together.
        """
        waiting = len(self._runs)
        size = max(1, min(self._fitting, self.finished // self.slots, waiting // self.slots))
        return [self._runs.popleft() for _ in range(min(size, waiting))]

    def settle(self, chunk: Sequence[Run], answer: ChunkReply) -> None:
        """Record a worker's answer, and requeue the chunk's runs that have no result."""
        count = len(answer.results)
        self._runs.extendleft(reversed(chunk[count:]))
        self.finished += count
        self.busy += answer.seconds
        self._fitting = int(count * SECONDS / max(answer.seconds, 1e-6))
