"""The rows of the table of ablations that concern tracking."""

import contextlib
import dataclasses
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any
from unittest import mock

import numpy as np

from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import Plan, compute_median, format_figure, format_share
from tmesh_lab.experiments.trails.missions import MissionScore, compute_excess
from tmesh_lab.experiments.trails.recorded_missions import list_recordings, to_mission
from tmesh_lab.experiments.trails.simulated_missions import SETUPS
from tmesh_robots.poses.trails import pipeline
from tmesh_robots.poses.trails.recipe import RECIPE

_PULLED, _ECHOED = "2 of 7, formation, fast-shrink", "2 of 7, formation, echoing"

#: Each ablation's changes, as `ablate` takes them, and the mission or recording that it concerns.
TRACKING_ABLATIONS: dict[str, tuple[dict[str, Any], str]] = {
    "tracking: smoothed losses": ({"loss_memory": 1e-9}, _PULLED),
    "tracking: a weaker pull of outliers": (
        {"tracking.update._weigh_edges": np.ones_like},
        _PULLED,
    ),
    "tracking: a wide loss after an outage": ({"start_spreads": 0}, "60 s without radio, all"),
    "tracking: twice the limit of the spread": ({"track_spread": 1}, "8 formation at 10 m/s"),
    "tracking: twice the spread of a file's heading": ({"file_width": 0}, "single file, straight"),
    "tracking: audits": ({"tracking.tick.needs_audit": lambda *_: False}, "mirrored first map"),
    "tracking: the odometry's scale": ({"max_scale": 1}, "brussels-3"),
    "tracking: covariances that the bank widens": ({"explained_sigmas": 1e9}, _PULLED),
    "tracking: walls": ({"wall_sigmas": 1e9}, "8 wander, a wall"),
    "tracking: the displacement by GPS": (
        {"integrity.covariances.displace_points": lambda *_: 0},
        "8 wander, lasting GPS errors",
    ),
    "tracking: the surprise": ({"max_surprise": 0}, "8 wander, 2.5 times the stated drift"),
    "levels: the check of the subfilters": ({"max_residual": 1e9}, _PULLED),
    "levels: restarting a twin": ({"gross_loss": 1e9}, "8 formation at 10 m/s"),
    "levels: the twins' peaks": ({"peak_decay": 0}, _ECHOED),
    "levels: the test for folds": (
        {"tracking.bank.mark_folded": lambda *_: False},
        "from the start, 4 of 16, wander, invented",
    ),
}


@contextlib.contextmanager
def ablate(changes: dict[str, Any]) -> Iterator[None]:
    """Change fields of `RECIPE`, and replace the functions whose names in `trails` have dots."""
    fields = {name: value for name, value in changes.items() if "." not in name}
    locate = partial(pipeline.locate_trails, recipe=dataclasses.replace(RECIPE, **fields))
    with contextlib.ExitStack() as stack:
        for name, value in {**changes, "pipeline.locate_trails": locate}.items():
            if name not in fields:
                stack.enter_context(mock.patch(f"tmesh_robots.poses.trails.{name}", value))
        yield


def ablate_tracking(names: Iterable[str], plan: Plan) -> Iterator[Row]:
    """Track each ablation's missions with the whole method, and then without the rule."""
    readers, whole = list_recordings(plan), dict[str, MissionScore]()
    for name in names:
        changes, part = TRACKING_ABLATIONS[name]
        if part in SETUPS:
            draw = partial(SETUPS[part].draw, filtered=False)
            missions = [*map(draw, plan.seeds[::6])]  # a mission takes long
        elif part in readers:
            missions = [to_mission(readers[part]())]
        else:
            continue
        whole[part] = whole.get(part) or MissionScore.join(own.run() for own in missions)
        with ablate(changes):
            without = MissionScore.join(own.run() for own in missions)
        summarise = _summarise_levels if name.startswith("levels") else _summarise_poses
        row: Row = {"without": f"{name}; {part}"}
        for title, figure in summarise(whole[part]).items():
            row |= {title: figure, f"{title}, without": summarise(without)[title]}
        yield row


def _summarise_poses(score: MissionScore) -> Row:
    return {
        "published, %": format_share(score.overall_share),
        "beyond 4σ, %": format_share(compute_excess(score.sigmas.max(axis=2), 4)),
        "relative error, m": format_figure(compute_median(score.relative_errors.flat)),
    }


def _summarise_levels(score: MissionScore) -> Row:
    return {
        "horizontal level, m": format_figure(compute_median(score.levels[..., 0].flat), 2),
        "heading level, °": format_figure(np.degrees(compute_median(score.levels[..., 2].flat)), 0),
        "worst error ÷ level": format_figure(np.nanmax(score.bounded / score.levels), 2),
    }
