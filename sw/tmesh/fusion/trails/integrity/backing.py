"""Decides whether a chart is backed: whether it would hold together without any f robots."""

import dataclasses

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.sheaf.backbone import find_backbone
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.integrity.estimate import Grants
from tmesh.fusion.trails.integrity.outliers import SheafCheck
from tmesh.fusion.trails.messages.encoded_map import Reason


def back_grants(survey: TrailSurvey, check: SheafCheck, grants: Grants) -> tuple[Grants, bool]:
    """Tell whether the located robots have a backbone with 2f + 1 poses, and revoke what it doubts.

    A backbone may leave out f robots, since liars can always stay aside. Honest robots that
    colluders have folded away look the same, so those outside lose their places if a link fails.
    """
    paths, faults = survey.paths, survey.faults
    neighbours = _list_neighbours(survey, check.kept)
    members = _to_bitmask(grants.located[: paths.robots] & ~check.suspects)
    backbone = find_backbone(neighbours, members, faults, spare=faults)
    if (backbone & _to_bitmask(grants.placed)).bit_count() <= 2 * faults:
        return grants, False
    outside = [
        robot
        for robot, others in enumerate(neighbours)
        if not backbone >> robot & 1 and (others & backbone).bit_count() <= faults
    ]
    doubted = np.zeros(paths.nodes, np.bool_)
    added = [robot for robot in outside if check.disputed[robot]]
    while added:  # a robot that hangs on a doubted one shares its fate
        doubted[added] = True
        mask = _to_bitmask(doubted)
        added = [robot for robot in outside if neighbours[robot] & mask and not doubted[robot]]
    revoked = np.flatnonzero(doubted & grants.placed).tolist()
    reasons = grants.reasons | dict.fromkeys(revoked, Reason.TOO_FEW_LINKS)
    located, placed = grants.located & ~doubted, grants.placed & ~doubted
    return dataclasses.replace(grants, located=located, placed=placed, reasons=reasons), True


def _list_neighbours(survey: TrailSurvey, kept: BoolArray) -> list[int]:
    """Return each robot's neighbours as a bitmask. The witnesses of a landmark are neighbours.

    So are the robots with positions, but not those with heights.
    """
    paths, masks = survey.paths, [0] * survey.paths.nodes
    ends = survey.ends[kept & (survey.ends[:, 1] != paths.floor)].tolist()
    for robot, other in ends:
        masks[other] |= 1 << robot
    for robot, other in ends:
        masks[robot] |= 1 << other if other < paths.robots else masks[other] & ~(1 << robot)
    return masks[: paths.robots]


def _to_bitmask(marked: BoolArray) -> int:
    return sum(1 << robot for robot in np.flatnonzero(marked).tolist())
