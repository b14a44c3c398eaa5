"""Plots a metric of many simulated runs against a setting that varied, with confidence bands."""

from pathlib import Path

import numpy as np
import pandas
from matplotlib.figure import Figure
from scipy.stats import binomtest, quantile_test

from tmesh.simulation.payments.protocol import PAYMENT_METRICS
from tmesh.simulation.studies.study import METRICS, Study
from tmesh.simulation.swarm.sections import QUESTION_METRICS, TRANSACTION_METRICS
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh.support.figures import check_suffix
from tmesh.support.text import escape_controls

_TITLES = METRICS | QUESTION_METRICS | TRANSACTION_METRICS | PAYMENT_METRICS


def plot(runs: pandas.DataFrame, metric: str, key: str = "") -> Figure:
    """Plot a campaign's column `metric` against the setting `key`, by default its first setting.

    `runs` has a row for each run, as `tmesh.formats.tidy.load_runs` gives. The columns before
    `seed` are the settings that the campaign varied. Each combination of the settings other than
    `key` gets a line.

    A line shows the median over the runs or, for a yes/no metric, the share of runs. Its band is
    the 95 % confidence interval: from order statistics for a median, and from Wilson (1927) for a
    share. Below six runs, a median's band spans all values, with less confidence.

    Raises `InvalidInput` for an unknown or empty column.
    """
    _refuse_text(metric)
    columns = list(runs.columns)
    if "seed" not in columns[1:]:
        raise InvalidInput(f"runs must have varied keys and then a seed, not {columns}")
    keys, metrics = columns[: columns.index("seed")], columns[columns.index("seed") + 1 :]
    key = checks.choice("key", key or keys[0], keys)
    runs = runs.dropna(subset=checks.choice("metric", metric, metrics)).infer_objects()
    if runs.empty:
        raise InvalidInput(f"metric: no run has {metric}")
    texts = list(runs[keys].select_dtypes(exclude="number"))
    runs = runs.astype(dict.fromkeys(texts, str))
    others = [other for other in keys if other != key and runs[other].nunique() > 1]
    figure = Figure(figsize=(7, 4), layout="constrained")
    axes = figure.subplots()
    for values, line in runs.groupby(others, sort=False) if others else [((), runs)]:
        bands = {
            x: _compute_band(samples)
            for x, samples in line.groupby(key, sort=key not in texts)[metric]
        }
        low, middle, high = np.transpose(list(bands.values()))
        name = ", ".join(
            f"{other} {setting}" for other, setting in zip(others, values, strict=True)
        )
        places = list(map(_escape_label, bands) if key in texts else bands)
        axes.plot(places, middle, "o-", label=_escape_label(name))
        axes.fill_between(places, low, high, alpha=0.2)
    axes.set(
        xlabel=_escape_label(key),
        ylabel=metric,
        title=_TITLES.get(metric.split(".")[-1], ""),
    )
    if others:
        axes.legend(frameon=False)
    return figure


def _refuse_text(metric: str) -> None:
    if str(metric).split(".")[-1] in ("verdict", "cause"):
        raise InvalidInput(f"metric: {metric} is text; draw committed instead")


def _escape_label(text: str) -> str:
    """Keep Matplotlib from reading a user's dollar signs as a formula."""
    return escape_controls(text).replace("$", r"\$")


def _compute_band(values: pandas.Series) -> list[float]:
    if values.dtype == bool:
        low, high = binomtest(int(values.sum()), len(values)).proportion_ci(method="wilson")
        return [low, values.mean(), high]
    low, high = quantile_test(values.to_numpy(float)).confidence_interval()
    return [np.fmax(low, values.min()), values.median(), np.fmin(high, values.max())]


def check_picture(study: Study, metric: str, path: Path) -> None:
    """Check, before the campaign `study` runs, that its `metric` can be plotted to the file `path`.

    Raises `InvalidInput` if the campaign does not measure that metric, or if Matplotlib cannot
    write a file with that suffix.
    """
    check_suffix(path)
    _refuse_text(metric)
    known = [*METRICS, *study.list_question_columns()]
    if metric not in known:
        raise InvalidInput(f"metric: {metric!r} is none of {', '.join(known)}")
