"""The few rules in which the releases' gluings differ, so that each old digest can be checked."""

from typing import NamedTuple


class GluingRules(NamedTuple):
    """The rules of one release. By default, they are the present ones."""

    #: An overlap in which over f agents agree is never contested.
    has_firm_overlaps: bool = True
    #: A confirming detour must avoid all contested overlaps, and not just the confirmed one.
    pools_contested_agents: bool = True
    #: An agent that would be alone in its part is "disconnected", and not "disputed".
    disconnects_lone_agents: bool = True
    #: Up to f disputed agents do not contradict their team.
    tolerates_disputed_liars: bool = True


#: The rules of earlier releases, by the argument `release` of `tmesh.glue`.
RELEASED_RULES = {
    "0.10": GluingRules(
        has_firm_overlaps=False,
        pools_contested_agents=False,
        disconnects_lone_agents=False,
        tolerates_disputed_liars=False,
    ),
    "0.11": GluingRules(tolerates_disputed_liars=False),
}
