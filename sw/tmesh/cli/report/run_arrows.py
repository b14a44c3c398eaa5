"""Computes the arrows that a simulation's report draws on maps of the agents' positions.

One map shows each agent's own evidence, and another the value that the swarm agreed on.
"""

import dataclasses
from collections import Counter
from typing import Any

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats.messages import quote_cell
from tmesh.simulation.swarm.result import Answer, SectionResult
from tmesh.simulation.swarm.trials import find_favourite

_X_AXIS = (1.0, 0.0, 0.0)

#: The map is the unit square. Labels stand on a circle around it, and the most popular get a name.
_CENTRE, _LABEL_RADIUS, _MAX_NAMED_LABELS = 0.5, 0.68, 8

#: Points stay this near to the centre, clear of agents that stand on a ring.
_POINT_RADIUS = 0.3


@dataclasses.dataclass(frozen=True)
class Arrows:
    """The caption, arrows and points to draw on one map of the swarm."""

    caption: str
    #: A vector (2,) of at most unit length, for each agent with an opinion.
    vectors: dict[int, FloatArray]
    #: The places that the arrows point at, each with its name.
    targets: tuple[tuple[str, FloatArray], ...] = ()
    #: For a point, each agent's opinion as a place on the map.
    points: dict[int, FloatArray] = dataclasses.field(default_factory=dict)


def aim_arrows(result: SectionResult, answer: Answer) -> tuple[Arrows, Arrows]:
    """Return the arrows to draw at the agents' positions, before and after a decision.

    The first set shows each agent's evidence for the question of `answer`, and the second the
    certified value.
    """
    aim = {"frames": _aim_frames, "choice": _aim_choices, "point": _aim_points}
    before, after = aim.get(answer.question.kind, _aim_directions)(result, answer)
    if answer.value is None:
        after = Arrows("no certificate" if answer.certificate is None else "inconclusive", {})
    return before, after


def _aim_frames(result: SectionResult, answer: Answer) -> tuple[Arrows, Arrows]:
    frames = {agent: answer.value[agent] for agent in _list_readers(answer, answer.value)}
    if answer.truth is None:
        headings = {agent: frame.inv().apply(_X_AXIS)[:2] for agent, frame in frames.items()}
        assumed = dict.fromkeys(answer.stated, np.array(_X_AXIS[:2]))
        return Arrows("each assumes heading 0", assumed), Arrows("each agent's heading", headings)
    to_world = result.bodies.inv()
    own = dict(enumerate(to_world.apply(_X_AXIS)[:, :2]))
    common = {agent: (to_world[agent] * frames[agent]).apply(_X_AXIS)[:2] for agent in frames}
    return Arrows("each agent's own x axis", own), Arrows("the common x axis", common)


def _aim_directions(result: SectionResult, answer: Answer) -> tuple[Arrows, Arrows]:
    is_attitude, frames = answer.question.kind == "attitude", answer.frames

    def to_vector(reading: Any, turn: Rotation) -> FloatArray:
        vector = turn.apply(reading.apply(_X_AXIS) if is_attitude else reading)
        return np.asarray(vector / np.hypot.reduce(vector))

    into_body: Any = dict.fromkeys(range(len(result.byzantine)), Rotation.identity())
    from_common = into_body
    if frames is not None:
        from_common = frames.result or {}
        into_body = from_common if answer.truth is None else result.bodies
    before = {
        agent: to_vector(stated.rotation if is_attitude else stated.vector, into_body[agent].inv())
        for agent, stated in answer.stated.items()
    }
    after = {
        agent: to_vector(answer.value, into_body[agent].inv() * from_common[agent])
        for agent in _list_readers(answer, from_common)
    }
    # Seen from above, a vertical such as gravity would shrink to a dot.
    is_steep = sum(vector[2] ** 2 for vector in before.values()) > len(before) / 2
    plane = [0, 2] if is_steep else [0, 1]
    name = ("x axis" if is_attitude else "direction") + (" (side view)" if is_steep else "")
    return (
        Arrows(f"the reported {name}", {agent: before[agent][plane] for agent in before}),
        Arrows(f"the certified {name}", {agent: after[agent][plane] for agent in after}),
    )


def _aim_choices(result: SectionResult, answer: Answer) -> tuple[Arrows, Arrows]:
    favourites = {agent: find_favourite(stated) for agent, stated in answer.stated.items()}
    popular = [label for label, _ in Counter(favourites.values()).most_common()]
    labels = [label for label in dict.fromkeys([answer.value, *popular]) if label is not None]
    angles = np.linspace(0, 2 * np.pi, len(labels), endpoint=False)
    circle = _CENTRE + _LABEL_RADIUS * np.column_stack([np.sin(angles), np.cos(angles)])
    places: dict[str, FloatArray] = dict(zip(labels, circle, strict=True))
    targets = tuple((quote_cell(label), places[label]) for label in labels[:_MAX_NAMED_LABELS])
    before = {agent: places[label] for agent, label in favourites.items()}
    after = dict.fromkeys(_list_readers(answer), places[answer.value]) if answer.value else {}
    return (
        Arrows("each agent's favourite", _aim_at_places(result, before), targets),
        Arrows("the certified label", _aim_at_places(result, after), targets),
    )


def _aim_points(result: SectionResult, answer: Answer) -> tuple[Arrows, Arrows]:
    """Return arrows from the agents to their reported points, and to the certified point.

    The points' first two coordinates are rescaled to fit the map of the swarm, with their median at
    its centre.
    """
    reported = [stated.coordinates for stated in answer.stated.values()]
    final = answer.value if answer.value is not None else next(iter(reported), [0.0])
    points = np.array([[*point, 0.0][:2] for point in [*reported, final]])
    offsets = points - np.median(points, axis=0)
    *places, winner = _CENTRE + _POINT_RADIUS * (offsets / (np.hypot(*offsets.T).max() or 1))
    before = dict(zip(answer.stated, places, strict=True))
    after = dict.fromkeys(_list_readers(answer), winner)
    return (
        Arrows("the reported points, rescaled", _aim_at_places(result, before), points=before),
        Arrows("the certified point", _aim_at_places(result, after), points=after),
    )


def _aim_at_places(result: SectionResult, places: dict[int, FloatArray]) -> dict[int, FloatArray]:
    offsets = {agent: place - result.positions[agent] for agent, place in places.items()}
    return {agent: offset / (np.linalg.norm(offset) or 1) for agent, offset in offsets.items()}


def _list_readers(answer: Answer, frames: dict[int, Rotation] | None = None) -> list[int]:
    """List the honest agents that obtained a decision's certified value.

    The list is empty if the decision, `answer`, has no value. If `frames` is given, the list has
    only the agents for which `frames` holds a rotation.
    """
    if answer.value is None:
        return []
    return [agent for agent in answer.decided_at if frames is None or agent in frames]
