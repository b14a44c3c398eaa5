"""*Rounds* in the simulator: the checks, run and metrics of a scenario without questions."""

import dataclasses
from collections.abc import Callable, Iterator
from typing import Any

import networkx as nx
import numpy as np

from tmesh.core.devices import Device, open_device
from tmesh.simulation.network import RadioChannel
from tmesh.simulation.swarm.limits import check_size
from tmesh.simulation.swarm.protocols import CampaignModel, RunReport
from tmesh.simulation.swarm.scenario import BEAT, Scenario
from tmesh.simulation.swarm.subsets import MOST_DECISIONS
from tmesh.support.deprecation import warn_deprecated
from tmesh.support.errors import InvalidInput
from tmesh_legacy.first_release.progress import ProgressRow
from tmesh_legacy.rounds.adversaries import kind
from tmesh_legacy.rounds.model.campaign import ROUND_MODEL
from tmesh_legacy.rounds.rules import SwarmRules
from tmesh_legacy.rounds.swarm.result import Result
from tmesh_legacy.rounds.swarm.runner import World

#: Limits of agents × decisions, and of agents × decisions × outcomes.
MAX_DELIBERATIONS, MAX_PROBABILITIES = 1 << 20, 1 << 24


@dataclasses.dataclass(frozen=True)
class SimulatedRounds:
    """Implements `SimulatedProtocol` for a scenario without a question."""

    scenario: Scenario

    arithmetic = 1

    @property
    def report(self) -> RunReport:
        from tmesh_legacy.rounds.report.run_report import RoundsReport  # loads the command line

        return RoundsReport()

    def build_rules(self, f: int) -> SwarmRules:
        """Return the scenario's rules, for opinions with `f` fraction bits."""
        beat = BEAT * self.scenario.channel.mean
        try:
            return SwarmRules.model_validate({"beat": beat, **self.scenario.rules, "f": f})
        except InvalidInput as error:
            raise InvalidInput(f"rules: {error}") from None

    def check(self) -> None:
        scenario, decisions = self.scenario, self._count_decisions()
        check_size("agents × decisions", scenario.agents * decisions, MAX_DELIBERATIONS)
        probabilities = scenario.agents * decisions * scenario.outcomes
        check_size("agents × decisions × outcomes", probabilities, MAX_PROBABILITIES)
        self.build_rules(16)
        if isinstance(scenario.channel, RadioChannel):
            raise InvalidInput("channel: a shared radio needs a scenario with a [question]")
        if not decisions:
            raise InvalidInput("decisions: there are none")
        if decisions > MOST_DECISIONS:
            raise InvalidInput(
                f"decisions: {decisions:,} with those of subsets, over {MOST_DECISIONS:,}"
            )
        names = [subset.name for subset in scenario.subsets]
        for subset in scenario.subsets:
            if names.count(subset.name) > 1:
                raise InvalidInput(f"subsets: two are called {subset.name!r}")
            if not (last := max(subset.agents)) < scenario.agents:
                raise InvalidInput(f"subsets: {subset.name}: there is no agent {last}")

    def find_adversary(self, name: str) -> type:
        try:
            return kind(name)
        except InvalidInput as error:
            raise InvalidInput(f"{error}; a scenario without [question] runs rounds") from None

    def list_unused(self) -> Iterator[tuple[str, str]]:
        if self._count_decisions() == 1:
            yield "successive", "there is only one decision"
        rules = self.build_rules(16)
        if rules.amplify != "purify":
            yield "rules.kappa", 'only amplify = "purify" takes a power'
        if rules.level != "sampled":
            yield "rules.spot rules.horizon", 'it belongs to level = "sampled"'

    def run(
        self, device: Device, seed: int, progress: Callable[[dict[str, float]], object] | None
    ) -> Result:
        if device.info.arithmetic == "float64":
            advice = "`model` runs instead, since agents sign exact bits"
            warn_deprecated("a run on `reference`", advice)
            with open_device("model", device.config) as exact:
                return self.run(exact, seed, progress)
        report = None if progress is None else lambda row: progress(ProgressRow(row))
        return World(self.scenario, device, seed).run(report)

    def measure(self, result: Result) -> dict[str, Any]:
        outcomes = result.outcomes[0, ~result.byzantine & result.members[0]]
        distinct = set(outcomes[outcomes >= 0].tolist())
        return {
            "decided": result.decided == 1,
            "joined": _are_honest_connected(result),
            "split": len(distinct) > 1,
            "wrong": bool(distinct - {int(result.preferred[0])}),
            "followed": bool(result.outcome == result.preferred[0]),
            "stated": bool(result.outcome == result.stated[0]) if result.margin >= 0.1 else None,
            "rounds": result.rounds,
            "generations": result.generations,
            "excluded": len(result.wrongly_excluded),
            "epochs": result.epochs,
            "delays": result.delays,
            "frames": result.frames,
            "bytes": sum(result.bytes.values()),
            "seconds": result.seconds,
        }

    def get_round_model(self) -> CampaignModel:
        return ROUND_MODEL

    def _count_decisions(self) -> int:
        return self.scenario.decisions + sum(subset.decisions for subset in self.scenario.subsets)


def _are_honest_connected(result: Result) -> bool:
    """Return whether a run's mesh stays connected when its Byzantine agents are removed."""
    honest = np.nonzero(~result.byzantine)[0].tolist()
    if result.genesis.links is None:
        return True
    return bool(nx.is_connected(nx.Graph(result.genesis.links).subgraph(honest)))
