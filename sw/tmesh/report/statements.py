"""The audit of the statements of a run, as data for its page."""

import itertools
from collections import defaultdict
from collections.abc import Iterable
from typing import Any

from tmesh.agent.opinion import evaluate, updated
from tmesh.agent.proof import Proof
from tmesh.agent.statement import Place, Statement, digest
from tmesh.agent.step import PlaceRules
from tmesh.swarm import Result

#: Combinations of equivocators' statements that are tried for the citations of one statement.
TRIES = 256

#: The most statements on a page, besides those in proofs. They take about 2.5 MB.
MOST = 20_000


def audits(result: Result) -> list[dict[str, Any]]:
    """One entry for each statement of the first decision, and for each statement in a proof.

    A long decision is cut off after `MOST` statements.

    The keys `agent`, `place` and `round` name a statement. Its place is the epoch and generation,
    in words. The list `cited` holds the indices of the entries that it cites.

    The author signed the opinions in `stated`, one for each branching, in units of 2⁻ᶠ. The
    citations give those in `recomputed`, which is None without citations. If the statement breaks
    a rule, `fault` names that rule.
    """
    decisions = {one.id: one for one in result.decisions}
    first = [one for one in result.hypergraph if one.place.decision == result.decisions[0].id]
    earliest = sorted(first, key=_order)[:MOST]
    shown = itertools.chain(earliest, *(proof.statements for proof in result.proofs))
    statements = sorted({one.id: one for one in shown}.values(), key=_order)
    numbers = {one.id: number for number, one in enumerate(statements)}
    proven = {one.statements[0].id: charge(one, result) for one in result.proofs if one.statements}
    found = []
    for place, group in itertools.groupby(statements, lambda one: one.place):
        rules, some = PlaceRules(result.genesis, decisions[place.decision], place), list(group)
        index = _Index(rules, some)
        for one in some:
            cited = index.cited(one)
            found.append(
                {
                    "agent": one.author,
                    "place": _name(place, list(decisions)),
                    "round": one.round,
                    "stated": one.opinions.z,
                    "cited": [numbers[other.id] for other in cited],
                    "recomputed": _recomputed(rules, one, cited),
                    "fault": proven.get(one.id) or _fault(rules, one, cited) or index.conflict(one),
                }
            )
    return found


def charge(proof: Proof, result: Result) -> str:
    """The fault that a proof shows, without the name of its author."""
    return proof.verify(result.genesis).removeprefix(f"agent {proof.author}: ")


class _Index:
    """The statements of one place by author. A statement names its citations by one digest."""

    def __init__(self, rules: PlaceRules, statements: Iterable[Statement]) -> None:
        self._rules, self._by = rules, defaultdict[int, list[tuple[Statement, bool]]](list)
        for one in statements:
            self._by[one.author].append((one, rules.stands(one)))

    def conflict(self, statement: Statement) -> str | None:
        """The fault of a statement whose author signed another one for the same round."""
        count = sum(one.round == statement.round for one, _ in self._by[statement.author])
        return f"its author signed {count} statements for this round" if count > 1 else None

    def cited(self, statement: Statement) -> tuple[Statement, ...]:
        """The citations with the statement's digest; none if a citation is missing."""
        before = statement.round - 1
        candidates = [
            [one for one, stands in self._by[author] if stands or one.round == before]
            for author in (statement.author, *statement.heard(self._rules.draw))
        ]
        earlier = ([one for one in some if one.round <= before] for some in candidates)
        for cited in itertools.islice(itertools.product(*earlier), TRIES):
            if digest(one.id for one in cited) == statement.cites:
                return cited
        return ()


def _recomputed(
    rules: PlaceRules, statement: Statement, cited: tuple[Statement, ...]
) -> list[int] | None:
    if not cited or not all(map(rules.in_range, cited)):
        return None
    works, _ = rules.claims(statement, cited)
    results = evaluate(works, rules.rules.f)
    return list(updated(cited[0].opinions, results, statement.opinions.amplified, rules.rules).z)


def _fault(rules: PlaceRules, statement: Statement, cited: tuple[Statement, ...]) -> str | None:
    if not statement.round:
        return rules.opening_fault(statement)
    if not cited:
        return None
    return rules.step_fault(statement, cited) or rules.number_fault(statement, cited)


def _order(one: Statement) -> tuple[bytes, int, int, int, int, int]:
    decision, epoch, generation = one.place
    return decision, epoch, generation.bit_count(), generation, one.round, one.author


def _name(place: Place, decisions: list[bytes]) -> str:
    name = f"epoch {place.epoch}, {place.generation.bit_count()} excluded"
    number = decisions.index(place.decision)
    return f"decision {number}, {name}" if number else name
