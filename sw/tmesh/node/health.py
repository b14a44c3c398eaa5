"""Whether a node hears enough members to decide, in the whole swarm and in each of its teams."""

from collections.abc import Mapping
from typing import Any

from tmesh.consensus.finality.slot import Deciders, Slot


def describe_quorum(deciders: Deciders, reachable: int) -> dict[str, Any]:
    """Return the entries of a status for `deciders`, of which so many are `reachable`."""
    needed = deciders.needed
    return {"quorum": needed, "reachable": reachable, "has_quorum": reachable >= needed}


def explain_wait(status: Mapping[str, Any], resource: str = "") -> str:
    """Return the likely reason why a certificate of `resource` is late, from a node's `status`."""
    teams = status.get("teams", {})
    prefix = max(filter(Slot(resource).name.startswith, teams), key=len, default="")
    health = teams.get(prefix, status)
    if not health["has_quorum"]:
        members = f"members of the team {prefix}" if prefix else "members"
        return f"{health['reachable']} {members} are reachable, and {health['quorum']} are needed"
    if status.get("awaits_seals"):
        return "the node waits for the seals of the members before"
    deciders = f"the team {prefix}" if prefix else "the swarm"
    return f"a quorum is reachable, so {deciders} may wait for more evidence"
