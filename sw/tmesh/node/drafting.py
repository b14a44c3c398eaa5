"""Builds the file that defines a swarm, from members' cards and rules, for `tmesh genesis`."""

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from tmesh.consensus.genesis import SectionRules
from tmesh.core.config import ARITHMETICS
from tmesh.node.charter import ROUNDS_TABLE
from tmesh.node.members import Member, ProtocolRules, Swarm, seat_members
from tmesh.node.protocols import load_rounds
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import read_toml, within

if TYPE_CHECKING:
    from tmesh.node.expected_links import ExpectedLinks

_ROUNDS_ONLY = ROUNDS_TABLE.keys() - SectionRules.model_fields.keys()

#: The arithmetic that comes with a new ledger. The tensor engines have it.
LEDGER_ARITHMETIC = 5

#: The value of the rule `ledger` for each version.
_LEDGER_RULES: dict[int, Literal[True, 2]] = {1: True, 2: 2}


def draft_swarm(
    present: Swarm | None,
    newcomers: Sequence[Member],
    leavers: Collection[str],
    faults: int | None,
    rules_file: Path | None,
    protocol: str | None,
    arithmetic: int | None = None,
    links: "ExpectedLinks | None" = None,
    ledger: bool = False,
    ledger_version: int | None = None,
) -> Swarm:
    """Build the contents of a swarm file, which lists a swarm's members and rules.

    If `present` is None, the swarm is new. Otherwise the result proposes a change to the swarm
    `present`. `newcomers` are the cards of members to add, and `leavers` the addresses of members
    to remove. `rules_file` overrides single rules, and `arithmetic` sets the version of the core's
    arithmetic. With `links`, the swarm gets teams that cover them, and it lists the links if those
    teams are disjoint. `ledger` turns on that rule, and with it arithmetic 5. A `ledger_version`
    does so too, but changes only the version of a ledger that exists.

    If `protocol` is None, an existing swarm keeps its protocol. A new swarm runs *sections*, unless
    `rules_file` sets a rule that exists only in *rounds*.

    Raises `InvalidInput` if a leaver is not a member, or if the resulting swarm would be invalid.
    Examples are a swarm without members, and a rule that its protocol does not have.
    """
    old = present.members if present else ()
    members = _list_members(old, newcomers, leavers, cards_give_names=links is not None)
    changes = read_toml(rules_file) if rules_file else {}
    if protocol is None:
        runs_rounds = present.sections is None if present else bool(changes.keys() & _ROUNDS_ONLY)
    else:
        runs_rounds = checks.choice("protocol", protocol, ("sections", "rounds")) == "rounds"
    if runs_rounds and present and present.sections:
        present.sections.check_successor(None)
    if runs_rounds and (ledger or ledger_version is not None):
        option = "--ledger" if ledger else "--ledger-version"
        raise InvalidInput(f"{option} needs the protocol sections")
    changes = _add_ledger_rules(present, changes, ledger, ledger_version)
    if arithmetic is not None:
        if runs_rounds:
            raise InvalidInput("arithmetic: only the protocol sections has this rule")
        changes["arithmetic"] = checks.choice("arithmetic", arithmetic, ARITHMETICS)
    if faults is None and present and not runs_rounds and len(members) == len(old):
        faults = present.faults
    seated, numbers = seat_members(old, members)
    if links is not None:
        if runs_rounds or "teams" in changes:
            raise InvalidInput("--links needs the protocol sections, and --rules without teams")
        changes = _choose_team_rules(present, links, seated) | changes
    with within(rules_file or Path("rules")):
        if runs_rounds:
            kept = dict(present.rounds_table if present else ROUNDS_TABLE)
            rules: ProtocolRules = load_rounds().rules_type(**kept | changes)
        else:
            rules = _change_section_rules(present, seated, numbers, changes)
    swarm = (
        present.successor(members, faults, rules) if present else Swarm.of(members, faults, rules)
    )
    if links is None:
        return swarm
    return swarm.replace_links(links.build_mesh(swarm.members).edges if links.disjoint else None)


def spell_ledger_rule(version: int) -> Literal[True, 2]:
    """Return the rule `ledger` that selects a version. Raises `InvalidInput` for an unknown one."""
    return _LEDGER_RULES[checks.choice("the ledger's version", version, list(_LEDGER_RULES))]


def _add_ledger_rules(
    present: Swarm | None, changes: dict[str, Any], ledger: bool, version: int | None
) -> dict[str, Any]:
    """Return the `changes` of the rules, together with those that the ledger's options imply."""
    present_version = present.genesis.ledger_version if present else 0
    if ledger or (version is not None and not present_version):
        changes = {"arithmetic": LEDGER_ARITHMETIC} | changes
    if version is not None:
        return changes | {"ledger": spell_ledger_rule(version)}
    if (changes.get("ledger") or ledger) is True:  # that asks for no particular version
        return changes | {"ledger": spell_ledger_rule(present_version or 1)}
    return changes


def _list_members(
    old: Sequence[Member], cards: Sequence[Member], leavers: Collection[str], cards_give_names: bool
) -> list[Member]:
    """Return the `old` members that stay, followed by those of the `cards` that count.

    A member's card with a vote key replaces its old one. If `cards_give_names` to a table of links,
    the other cards of old members, and those of leavers, add nobody.
    """
    for address in set(leavers) - {member.address for member in old}:
        raise InvalidInput(f"without: no member has {address}; give its HOST:PORT")
    known = {(member.key, member.address) for member in old}
    renewed = {
        (card.key, card.address)
        for card in cards
        if card.votes is not None and card.address not in leavers
    }
    ignored = known - renewed if cards_give_names else set()
    staying = [member for member in old if member.address not in leavers]
    members = [member for member in staying if (member.key, member.address) not in renewed]
    members += [card for card in cards if (card.key, card.address) not in ignored]
    if not members:
        raise InvalidInput("cards: a swarm needs at least one member.json")
    return members


def _choose_team_rules(
    present: Swarm | None, links: "ExpectedLinks", seated: Sequence[Member]
) -> dict[str, Any]:
    """Return the rules that come with a cover. A team's liars alone are too few `witnesses`."""
    teams = links.build_teams(seated, present.genesis.teams if present else ())
    if present is not None:
        return {"teams": teams}
    witnesses = max(team.deciders.faults for team in teams) + 1
    return {"teams": teams, "arithmetic": 4, "witnesses": witnesses}


def _change_section_rules(
    present: Swarm | None,
    seated: Sequence[Member],
    numbers: dict[int, int],
    changes: dict[str, Any],
) -> SectionRules:
    if present is None:
        kept: dict[str, Any] = {"hashed_proposals": True}
    elif present.sections is None:
        kept = {"beat": present.protocol.beat, "f": present.protocol.f}
    else:
        rules = present.sections if "teams" in changes else present.sections.renumber_teams(numbers)
        kept = rules.model_dump()
    addresses = [member.address for member in seated]
    teams = changes.get("teams")
    for team in teams if isinstance(teams, list) else ():
        if isinstance(team, dict) and isinstance(team.get("agents"), list):
            team["agents"] = [_number_agent(agent, addresses) for agent in team["agents"]]
    return SectionRules(**kept | changes)


def _number_agent(agent: object, addresses: list[str]) -> object:
    """Convert a team member given by address into its agent number; return others unchanged.

    Rules files may use addresses, since users do not know the numbers before the swarm is made.
    """
    if not isinstance(agent, str):
        return agent
    if agent not in addresses:
        raise InvalidInput(f"teams: no member has the address {agent}")
    return addresses.index(agent)
