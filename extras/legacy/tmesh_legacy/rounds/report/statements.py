"""Auditing the statements of a run of *rounds*, as data for its HTML report."""

import itertools
from collections import defaultdict
from collections.abc import Iterable
from typing import Any

from tmesh_legacy.rounds.agent.opinion import evaluate, updated
from tmesh_legacy.rounds.agent.proof import Proof
from tmesh_legacy.rounds.agent.statement import Place, Statement, digest
from tmesh_legacy.rounds.agent.step import PlaceRules
from tmesh_legacy.rounds.swarm.result import Result

#: Combinations of equivocators' statements that are tried for the citations of one statement.
TRIES = 256

#: The most statements on a page, besides those in proofs. They take about 2.5 MB.
MOST = 20_000


def audits(result: Result) -> list[dict[str, Any]]:
    """Audit a run's statements for its HTML report, and return a dict for each.

    This covers the first `MOST` statements of the first decision, and all statements in fraud
    proofs. Each dict has these keys:

    - `agent`, `round`: the statement's author and round.
    - `place`: a label for its epoch and generation, such as "epoch 1, 2 excluded".
    - `cited`: the indices, in the returned list, of the statements that it cites.
    - `stated`: the opinions that the author signed, in units of 2⁻ᶠ.
    - `recomputed`: the opinions that follow from the cited statements, or None without any.
    - `fault`: the rule that the statement breaks, if any.
    """
    decisions = {decision.id: decision for decision in result.decisions}
    first = [
        statement
        for statement in result.hypergraph
        if statement.place.decision == result.decisions[0].id
    ]
    earliest = sorted(first, key=_make_sort_key)[:MOST]
    shown = itertools.chain(earliest, *(proof.statements for proof in result.proofs))
    statements = sorted(
        {statement.id: statement for statement in shown}.values(), key=_make_sort_key
    )
    numbers = {statement.id: number for number, statement in enumerate(statements)}
    proven = {
        proof.statements[0].id: charge(proof, result) for proof in result.proofs if proof.statements
    }
    entries = []
    for place, group in itertools.groupby(statements, lambda statement: statement.place):
        rules, in_place = PlaceRules(result.genesis, decisions[place.decision], place), list(group)
        index = _Index(rules, in_place)
        for statement in in_place:
            cited = index.cited(statement)
            entries.append(
                {
                    "agent": statement.author,
                    "place": _name_place(place, list(decisions)),
                    "round": statement.round,
                    "stated": statement.opinions.z,
                    "cited": [numbers[other.id] for other in cited],
                    "recomputed": _recompute_opinions(rules, statement, cited),
                    "fault": proven.get(statement.id)
                    or _find_fault(rules, statement, cited)
                    or index.conflict(statement),
                }
            )
    return entries


def charge(proof: Proof, result: Result) -> str:
    """Return the rule violation that a fraud proof shows, as text without its author's name."""
    return proof.verify(result.genesis).removeprefix(f"agent {proof.author}: ")


class _Index:
    """A lookup table of signed statements by author, for one epoch and generation of *rounds*.

    It finds the statements that a statement cites, and authors that signed twice in one round.
    """

    def __init__(self, rules: PlaceRules, statements: Iterable[Statement]) -> None:
        self._rules, self._by = rules, defaultdict[int, list[tuple[Statement, bool]]](list)
        for statement in statements:
            self._by[statement.author].append((statement, rules.stands(statement)))

    def conflict(self, statement: Statement) -> str | None:
        """Return an accusation if the author of `statement` signed another one for the same round.

        Returns None if it did not.
        """
        count = sum(other.round == statement.round for other, _ in self._by[statement.author])
        return f"its author signed {count} statements for this round" if count > 1 else None

    def cited(self, statement: Statement) -> tuple[Statement, ...]:
        """Find the statements that `statement` cites, or return () if the search fails.

        A statement holds only one hash over all its citations, so this tries combinations of
        earlier statements until the hash matches.
        """
        before = statement.round - 1
        candidates = [
            [other for other, stands in self._by[author] if stands or other.round == before]
            for author in (statement.author, *statement.heard(self._rules.draw))
        ]
        earlier = (
            [other for other in by_author if other.round <= before] for by_author in candidates
        )
        for cited in itertools.islice(itertools.product(*earlier), TRIES):
            if digest(other.id for other in cited) == statement.cites:
                return cited
        return ()


def _recompute_opinions(
    rules: PlaceRules, statement: Statement, cited: tuple[Statement, ...]
) -> list[int] | None:
    if not cited or not all(map(rules.in_range, cited)):
        return None
    works, _ = rules.claims(statement, cited)
    results = evaluate(works, rules.rules.f)
    return list(updated(cited[0].opinions, results, statement.opinions.amplified, rules.rules).z)


def _find_fault(
    rules: PlaceRules, statement: Statement, cited: tuple[Statement, ...]
) -> str | None:
    if not statement.round:
        return rules.opening_fault(statement)
    if not cited:
        return None
    return rules.step_fault(statement, cited) or rules.number_fault(statement, cited)


def _make_sort_key(one: Statement) -> tuple[bytes, int, int, int, int, int]:
    decision, epoch, generation = one.place
    return decision, epoch, generation.bit_count(), generation, one.round, one.author


def _name_place(place: Place, decisions: list[bytes]) -> str:
    name = f"epoch {place.epoch}, {place.generation.bit_count()} excluded"
    number = decisions.index(place.decision)
    return f"decision {number}, {name}" if number else name
