"""A Markdown table that compares a swarm's errors with those of naively trusting all evidence."""

import statistics
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any


def format_errors(runs: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    """Yield a Markdown table of estimation errors, with a line for each question and protocol.

    `runs` are the rows that `compare_errors` returns.
    """
    groups = defaultdict[str, list[float | None]](list)
    for run in runs:
        label = f"{run['question']} | {run['protocol']} | {run['unit'] or '1 if wrong'}"
        groups[label].append(run["error"])
    yield "| question | protocol | unit | runs with a result, % | mean error | largest error |"
    yield "|---|---|---|--:|--:|--:|"
    for label, outcomes in groups.items():
        errors = [error for error in outcomes if error is not None]
        figures = f"{statistics.mean(errors):,.2f} | {max(errors):,.2f}" if errors else "– | –"
        yield f"| {label} | {100 * len(errors) / len(outcomes):.0f} | {figures} |"
