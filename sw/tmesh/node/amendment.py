"""The warnings before a change of members. They stay few, whatever a liar has put in the ledger."""

import asyncio
from collections.abc import Collection, Iterable, Iterator

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.teams.rounds import name_team
from tmesh.consensus.wire.bitmasks import bits
from tmesh.node.ledger.service import LedgerService
from tmesh.node.ledger.waits import catch_up, run_query
from tmesh.node.members import Member, Swarm
from tmesh.node.storage.coin_search import CoinSearch
from tmesh.support.text import escape_controls, escape_invisibles, quote_text

#: The most teams or departing members that get warnings of one kind.
_MAX_SUBJECTS = 8

#: The most assets that one warning names.
_MAX_ASSETS = 5

_SWEEP = (
    "run `tmesh ledger sweep` on a folder with its key, and destroy its key once that has committed"
)

#: The search for the leavers' coins delays an approval by this long at most.
_SEARCH_SECONDS = 10.0


def warn_of_votes(proposal: Swarm, reachable: Collection[int]) -> list[str]:
    """Warn of a pause and of fewer tolerated liars. `reachable` has present agent numbers."""
    present, proposed = proposal.geneses[-2:]
    pauses = _limit_teams(_list_pauses(present, proposed, reachable), "lack a quorum")
    return pauses + warn_of_weakening(proposal)


def warn_of_weakening(proposal: Swarm) -> list[str]:
    """Warn if the swarm or a team would tolerate no liar, or if a team with coins loses any."""
    return _limit_teams(_list_weakenings(*proposal.geneses[-2:]), "tolerate fewer liars")


async def warn_of_leavers(proposal: Swarm, service: LedgerService) -> list[str]:
    """Warn of the coins and the assets that need the key of a departing member."""
    leavers, keeper = proposal.list_leavers(), service.keeper
    if leavers:
        await catch_up(service, spares_judge=True)
    deadline = asyncio.get_running_loop().time() + _SEARCH_SECONDS
    warnings: list[str] = []
    for leaver in leavers[:_MAX_SUBJECTS]:
        key = bytes.fromhex(leaver.key)
        search = CoinSearch(service.file, key, _MAX_ASSETS + 1)
        unseen = set(keeper.roster.list_teams(key, ever=True) or keeper.roster.teams)
        try:
            async with asyncio.timeout_at(deadline):
                while await run_query(service, search.take_step):
                    await asyncio.sleep(0)
        except TimeoutError:
            warnings.append(f"the search for the coins of {leaver.address} was cut short")
        warnings += _describe_leaver(leaver, search, is_whole=unseen.issubset(keeper.teams))
    if further := len(leavers[_MAX_SUBJECTS:]):
        warnings.append(f"{further} further departing members may own coins, or have issued assets")
    return warnings


def _list_pauses(present: Genesis, proposed: Genesis, reachable: Collection[int]) -> Iterator[str]:
    work = "payments" if present.has_ledger else "decisions"
    for prefix, deciders in proposed.deciders.items():
        # A member that is new to a team votes only once it has that team's seals and blocks.
        before = present.deciders.get(prefix, present.deciders[""])
        ready = {present.keys[agent] for agent in bits(before.members) if agent in reachable}
        staying = sum(proposed.keys[agent] in ready for agent in bits(deciders.members))
        if staying < deciders.needed:
            remedy = "start each new or absent member"
            if present.has_ledger:
                remedy += ", and prepare a new one by `tmesh ledger restore`"
            yield (
                f"{name_team(prefix)} will need a quorum of {deciders.needed}, but this node hears "
                f"only {staying} of the members that stay in it, so {work} will wait; {remedy}"
            )


def _list_weakenings(present: Genesis, proposed: Genesis) -> Iterator[str]:
    for prefix, deciders in proposed.deciders.items():
        before = present.deciders.get(prefix, deciders).faults
        keeps_coins = bool(prefix) and proposed.has_ledger
        if deciders.faults < before and (keeps_coins or not deciders.faults):
            yield (
                f"{prefix or 'the swarm'} keeps {deciders.size} members, of which only "
                f"{deciders.faults} may be Byzantine instead of {before}"
            )


def _limit_teams(warnings: Iterable[str], fate: str) -> list[str]:
    lines = list(map(escape_controls, warnings))
    if further := len(lines[_MAX_SUBJECTS:]):
        lines[_MAX_SUBJECTS:] = [f"{further} further teams will {fate}"]
    return lines


def _describe_leaver(leaver: Member, search: CoinSearch, *, is_whole: bool) -> Iterator[str]:
    member = f"the departing member {escape_controls(leaver.address)}"
    if len(search.owned) > _MAX_ASSETS:
        yield f"{member} owns over {_MAX_ASSETS} assets, which only its key can spend; {_SWEEP}"
    elif search.owned:
        totals = ", ".join(
            f"{amount:,} {escape_invisibles(asset)} of {issuer.hex()}"
            for (asset, issuer), amount in sorted(search.owned.items())
        )
        yield f"{member} owns {totals}, which only its key can spend; {_SWEEP}"
    if search.issued:
        names = ", ".join(map(quote_text, sorted(search.issued)[:_MAX_ASSETS]))
        if len(search.issued) > _MAX_ASSETS:
            names += " and further assets"
        yield f"{member} has issued {names}; without its key, nobody can issue or burn them again"
    if not is_whole:
        yield f"{member} may own coins or have issued assets in teams without this node; {_SWEEP}"
