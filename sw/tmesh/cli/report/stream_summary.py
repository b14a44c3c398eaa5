"""The printed summary of a simulated stream."""

from tmesh.cli.report.plurals import format_count
from tmesh.cli.report.run_summary import format_table
from tmesh.cli.report.views import Row, find_view
from tmesh.simulation.swarm import StreamResult


def format_stream(result: StreamResult) -> str:
    """Return the text that `tmesh run` prints: a sentence and a short table."""
    stream = f"the {result.kind} at {result.hertz:g} Hz"
    if result.disagreements:
        conflicts = format_count(result.disagreements, "tick")
        outcome = f"The honest agents certified conflicting values in {conflicts}."
    elif result.certified:
        share = 100 * result.certified / result.ticks
        outcome = f"The honest agents certified {share:.1f} % of the ticks of {stream}."
    else:
        outcome = f"No honest agent certified a tick of {stream}."
    return f"{outcome}\n\n{format_table(_list_rows(result))}\n\n{_explain_gaps(result)}".rstrip()


def _explain_gaps(result: StreamResult) -> str:
    if not result.ticks:
        return "The run ended before its first tick did; raise `seconds`."
    if 2 * result.certified < result.ticks:
        return (
            "A tick needs a connected quorum, and should last six delays across the mesh.\n"
            "On a slow channel, lower `hertz`."
        )
    return ""


def _list_rows(result: StreamResult) -> list[Row]:
    honest = result.agents - len(result.byzantine)
    counts = {"ticks": result.ticks, "certified": result.certified, "backed": result.backed}
    rows = [(name, f"{count / honest:,.1f}", "per honest agent") for name, count in counts.items()]
    delays = {"estimate": result.estimate_delay, "certificate": result.certificate_delay}
    for name, delay in delays.items():
        if delay is not None:
            rows.append((f"{name}: delay", f"{1e3 * delay:,.1f}", "ms from the opening (median)"))
    rows.append(("longest gap", f"{1e3 * result.longest_gap:,.1f}", "ms without a new certificate"))
    if result.error is not None:
        unit = f"{result.unit} from the present truth (rms), at most {result.worst_error:,.2f}"
        rows.append(("error", f"{result.error:,.2f}", unit.lstrip()))
    if view := find_view(result.kind):
        rows += view.list_stream_rows(result)
    if result.cycles:
        rows.append(("core time", f"{result.cycles:,}", f"cycles on {result.device}"))
    return [
        *rows,
        ("Byzantine", f"{len(result.byzantine):,}", f"of {format_count(result.agents, 'agent')}"),
        ("simulated time", f"{result.seconds:,.3f}", f"s, with seed {result.seed}"),
        ("sent", f"{result.bytes / result.agents / 1e3:,.1f}", "kB per agent"),
    ]
