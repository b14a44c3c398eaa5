"""`tmesh campaign`: all combinations of some values of a scenario, with many seeds."""

import contextlib
import itertools
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Executor
from pathlib import Path
from typing import Annotated, Any, Literal, Self

import numpy as np
from pydantic import BeforeValidator, Field

from tmesh.campaigns import Campaign, Effort, Run, Store, spawn_seeds
from tmesh.errors import InvalidInput, LinkError, ToolError
from tmesh.extras import suggest_install
from tmesh.report.arena import cell_of, play_messages, play_rounds
from tmesh.report.picture import check_suffix
from tmesh.settings import Settings, read_toml, within
from tmesh.swarm import Scenario

#: The columns of results after the varied keys and the seed, with their units.
METRICS = {
    "decided": "all honest agents have a certificate",
    "followed": "most honest agents got the outcome that they preferred",
    "split": "honest agents got different outcomes",
    "rounds": "statements that an agent made",
    "generations": "starts of the averaging. A proof against an agent causes another one",
    "bytes": "bytes that all agents sent",
    "seconds": "simulated seconds until the last honest agent has a certificate",
}

#: Results that only runs with messages have.
ONLY_MESSAGES = ("bytes", "seconds")

#: The most values of a key.
MOST_VALUES = 10_000

Finite = Annotated[float, Field(allow_inf_nan=False)]


class Steps(Settings):
    """Equal steps."""

    first: Finite
    last: Finite
    step: Annotated[Finite, Field(gt=0)]

    def values(self) -> list[float]:
        """All of them, whole numbers as such."""
        count = math.floor((self.last - self.first) / self.step + 1e-9) + 1
        if not 1 <= count <= MOST_VALUES:
            raise InvalidInput(f"steps: {count:,} values")
        some = (round(self.first + self.step * one, 12) for one in range(count))
        return [int(one) if one.is_integer() else one for one in some]


def _listed(values: Any) -> Any:
    return Steps(**values).values() if isinstance(values, dict) else values


Values = Annotated[
    tuple[Any, ...],
    BeforeValidator(_listed),
    Field(min_length=1, max_length=MOST_VALUES, strict=False),
]


class Study(Settings):
    """A campaign file."""

    scenario: str = ""
    """Scenario file that is varied; by default the shipped one."""
    model: Literal["rounds", "messages"] = "messages"
    """Whether runs are simulated message by message, or in synchronous rounds, which is faster."""
    seeds: Annotated[int, Field(ge=1)] = 10
    """Runs of each combination."""
    vary: Annotated[dict[str, Values], Field(min_length=1)]
    """Keys of the scenario, such as `majority` or `byzantine.stubborn`, with the values of each: a
    list, or equal steps as `{ first = 0, last = 12, step = 3 }`."""

    @classmethod
    def load(cls, path: Path) -> Self:
        """Read a file. Raises `InvalidInput` with file, key and reason."""
        values = read_toml(path)
        if isinstance(values.get("scenario"), str):
            values["scenario"] = str(path.parent / values["scenario"])
        with within(path):
            return cls(**values)

    def combinations(self) -> Iterator[tuple[dict[str, Any], Scenario]]:
        """Each combination of values, and its scenario."""
        base = Scenario.load(self.scenario) if self.scenario else Scenario.default()
        for values in itertools.product(*self.vary.values()):
            chosen, scenario = dict(zip(self.vary, values, strict=True)), base
            for key, value in chosen.items():
                scenario = _changed(scenario, key, value)
            yield chosen, scenario


def _changed(scenario: Scenario, key: str, value: Any) -> Scenario:
    name, _, inner = key.partition(".")
    if name not in type(scenario).model_fields:
        raise InvalidInput(f"vary: a scenario has no key {name!r}")
    if not inner:
        return scenario.varied(**{name: value})
    table = getattr(scenario, name)
    if not isinstance(table, Mapping):
        table = table.model_dump() if isinstance(table, Settings) else {}
    fields = {**table, inner: value}
    if name == "byzantine":  # no agents of a kind are no entry
        fields = {kind: some for kind, some in fields.items() if some}
    return scenario.varied(**{name: fields})


