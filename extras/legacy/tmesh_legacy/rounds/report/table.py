"""The summary table that `tmesh run` prints after a run of *rounds*."""

import numpy as np
from rich.table import Table

from tmesh.support.text import escape_controls
from tmesh_legacy.rounds.swarm.result import Result


def format_title(result: Result) -> str:
    """Return a run's title, with control characters in the device's name escaped."""
    return escape_controls(f"{len(result.byzantine)} agents on {result.device}, seed {result.seed}")


def summary(result: Result) -> Table:
    """Return a Rich table of a run's figures, each with its value and unit."""
    table = Table(
        title=format_title(result),
        box=None,
        padding=(0, 2, 0, 0),
    )
    table.add_column("figure")
    table.add_column("value", justify="right")
    table.add_column("unit", overflow="fold")
    for line in lines(result):
        table.add_row(*map(escape_controls, line))
    return table


def lines(result: Result) -> list[tuple[str, str, str]]:
    """Return a run's figures as rows of (name, value, unit)."""
    values = result.to_dict()
    shares = np.count_nonzero(result.members)  # of bytes: agents and their decisions
    rows = [
        *_list_outcome_rows(result),
        *_list_byzantine_rows(result),
        ("statements", f"{result.events:,}", "of all agents"),
        ("rounds", f"{result.rounds:g}", "statements of an agent, median"),
        ("updates", f"{result.spent.updates:,}", "on the device"),
        ("audits", f"{result.spent.audits:,}", "statements recomputed on the device"),
        ("entropy", f"{values['entropy']['mean']:.4f}", "nat, mean of the honest agents"),
        ("agreement", f"{values['agreement']:.4f}", "1 if all opinions are equal"),
        ("consistency radius", f"{result.history[-1]['consistency_radius']:.4f}", "at the end"),
        ("simulated time", f"{result.seconds:.2f}", "s"),
        ("causal depth", f"{result.delays:g}", "messages, median"),
        ("frames", f"{result.frames:,}", ""),
        ("bytes", f"{sum(result.bytes.values()) / shares:,.0f}", "per agent and decision"),
    ]
    for part, count in sorted(result.bytes.items()):
        rows.append((f"  {part}", f"{count / shares:,.0f}", ""))
    rows += [
        ("signatures", f"{result.signed / shares:,.1f}", "seen by others, per agent and decision"),
        ("  checked", f"{result.checked / shares:,.0f}", ""),
    ]
    if result.cycles is not None and result.clock_hz is not None:
        milliseconds = result.cycles / result.clock_hz * 1e3
        clock = f"ms at {result.clock_hz / 1e6:g} MHz (assumed)"
        rows += [
            ("core cycles, updates", f"{result.spent.update_cycles:,}", ""),
            ("core cycles, audits", f"{result.spent.audit_cycles:,}", ""),
            ("core stalls", f"{result.stalls:,}", "cycles that took no opinion"),
            ("core time", f"{milliseconds:.3f}", clock),
        ]
    return rows


def _list_outcome_rows(result: Result) -> list[tuple[str, str, str]]:
    lines = [
        ("decided", f"{result.decided:.0%}", "of the honest agents hold a certificate"),
        ("outcome", str(result.outcome), f"most honest agents preferred {result.preferred[0]}"),
        ("disagreements", str(result.disagreements), "honest agents"),
        ("certificates", f"{len(result.certificates):,}", ""),
    ]
    if result.certificates:
        first = result.certificates[0]
        signers = f"bytes, {first.signers.bit_count()} signatures"
        lines.append(("  size of one", f"{len(first.encoded):,}", signers))
    return lines


def _list_byzantine_rows(result: Result) -> list[tuple[str, str, str]]:
    if not result.suspects:
        return []
    proven = [suspect for suspect in result.suspects if suspect.proven_by]
    names = sorted({suspect.kind for suspect in result.suspects})
    lines = [
        ("Byzantine agents", str(len(result.suspects)), ", ".join(names)),
        ("  proven", str(len(proven)), "and excluded"),
        ("  honest, but excluded", str(len(result.wrongly_excluded)), "must be 0"),
        ("generations", str(result.generations), "starts of the averaging"),
    ]
    spans = [
        suspect.last - suspect.first
        for suspect in proven
        if suspect.last is not None and suspect.first is not None
    ]
    if spans:
        lines.insert(2, ("  known to all", f"{max(spans):.2f}", "s after the first, at most"))
    return lines
