"""Lies of colluders about the rotations between agents.

The check of a link's two ends stops a lone liar, so each lie here gets both ends to agree. Most
lies try to turn the right half of the swarm against the left, about the common z axis.

Each lie changes `links`, the output of `tmesh.swarm.sensors.measure_links`, in place. It knows
`truth`, the n stacked rotations from the common frame into each body, and the `positions` (n, 2).
"""

import itertools
from collections import Counter
from collections.abc import Callable, Sequence

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.fusion.frames import MAX_NEIGHBOURS
from tmesh.numeric import BoolArray, FloatArray

Links = list[dict[int, Rotation]]
LinkLie = Callable[[Links, Rotation, FloatArray, Sequence[int], np.random.Generator], None]

#: A gross lie, far beyond the default tolerance.
TURN_DEGREES = 40.0

#: A subtle lie, within the default tolerance.
BIAS_DEGREES = 6.0

#: The most links that one colluder invents.
INVENTED_LINKS = 12


def turn_real_links(
    links: Links,
    truth: Rotation,
    positions: FloatArray,
    colluders: Sequence[int],
    rng: np.random.Generator,
) -> None:
    """State the real links between colluders as if the right half were turned."""
    on_right = _mark_right_half(positions)
    for left, right in _list_touched_links(links, positions, colluders):
        if left in colluders and right in colluders and on_right[left] != on_right[right]:
            _turn_link(links, truth, left, right, TURN_DEGREES, authors=(left, right))


def invent_random_links(
    links: Links,
    truth: Rotation,
    positions: FloatArray,
    colluders: Sequence[int],
    rng: np.random.Generator,
) -> None:
    """Add links between distant colluders that fit a random frame for each colluder."""
    _invent_links(links, Rotation.random(len(links), rng=rng), colluders, rng)


def invent_turned_links(
    links: Links,
    truth: Rotation,
    positions: FloatArray,
    colluders: Sequence[int],
    rng: np.random.Generator,
) -> None:
    """State real and invented links between colluders as if the right half were turned."""
    turn_real_links(links, truth, positions, colluders, rng)
    angles = TURN_DEGREES * _mark_right_half(positions)
    pretended = truth * Rotation.from_euler("z", angles[:, None], degrees=True)
    _invent_links(links, pretended, colluders, rng)


def bias_links(
    links: Links,
    truth: Rotation,
    positions: FloatArray,
    colluders: Sequence[int],
    rng: np.random.Generator,
) -> None:
    """Bias colluders' reports of their links by 6°. A link's honest end halves the bias."""
    for left, right in _list_touched_links(links, positions, colluders):
        _turn_link(links, truth, left, right, BIAS_DEGREES, authors=colluders)


def deceive_sensors(
    links: Links,
    truth: Rotation,
    positions: FloatArray,
    colluders: Sequence[int],
    rng: np.random.Generator,
) -> None:
    """Turn a random half of the colluders' links by 40°, in the measurements of both ends."""
    for left, right in _list_touched_links(links, positions, colluders):
        if rng.random() < 0.5:
            _turn_link(links, truth, left, right, TURN_DEGREES, authors=(left, right))


#: The lies by name.
LINK_LIES: dict[str, LinkLie] = {
    "turn": turn_real_links,
    "invent": invent_random_links,
    "invent-turned": invent_turned_links,
    "bias": bias_links,
    "deceive": deceive_sensors,
}


def _mark_right_half(positions: FloatArray) -> BoolArray:
    return positions[:, 0] > np.median(positions[:, 0])


def _list_touched_links(
    links: Links, positions: FloatArray, colluders: Sequence[int]
) -> list[tuple[int, int]]:
    """List the mutual links with a colluder at either end, as (left end, right end)."""
    return [
        (left, right)
        for left, stated in enumerate(links)
        for right in stated
        if (positions[left, 0], left) < (positions[right, 0], right)
        and left in links[right]
        and (left in colluders or right in colluders)
    ]


def _turn_link(
    links: Links, truth: Rotation, left: int, right: int, degrees: float, authors: Sequence[int]
) -> None:
    """Make the ends that are among `authors` state a link as if its right end were turned."""
    turn = Rotation.from_rotvec(truth[right].apply([0, 0, degrees]), degrees=True)
    if right in authors:
        links[right][left] = turn * links[right][left]
    if left in authors:
        links[left][right] = links[left][right] * turn.inv()


def _invent_links(
    links: Links, pretended: Rotation, colluders: Sequence[int], rng: np.random.Generator
) -> None:
    """Link drawn pairs of colluders, so that the new links fit the `pretended` frames exactly."""
    invented = Counter[int]()
    for i, j in rng.permutation(list(itertools.combinations(colluders, 2))).tolist():
        has_room = max(len(links[i]), len(links[j])) < MAX_NEIGHBOURS
        if has_room and j not in links[i] and max(invented[i], invented[j]) < INVENTED_LINKS:
            links[i][j] = pretended[i] * pretended[j].inv()
            links[j][i] = links[i][j].inv()
            invented.update((i, j))