class Runs:
    """The runs of a study. Those with a result in `store` are not measured again."""

    def __init__(self, study: Study, store: Store, seed: int = 0) -> None:
        # All combinations share the seeds, so they are compared on the same meshes.
        self._seeds = spawn_seeds(seed, study.seeds)
        self._cells = [(chosen, one, cell_of(one)) for chosen, one in study.combinations()]
        cells = [cell for *_, cell in self._cells]
        play = play_messages if study.model == "messages" else play_rounds
        self._campaign = Campaign(play, cells, self._seeds, store)
        self._new = self._decided = 0

    @property
    def missing(self) -> int:
        """Runs without a result."""
        return len(self._campaign.missing)

    @property
    def decided(self) -> float:
        """The share of the newly measured runs that decided."""
        return self._decided / max(1, self._new)

    def measure(self, done: Callable[[object], object], workers: str = "") -> Effort:
        """Measure them. workers: the number of processes, by default one for each core; or the
        address of a Dask scheduler."""

        def count(run: Run) -> None:
            self._new += 1
            self._decided += self._campaign.result(run)["decided"]
            done(run)

        if workers.isdecimal() or not workers:
            return self._campaign.measure(count, workers=int(workers) if workers else None)
        with _cluster(workers) as (executor, threads):
            return self._campaign.measure(count, executor, threads)

    def rows(self) -> Iterator[dict[str, Any]]:
        """A row for each run, once all are measured."""
        for chosen, _, cell in self._cells:
            for seed, found in zip(self._seeds, self._campaign.results(cell), strict=True):
                yield {**chosen, "seed": seed, **{key: found.get(key) for key in METRICS}}

    def table(self) -> Iterator[str]:
        """Lines of Markdown, one for each combination. Figures without a share are medians."""
        yield "| values | runs | decided, % | right, % | rounds | kB per agent | seconds |"
        yield "|---|--:|--:|--:|--:|--:|--:|"
        for chosen, scenario, cell in self._cells:
            some = self._campaign.results(cell)
            sizes = [one["bytes"] / scenario.agents / 1e3 for one in some if "bytes" in one]
            figures = [
                f"{len(some)}",
                *(_mean([100 * one[key] for one in some]) for key in ("decided", "followed")),
                _median([one["rounds"] for one in some], ".0f"),
                _median(sizes, ",.0f"),
                _median([one["seconds"] for one in some if "seconds" in one], ".2f"),
            ]
            name = ", ".join(f"{key} {value}" for key, value in chosen.items())
            yield f"| {name} | {' | '.join(figures)} |"


def check_picture(study: Study, metric: str, path: Path) -> None:
    """Refuse a picture that cannot be drawn, before the campaign."""
    check_suffix(path)
    if metric not in METRICS:
        raise InvalidInput(f"metric: {metric!r} is none of {', '.join(METRICS)}")
    if study.model == "rounds" and metric in ONLY_MESSAGES:
        raise InvalidInput(f"metric: runs in rounds have no {metric}")


def _mean(values: Sequence[float]) -> str:
    return f"{np.mean(values):.0f}" if values else "–"


def _median(values: Sequence[float], form: str) -> str:
    return format(float(np.median(values)), form) if values else "–"


@contextlib.contextmanager
def _cluster(address: str) -> Iterator[tuple[Executor, int]]:
    try:
        from distributed import Client
    except ImportError as error:
        raise ToolError(f"workers: Dask is missing: {suggest_install('cluster')}") from error
    try:
        client = Client(address, timeout=10)  # type: ignore[no-untyped-call]
    except (OSError, ValueError) as error:
        raise LinkError(f"workers: {address}: {error}") from None
    with client:
        count = sum(client.nthreads().values())  # type: ignore[no-untyped-call]
        if not count:
            raise LinkError(f"workers: {address}: the scheduler has no workers")
        yield client.get_executor(pure=False), count  # type: ignore[no-untyped-call]
