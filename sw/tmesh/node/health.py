"""Whether a node hears enough members to decide, in the whole swarm and in each of its teams."""

from collections.abc import Mapping
from typing import Any

from tmesh.consensus.finality.slot import Deciders, Slot
from tmesh.consensus.teams.rounds import name_team

#: The seconds after which a caller is told what its decision waits for.
PATIENCE = 5.0


def describe_quorum(deciders: Deciders, reachable: int) -> dict[str, Any]:
    """Return the entries of a status for `deciders`, of which so many are `reachable`."""
    needed = deciders.needed
    return {"quorum": needed, "reachable": reachable, "has_quorum": reachable >= needed}


def describe_witnesses(witnesses: int, needed: int) -> str:
    """Say that a slot lacks evidence, and how it gets more."""
    return f"{witnesses} of {needed} needed members have given evidence, by `decide` or `believe`"


def explain_wait(
    status: Mapping[str, Any], resource: str = "", otherwise: str = "", number: int | None = None
) -> str:
    """Return the likely reason why a certificate of `resource` is late, from a node's `status`.

    If that shows no fault, the reason is `otherwise`, and by default a lack of evidence. A
    `number` of None stands for any.
    """
    teams = status.get("teams", {})
    prefix = max(filter(Slot(resource).name.startswith, teams), key=len, default="")
    health = teams.get(prefix, status)
    if not health["has_quorum"]:
        members = f"members of {name_team(prefix)}" if prefix else "members"
        return f"{health['reachable']} {members} are reachable, and {health['quorum']} are needed"
    if status.get("awaits_seals"):
        return "the node waits for the seals of the members before"
    misfits = status.get("multicast_differs", ())
    if not prefix and health["reachable"] - len(misfits) < health["quorum"]:
        return f"the setting `multicast` of agent {misfits[0]} differs from that of this node"
    for slot in () if otherwise else status.get("open", ()):
        is_meant = slot["resource"] == Slot(resource).name and number in (None, slot["number"])
        if is_meant and slot["witnesses"] < slot["needed_witnesses"]:
            return describe_witnesses(slot["witnesses"], slot["needed_witnesses"])
    return otherwise or f"a quorum is reachable, so {name_team(prefix)} may wait for more evidence"
