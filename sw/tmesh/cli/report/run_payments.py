"""What `tmesh run` shows of a run of ledgers."""

import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

from tmesh.cli.report.plurals import format_count, join_words
from tmesh.cli.report.run_summary import format_table
from tmesh.cli.report.views import Row
from tmesh.consensus.teams.cover import describe_cover
from tmesh.simulation.payments.market import TransferRequest
from tmesh.simulation.payments.result import PaymentResult
from tmesh.simulation.swarm import Scenario
from tmesh.support.text import escape_controls

_COLUMNS = 80


class PaymentReport:
    """Implements `RunReport`. Matplotlib is optional, so it is loaded when a method draws."""

    def describe_stage(self, row: Mapping[str, float]) -> str:
        return format_count(int(row["verdicts"]), "verdict")

    def print_summary(self, result: PaymentResult) -> None:
        lines = (textwrap.fill(escape_controls(line), _COLUMNS) for line in _tell_story(result))
        print("\n".join([format_table(_list_rows(result)), "", *lines]))

    def save_picture(self, result: PaymentResult, path: Path) -> None:
        from tmesh.cli.report.history_picture import draw_history
        from tmesh.cli.report.run_payment_animation import save_payment_animation

        if path.suffix.lower() == ".gif":
            save_payment_animation(result, path)
        else:
            draw_history(result.history, path, times=result.times, splits=result.splits)

    def save_page(self, result: PaymentResult, scenario: Scenario, path: Path) -> None:
        from tmesh.cli.report.history_picture import plot_history
        from tmesh.cli.report.run_page import save_plain_page

        panel = partial(
            plot_history, history=result.history, times=result.times, splits=result.splits
        )
        content = list(_tell_story(result)), [panel], _list_rows(result)
        save_plain_page(*content, scenario, result.seed, path)


def _tell_story(result: PaymentResult) -> Iterator[str]:
    teams = result.roster.genesis.teams
    ledgers = f"a ledger in each of {describe_cover(teams)}" if teams else "one ledger"
    liars = f" {len(result.liars):,} of them lied." * bool(result.liars)
    yield f"{result.agents:,} agents kept {ledgers}.{liars}"
    if payments := result.select("payment"):
        yield _tell_payments(payments)
    if result.skipped:
        yield f"No coin was free for {format_count(result.skipped, 'further request')}."
    if leases := result.select("lease"):
        for state, is_free in ("a free", True), ("an occupied", False):
            if own := [lease for lease in leases if lease.is_free == is_free]:
                yield _tell_verdicts(own, f"leases of {state} pad")
    if rivals := result.select("double spend"):
        attempts = format_count(len(rivals) // 2, "attempt")
        yield f"In {attempts} at a double spend, {_tell_verdicts(rivals, 'transfers')}"
    for start, end in result.splits:
        yield _tell_split(start, end, result.count_commits(start, end))
    yield from _tell_merge(result)


def _tell_payments(payments: Sequence[TransferRequest]) -> str:
    crossed = sum(each.is_crossing and each.committed_at is not None for each in payments)
    outcome = _tell_verdicts(payments, "payments")
    return outcome + f" {crossed:,} of them went to another team." * bool(crossed)


def _tell_verdicts(requests: Sequence[TransferRequest], noun: str) -> str:
    causes = Counter(each.cause or "no verdict" for each in requests if each.committed_at is None)
    listed = ", ".join(f"{cause}: {count:,}" for cause, count in causes.most_common())
    share = f"{len(requests) - causes.total():,} of {len(requests):,}"
    return f"{share} {noun} committed{f' ({listed})' * bool(causes)}."


def _tell_split(start: float, end: float, commits: Mapping[str, int]) -> str:
    split = f"The network was split from {start:.3g} s to {end:.3g} s."
    busy = _name_teams(team for team, count in commits.items() if count)
    idle = _name_teams(team for team, count in commits.items() if not count)
    if not busy:
        return f"{split} No transfer committed meanwhile."
    transfers = format_count(sum(commits.values()), "transfer")
    return f"{split} Meanwhile {busy} committed {transfers}{f', and {idle} none' * bool(idle)}."


def _tell_merge(result: PaymentResult) -> Iterator[str]:
    history, honest = result.history, len(result.certificates)
    if result.captured:
        forks = "forked" if result.forged else "found no payment to fork"
        yield f"An attacker had the keys of {_name_teams(result.captured)}, and {forks}."
    if not result.is_at_rest:
        yield f"The run ended after {result.seconds:,.1f} s, before the ledgers were at rest."
    elif len(set(result.digests.values())) == 1:
        agents = f"each of the {honest:,} honest agents"
        yield f"After {result.seconds:,.1f} s, {agents} merged its blocks to the same digest."
    elif not result.digests:
        yield f"After {result.seconds:,.1f} s, each honest agent held its own teams' blocks."
    if (digests := len(set(result.digests.values()))) > 1:
        yield f"The honest agents' own merges gave {digests:,} different digests."
    if history.captured:
        named = [f"{_name_teams([team])} ({why})" for team, why in history.captured.items()]
        pruned = format_count(len(history.pruned), "transfer")
        yield f"The merge names {join_words(named)} as captured, and prunes {pruned}."


def _name_teams(teams: Iterable[str]) -> str:
    return join_words([team or "the swarm" for team in teams])


def _list_rows(result: PaymentResult) -> list[Row]:
    history = result.history
    on_host = sum(result.host_operations.values())
    fallback = f", and {on_host:,} on its host" if on_host else ""
    on_device = sum(result.operations.values()) - on_host
    classes = f"sound, {len(history.pruned):,} pruned, {len(history.unfounded):,} unfounded"
    rows = [
        ("transfers", f"{len(history.sound):,}", classes),
        ("merged digest", history.digest.hex()[:16], "(its first digits)"),
    ]
    figures = result.measure_payments()
    for name, key in ("a payment takes", "latency"), ("a distant payee waits", "distant_latency"):
        if figures[key] is not None:
            rows.append((name, f"{1e3 * figures[key]:,.0f}", "ms (median)"))
    rows.append(("sent", f"{result.bytes / result.agents / 1e3:,.0f}", "kB by each agent"))
    rows.append(("operations", f"{on_device:,}", f"on {result.device}{fallback}"))
    if result.cycles:
        rows.append(("clock cycles", f"{result.cycles:,}", "for all blocks"))
    return rows
