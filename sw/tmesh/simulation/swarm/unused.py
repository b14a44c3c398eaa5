"""Finding the keys of a scenario that have no effect on its run, to warn the user."""

from collections.abc import Iterable, Iterator

from tmesh.simulation.network import PROFILES, GilbertElliott
from tmesh.simulation.network.topology import REGULAR
from tmesh.simulation.swarm.scenario import Scenario

#: Dotted keys, separated by spaces, and the reason why they have no effect.
_Finding = tuple[str, str]


def find_unused_keys(scenario: Scenario) -> dict[str, str]:
    """Return the keys that would have no effect in a scenario, each with the reason.

    Keys are dotted, as in `topology.radius`, and are listed even if the scenario does not set them.
    """
    checks = (_check_beliefs, _check_mesh, _check_channel, _check_times, _check_protocol)
    findings = (finding for check in checks for finding in check(scenario))
    return {key: reason for keys, reason in findings for key in keys.split()}


def find_unused_settings(scenario: Scenario) -> dict[str, str]:
    """Return the keys that a scenario sets but that have no effect, each with the reason."""
    unused = find_unused_keys(scenario)
    return {key: reason for key, reason in unused.items() if _is_set(scenario, key)}


def describe_unused(reasons: dict[str, str]) -> list[str]:
    """Return a warning line for each unused key, given the reasons by key."""
    return [f"{key} has no effect: {reason}" for key, reason in reasons.items()]


def _is_set(scenario: Scenario, key: str) -> bool:
    if key.startswith("channel.") and any(scenario.channel is p for p in PROFILES.values()):
        return False
    table: object = scenario
    for name in key.split("."):
        if isinstance(table, tuple):  # only entries that exist are unused
            return True
        if isinstance(table, dict):
            return name in table
        if name not in getattr(table, "model_fields_set", ()):
            return False
        table = getattr(table, name)
    return True


def _check_beliefs(scenario: Scenario) -> Iterator[_Finding]:
    if scenario.evidence is not None:
        yield "majority confidence noise", "the file `evidence` replaces it"
    elif not scenario.confidence:
        yield "majority", "with confidence = 0, no agent prefers an outcome"


def _check_mesh(scenario: Scenario) -> Iterator[_Finding]:
    topology = scenario.topology
    if scenario.edges is not None:
        kind = "" if topology.kind == "edges" else "topology.kind"
        yield f"{kind} topology.radius topology.hops", "the file `edges` replaces it"
    elif topology.kind != "geometric":
        yield "topology.radius", f"a {topology.kind} mesh has no radius"
    if scenario.edges is None and topology.kind not in REGULAR:
        yield "topology.hops", f"a {topology.kind} mesh has no hops"
    if not topology.speed:
        yield "topology.refresh", "the mesh does not move"


def _check_channel(scenario: Scenario) -> Iterator[_Finding]:
    channel = scenario.channel
    if type(channel) is not GilbertElliott:
        return
    if not channel.spread:
        yield "channel.sigma", "with spread = 0, all delays are equal"
    elif channel.delay != "lognormal":
        yield "channel.sigma", f"a {channel.delay} delay has no shape"
    if not channel.worsen:
        yield "channel.burst_loss channel.recover", "with worsen = 0, no link becomes bad"


def _check_times(scenario: Scenario) -> Iterator[_Finding]:
    for number, partition in enumerate(scenario.partitions):
        if partition.start > scenario.seconds:
            yield f"partitions.{number}", f"the run ends after {scenario.seconds:g} s, before it"
        elif partition.start == partition.end:
            yield f"partitions.{number}", "it ends when it starts"


def _check_protocol(scenario: Scenario) -> Iterable[_Finding]:
    return scenario.protocol.list_unused()
