"""The rows of the table of ablations that concern tracking."""

import dataclasses
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any
from unittest import mock

from tmesh.fusion.trails import pipeline
from tmesh.fusion.trails.recipe import RECIPE
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import Plan, compute_median, format_figure, format_share
from tmesh_lab.experiments.trails.missions import Mission, MissionScore, compute_excess
from tmesh_lab.experiments.trails.recorded_missions import list_recordings, to_mission
from tmesh_lab.experiments.trails.simulated_missions import SETUPS

_PULLED = "2 of 7, formation, fast-shrink"

#: Each ablation's changes to the fields of `RECIPE`, and the mission or recording that it concerns.
TRACKING_ABLATIONS: dict[str, tuple[dict[str, Any], str]] = {
    "tracking: priors without the shared error": (
        {"relative_priors": False},
        "single file, straight",
    ),
    "tracking: priors with 80 % of the variance": ({"prior_share": 1}, _PULLED),
    "tracking: silencing": ({"blames": 99}, _PULLED),
    "tracking: smoothed losses": ({"loss_memory": 1e-9}, _PULLED),
    "tracking: a weaker pull of outliers": (
        {"weaken_outliers": False},
        "2 of 7, formation, sudden-shift",
    ),
    "tracking: a wide loss after an outage": ({"start_spreads": 0}, "60 s without radio, all"),
    "tracking: twice the limit of the spread": ({"track_spread": 1}, "8 formation at 10 m/s"),
    "tracking: the median variance for z": ({"widen_heights": False}, "8 level, 50 m apart"),
    "tracking: audits that refute the track": ({"audit_sigmas": 1e9}, "mirrored first map"),
    "tracking: audits that are more precise": ({"audit_gain": 1e9}, "brussels-3"),
    "tracking: the odometry's scale": ({"max_scale": 1}, "brussels-3"),
}


def ablate_tracking(names: Iterable[str], plan: Plan) -> Iterator[Row]:
    """Track each ablation's missions with the whole method, and then without the rule."""
    readers, whole = list_recordings(plan), dict[str, Row]()
    for name in names:
        changes, part = TRACKING_ABLATIONS[name]
        if part in SETUPS:
            missions = [*map(SETUPS[part].draw, plan.seeds[::6])]  # a mission takes long
        elif part in readers:
            missions = [to_mission(readers[part]())]
        else:
            continue
        whole[part] = whole.get(part) or _track(missions)
        row: Row = {"without": f"{name}; {part}"}
        for title, figure in _track(missions, **changes).items():
            row |= {title: whole[part][title], f"{title}, without": figure}
        yield row


def _track(missions: Iterable[Mission], **changes: Any) -> Row:
    locate = partial(pipeline.locate_trails, recipe=dataclasses.replace(RECIPE, **changes))
    with mock.patch.object(pipeline, "locate_trails", locate):  # `fuse` takes no parameters
        score = MissionScore.join(mission.run() for mission in missions)
    return {
        "published, %": format_share(score.overall_share),
        "beyond 4σ, %": format_share(compute_excess(score.sigmas.max(axis=2), 4)),
        "relative error, m": format_figure(compute_median(score.relative_errors.flat)),
    }
