"""`tmesh measure arena`: runs the protocol *rounds* against every kind of Byzantine agent."""

import dataclasses
import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from tmesh.simulation.campaigns import Campaign, Store
from tmesh.simulation.studies.cells import encode_cell
from tmesh.simulation.studies.measures import play_messages
from tmesh.simulation.swarm import Scenario
from tmesh.support.text import escape_controls
from tmesh_legacy.rounds.model.campaign import play_rounds


@dataclasses.dataclass(frozen=True)
class ArenaRow:
    """Statistics over the simulated runs of one scenario, with one attack and number of liars.

    Runs either simulate every message, or use the round model, which simulates none. These fields
    are shares of the runs:

    - decided: every honest agent got a certificate. In the round model: a quorum settled on one
      outcome, and the honest agents either were connected among themselves or had all settled.
    - stalled: not decided, although the honest agents were connected among themselves.
    - split: honest agents ended with different outcomes.
    - wrong: an honest agent ended with an outcome that the honest majority did not prefer.
    - followed: the honest majority got the outcome that it preferred.
    - stated: the outcome was the one that the agents' mean initial opinion favoured, lies included.
      This share omits near ties, where that mean is below a tenth of the strongest initial opinion
      that the rules allow. It is None if all runs were near ties.

    `rounds_p50` and `rounds_p95` are percentiles of the number of rounds, in the runs that decided.
    `excluded` is the largest number of honest agents that any run excluded as liars.

    Four fields are medians over the runs: `delays_p50` (messages on an agent's longest causal
    chain), `frames` (radio frames sent), `bytes` (sent by the whole swarm) and `seconds`. These
    four and `channel` are None in the round model.
    """

    protocol: str
    level: str
    topology: str
    channel: str | None
    agents: int
    majority: float
    adversary: str
    faulty: int
    seeds: int
    decided: float
    stalled: float
    split: float
    wrong: float
    followed: float
    stated: float | None
    rounds_p50: float | None
    rounds_p95: float | None
    generations: float
    excluded: int
    delays_p50: float | None = None
    frames: float | None = None
    bytes: float | None = None
    seconds: float | None = None
    k: int | None = None
    kappa: int | None = None
    #: The last epoch of any run; None if an earlier release stored the runs.
    epochs: int | None = None
    coin: str = dataclasses.field(default="signed", init=False)


def scenarios(
    base: Scenario,
    majorities: Sequence[float],
    faulty: Sequence[int],
    adversaries: Sequence[str],
) -> list[Scenario]:
    """Return a variant of `base` for each majority, number of Byzantine agents, and attack.

    A majority is the share of agents that prefer the same outcome. Duplicates are dropped.
    """
    variants = list[Scenario]()
    for majority, count in itertools.product(majorities, faulty):
        for name in adversaries if count else [""]:
            varied = {"majority": majority, "byzantine": {name: count} if count else {}}
            variants.append(base.varied(**varied))
    return list({variant.model_dump_json(): variant for variant in variants}.values())


class Arena:
    """Runs each scenario for many seeds, and collects statistics on the outcomes.

    A scenario runs in the round model, which simulates no messages, and then message by message on
    each of `channels`. Runs with a result in `store` are not repeated.
    """

    def __init__(
        self,
        scenarios: Sequence[Scenario],
        channels: Sequence[str],
        seeds: int,
        seed: int,
        store: Store | None = None,
    ) -> None:
        self._seeds, self._rows = seeds, list[tuple[Scenario, str | None, dict[str, Any]]]()
        for scenario in scenarios:
            self._rows.append((scenario, None, encode_cell(scenario)))
            for channel in dict.fromkeys(channels):
                self._rows.append(
                    (scenario, channel, encode_cell(scenario.varied(channel=channel)))
                )
        sweeps = [cell for _, channel, cell in self._rows if channel is None]
        runs = [cell for _, channel, cell in self._rows if channel is not None]
        self._rounds = Campaign(play_rounds, sweeps, range(seed, seed + seeds), store)
        self._messages = Campaign(play_messages, runs, range(seed, seed + seeds), store)

    @property
    def missing(self) -> int:
        """The number of runs without a result."""
        return len(self._rounds.missing) + len(self._messages.missing)

    def measure(self, done: Callable[[object], object]) -> None:
        """Simulate each run that has no stored result yet, and call `done` after each."""
        self._rounds.measure(done)
        self._messages.measure(done)

    def rows(self) -> list[ArenaRow]:
        """Return a row for each scenario and channel whose runs have all been measured."""
        rows = list[ArenaRow]()
        for scenario, channel, cell in self._rows:
            results = (self._rounds if channel is None else self._messages).results(cell)
            if len(results) == self._seeds:
                rows.append(_summarise_runs(scenario, channel, results))
        return rows


