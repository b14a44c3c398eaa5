"""Attacks on a swarm's common frame, in which colluders falsify the rotations between agents.

Both ends of a link report its rotation, and fusion compares the two reports, which stops a lone
liar. Each attack here therefore keeps both reports consistent. Most attacks try to rotate the right
half of the swarm against the left half, about the common z axis.

Each function changes `links`, the output of `tmesh.simulation.swarm.sensors.measure_links`, in
place. For n agents, `truth` has the n true rotations from the common frame into each agent's body
frame. `positions` (n, 2) has their coordinates.
"""

import itertools
from collections import Counter
from collections.abc import Callable, Sequence

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.frames import MAX_NEIGHBOURS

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
    """Make the swarm's right half (larger x) seem rotated by 40° against its left half.

    The attack falsifies, in place, each of the `links` that joins two colluders in different
    halves.
    """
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
    """Add made-up links to `links`, between colluders that are not neighbours.

    Each colluder pretends to have a random attitude. The new links' rotations follow from these
    attitudes, so they agree with each other but not with the real links.
    """
    _invent_links(links, Rotation.random(len(links), rng=rng), colluders, rng)


def invent_turned_links(
    links: Links,
    truth: Rotation,
    positions: FloatArray,
    colluders: Sequence[int],
    rng: np.random.Generator,
) -> None:
    """Make the swarm's right half (larger x) seem rotated by 40°, with false and made-up links.

    The attack falsifies each of the `links` that joins two colluders in different halves. It also
    adds links between colluders that are not neighbours, which support the same rotation.
    """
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
    """Falsify by 6° the rotation that each colluder reports for each of its links.

    The link's end of larger x then seems turned about the common z axis. If one end is honest,
    averaging both ends' reports halves the error.
    """
    for left, right in _list_touched_links(links, positions, colluders):
        _turn_link(links, truth, left, right, BIAS_DEGREES, authors=colluders)


def deceive_sensors(
    links: Links,
    truth: Rotation,
    positions: FloatArray,
    colluders: Sequence[int],
    rng: np.random.Generator,
) -> None:
    """Falsify a random half of the colluders' links by 40°, in the reports of both ends.

    The link's end of larger x then seems turned about the common z axis. This models colluders that
    fool the sensors of their honest neighbours.
    """
    for left, right in _list_touched_links(links, positions, colluders):
        if rng.random() < 0.5:
            _turn_link(links, truth, left, right, TURN_DEGREES, authors=(left, right))


def deceive_one_sensor(
    links: Links,
    truth: Rotation,
    positions: FloatArray,
    colluders: Sequence[int],
    rng: np.random.Generator,
) -> None:
    """Falsify one random link of each colluder, as `deceive_sensors` does.

    The colluder's other links then outvote that one, so the cycles show which link is false.
    """
    for colluder in colluders:
        if touched := _list_touched_links(links, positions, [colluder]):
            left, right = touched[rng.integers(len(touched))]
            _turn_link(links, truth, left, right, TURN_DEGREES, authors=(left, right))


#: The lies by name.
LINK_LIES: dict[str, LinkLie] = {
    "turn": turn_real_links,
    "invent": invent_random_links,
    "invent-turned": invent_turned_links,
    "bias": bias_links,
    "deceive": deceive_sensors,
    "deceive-one": deceive_one_sensor,
}


def _mark_right_half(positions: FloatArray) -> BoolArray:
    return positions[:, 0] > np.median(positions[:, 0])


def _list_touched_links(
    links: Links, positions: FloatArray, colluders: Sequence[int]
) -> list[tuple[int, int]]:
    """List the mesh links that have a colluder at one end or both, and that both ends report.

    Each link is a pair of agent numbers, and starts with the agent of smaller x in `positions`.
    """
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
    """Falsify the reported rotation between the agents `left` and `right`, in place in `links`.

    The link then looks as if `right` were turned by `degrees` about the common frame's z axis. Each
    end has a report of the link, and only an end that is in `authors` changes its report.
    """
    turn = Rotation.from_rotvec(truth[right].apply([0, 0, degrees]), degrees=True)
    if right in authors:
        links[right][left] = turn * links[right][left]
    if left in authors:
        links[left][right] = links[left][right] * turn.inv()


def _invent_links(
    links: Links, pretended: Rotation, colluders: Sequence[int], rng: np.random.Generator
) -> None:
    """Add made-up links to `links`, between random pairs of colluders that are not neighbours.

    `pretended` has a claimed attitude for each agent. Both ends of a new link report the relative
    rotation that follows from these attitudes, so their reports agree.
    """
    invented = Counter[int]()
    for i, j in rng.permutation(list(itertools.combinations(colluders, 2))).tolist():
        has_room = max(len(links[i]), len(links[j])) < MAX_NEIGHBOURS
        if has_room and j not in links[i] and max(invented[i], invented[j]) < INVENTED_LINKS:
            links[i][j] = pretended[i] * pretended[j].inv()
            links[j][i] = links[i][j].inv()
            invented.update((i, j))
