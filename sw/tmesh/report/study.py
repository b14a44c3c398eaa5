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
from tmesh.experiments.cells import encode_cell
from tmesh.experiments.questions import name_columns, play_questions
from tmesh.extras import suggest_install
from tmesh.report.arena import play_messages, play_rounds
from tmesh.settings import Settings, read_toml, within
from tmesh.swarm import Scenario
from tmesh.swarm.scenario import is_shipped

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

#: Results that runs with a question lack.
ONLY_ROUNDS = ("rounds", "generations")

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
    """Scenario file that is varied, or a shipped one: `frames`, or `default` if omitted."""
    model: Literal["rounds", "messages"] = "messages"
    """Whether runs are simulated message by message, or in synchronous rounds, which is faster."""
    seeds: Annotated[int, Field(ge=1)] = 10
    """Runs of each combination."""
    vary: Annotated[dict[str, Values], Field(min_length=1)]
    """Keys of the scenario, such as `byzantine.stubborn` or `question.then.noise`, with the values
    of each: a list, or equal steps as `{ first = 0, last = 12, step = 3 }`."""

    @classmethod
    def load(cls, path: Path) -> Self:
        """Read a file. Raises `InvalidInput` with file, key and reason."""
        values = read_toml(path)
        if isinstance(name := values.get("scenario"), str) and not is_shipped(name, path.parent):
            values["scenario"] = str(path.parent / name)
        with within(path):
            return cls(**values)

    def combinations(self) -> Iterator[tuple[dict[str, Any], Scenario]]:
        """Each combination of values, and its scenario."""
        base = Scenario.find(self.scenario) if self.scenario else Scenario.default()
        for values in itertools.product(*self.vary.values()):
            chosen, scenario = dict(zip(self.vary, values, strict=True)), base
            for key, value in chosen.items():
                scenario = _changed(scenario, key, value)
            if scenario.question is not None and self.model == "rounds":
                raise InvalidInput('model: a scenario with a question needs "messages"')
            yield chosen, scenario

    def list_question_columns(self) -> list[str]:
        """List the columns that the scenarios' questions add to the results."""
        return max((name_columns(varied.question) for _, varied in self.combinations()), key=len)


def _changed(scenario: Scenario, key: str, value: Any) -> Scenario:
    name, _, inner = key.partition(".")
    if name not in type(scenario).model_fields:
        raise InvalidInput(f"vary: a scenario has no key {name!r}")
    if not inner:
        return scenario.varied(**{name: value})
    fields = _replace_key(getattr(scenario, name), inner, value)
    if name == "byzantine":  # no agents of a kind are no entry
        fields = {kind: agents for kind, agents in fields.items() if agents}
    return scenario.varied(**{name: fields})


def _replace_key(table: object, key: str, value: Any) -> dict[str, Any]:
    """Return the entries of a table with a new value. A dotted key leads into a nested table."""
    if not isinstance(table, Settings):  # free keys, such as a class's name, may contain dots
        return {**(table if isinstance(table, Mapping) else {}), key: value}
    name, _, inner = key.partition(".")
    entry = _replace_key(getattr(table, name, None), inner, value) if inner else value
    return {**table.model_dump(), name: entry}


class Runs:
    """The runs of a study. Those with a result in `store` are not measured again."""

    def __init__(self, study: Study, store: Store, seed: int = 0) -> None:
        # All combinations share the seeds, so they are compared on the same meshes.
        self._seeds = spawn_seeds(seed, study.seeds)
        self._cells = [(chosen, one, encode_cell(one)) for chosen, one in study.combinations()]
        cells = [cell for *_, cell in self._cells]
        play = play_messages if study.model == "messages" else play_rounds
        self._question_columns = study.list_question_columns()
        if self._question_columns:
            play = play_questions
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
        columns = [*METRICS, *self._question_columns]
        for chosen, _, cell in self._cells:
            for seed, figures in zip(self._seeds, self._campaign.results(cell), strict=True):
                yield {**chosen, "seed": seed, **{key: figures.get(key) for key in columns}}

    def table(self) -> Iterator[str]:
        """Lines of Markdown, one for each combination. Figures without a share are medians."""
        errors = [key for key in self._question_columns if key.split(".")[-1] == "error"]
        keys, form = (errors, ".2f") if errors else (["rounds"], ".0f")
        titles = ["runs", "decided, %", "right, %", *keys, "kB per agent", "seconds"]
        yield f"| values | {' | '.join(titles)} |"
        yield "|---|" + "--:|" * len(titles)
        for chosen, scenario, cell in self._cells:
            runs = self._campaign.results(cell)
            figures = [
                f"{len(runs)}",
                *(_mean(_collect_figures(runs, key, 100)) for key in ("decided", "followed")),
                *(_median(_collect_figures(runs, key), form) for key in keys),
                _median(_collect_figures(runs, "bytes", 1e-3 / scenario.agents), ",.0f"),
                _median(_collect_figures(runs, "seconds"), ".2f"),
            ]
            name = ", ".join(f"{key} {value}" for key, value in chosen.items())
            yield f"| {name} | {' | '.join(figures)} |"


def check_picture(study: Study, metric: str, path: Path) -> None:
    """Refuse a picture that cannot be drawn, before the campaign."""
    from tmesh.report.picture import check_suffix  # a campaign alone needs no Matplotlib

    check_suffix(path)
    known = list(METRICS)
    if columns := study.list_question_columns():
        known = [name for name in known if name not in ONLY_ROUNDS] + columns
    if metric not in known:
        raise InvalidInput(f"metric: {metric!r} is none of {', '.join(known)}")
    if study.model == "rounds" and metric in ONLY_MESSAGES:
        raise InvalidInput(f"metric: runs in rounds have no {metric}")


def _collect_figures(runs: Sequence[Mapping[str, Any]], key: str, scale: float = 1) -> list[float]:
    return [scale * run[key] for run in runs if run.get(key) is not None]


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