def _summarise_runs(
    scenario: Scenario, channel: str | None, ends: Sequence[Mapping[str, Any]]
) -> ArenaRow:
    rounds = [end["rounds"] for end in ends if end["decided"]]
    stated = [end["stated"] for end in ends if end["stated"] is not None]
    names, rules = list(scenario.byzantine), scenario.swarm_rules(16)
    return ArenaRow(
        protocol="t-mesh",
        level=rules.level,
        k=rules.k,
        kappa=rules.kappa,
        epochs=max((end["epochs"] for end in ends if "epochs" in end), default=None),
        topology=scenario.topology.kind,
        channel=channel,
        agents=scenario.agents,
        majority=scenario.majority,
        adversary=names[0] if names else "none",
        faulty=scenario.faulty,
        seeds=len(ends),
        decided=len(rounds) / len(ends),
        stalled=float(np.mean([end["joined"] and not end["decided"] for end in ends])),
        split=float(np.mean([end["split"] for end in ends])),
        wrong=float(np.mean([end["wrong"] for end in ends])),
        followed=float(np.mean([end["followed"] for end in ends])),
        stated=float(np.mean(stated)) if stated else None,
        rounds_p50=_quantile(rounds, 0.5),
        rounds_p95=_quantile(rounds, 0.95),
        generations=float(np.median([end["generations"] for end in ends])),
        excluded=max(end["excluded"] for end in ends),
        **{
            key: _quantile([end[name] for end in ends if name in end], 0.5)
            for key, name in (
                ("delays_p50", "delays"),
                ("frames", "frames"),
                ("bytes", "bytes"),
                ("seconds", "seconds"),
            )
        },
    )


def _quantile(values: Sequence[float], q: float) -> float | None:
    return float(np.quantile(values, q)) if values else None


def table(measured: Sequence[ArenaRow]) -> Iterator[str]:
    """Yield the lines of a Markdown table of results, with a row for each swarm and attack.

    Percentages are shares of the runs, and the other figures are medians.
    """
    titles = ("decided, %", "right, %", "rounds", "kB per agent", "seconds")
    yield f"| swarm | Byzantine agents | {' | '.join(titles)} |"
    yield f"|---|---|{'--:|' * len(titles)}"
    for row in measured:
        liars = f"{row.faulty} {escape_controls(row.adversary)}" if row.faulty else "none"
        size = None if row.bytes is None else row.bytes / row.agents / 1000
        figures = [f"{100 * row.decided:.0f}", f"{100 * row.followed:.0f}"]
        figures += [
            "–" if figure is None else format(figure, form)
            for figure, form in ((row.rounds_p50, ".0f"), (size, ",.0f"), (row.seconds, ".2f"))
        ]
        kappa = f", κ = {row.kappa}" if len({each.kappa for each in measured}) > 1 else ""
        yield f"| {_describe_swarm(row)}{kappa} | {liars} | {' | '.join(figures)} |"
    split = sum(round(row.split * row.seeds) for row in measured)
    yield f"\nRuns in which honest agents got different outcomes: {split}"


def _describe_swarm(row: ArenaRow) -> str:
    """Label a row of results with its mesh topology, initial opinions and channel.

    Initial opinions appear as the percentages for and against, such as 60/40. The audit level is
    added unless it is the default.
    """
    percent = round(100 * row.majority)
    parts = [row.topology, f"{percent}/{100 - percent}" if percent < 100 else "unanimous"]
    if row.channel is not None:
        parts.append(row.channel)
    if row.level != "closure":
        parts.append(row.level)
    return ", ".join(parts)
