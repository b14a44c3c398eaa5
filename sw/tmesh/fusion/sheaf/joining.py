"""One attempt at poses: always join the two groups of agents on whose motion most links agree.

Each agent starts as a group. The links between two groups form a *bundle*. A link's *lead* is the
trust in the bundle's links that agree with it, less half of that in the others. It is divided by
the square root of their number, so that groups grow side by side: one large group would swallow
colluders before their honest neighbours can object. The link with the greatest lead joins its
groups, by the mean motion of the links that agree with it.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.motions import (
    Parts,
    add,
    dot,
    get_rotation,
    get_vector,
    invert,
    measure_chord,
    multiply,
    normalise,
    overlap,
    put_rotation,
    put_vector,
    rotate,
    scale,
    subtract,
)
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh.support.compiled import compiled_when_hot, inlined

#: A filed lead is a little too low, or rounding would make a unanimous bundle fall short of it.
_SHORTFALL = 1 - 1e-9

_SETTLED = -np.inf


class _Mesh(NamedTuple):
    """The arrays of `Links` and its `Adjacency`, for compiled code."""

    ends: IntArray
    starts: IntArray
    incident: IntArray
    rotations: FloatArray
    anchors: FloatArray
    turn_variances: FloatArray
    shift_variances: FloatArray
    trust: FloatArray
    voters: int  #: only so many links of a bundle are heard, the newest first
    agreement: float  #: two links agree within this multiple of the sum of their variances
    has_anchors: bool


class _Groups(NamedTuple):
    """Each agent's group, which is named after a member, and its pose in that group's frame."""

    names: IntArray
    next_members: IntArray  #: the members of a group form a ring
    sizes: IntArray  #: by name
    rotations: FloatArray
    positions: FloatArray


class _Bundles(NamedTuple):
    """A hash table of the links by their pair of groups, and a tournament of their leads."""

    keys: IntArray  #: (m,): −1 within a group
    before: IntArray  #: each bucket is a ring of links, and the buckets' heads follow the links
    after: IntArray
    sums: FloatArray  #: (2, m): the trust and the number of a link and the older ones of its bundle
    leads: FloatArray  #: node k holds the greater of the nodes 2k and 2k + 1; links are the leaves


def join_groups(links: Links, trust: FloatArray) -> Poses:
    """Find poses that explain links with much `trust` (m,), which is positive."""
    count, adjacency, agents = len(links), links.adjacency, links.agents
    motions = links.rotations, *links.plain_uncertainties
    rules = RECIPE.max_voters, RECIPE.link_limit / 2, links.has_anchors
    mesh = _Mesh(links.ends, adjacency.starts, adjacency.links, *motions, trust, *rules)
    poses = np.zeros((4, agents)), np.zeros((3, agents))
    members = np.empty((3, agents), np.int64)
    groups = _Groups(members[0], members[1], members[2], *poses)
    buckets = 1 << count.bit_length()
    rings = np.arange(count + buckets)
    sums = np.empty((2, count))
    bundles = _Bundles(np.zeros(count, np.int64), rings, rings.copy(), sums, np.empty(2 * buckets))
    _join_groups(mesh, groups, bundles, np.arange(count))
    return Poses(*poses)


@compiled_when_hot
def _join_groups(mesh: _Mesh, groups: _Groups, bundles: _Bundles, pending: IntArray) -> None:
    leads, waiting = bundles.leads, len(pending)
    for node in range(len(leads)):
        leads[node] = _SETTLED
    for agent in range(len(groups.names)):
        groups.names[agent] = groups.next_members[agent] = agent
        groups.sizes[agent] = 1
        groups.rotations[0, agent] = 1
    while True:
        for index in range(waiting):
            _file_link(mesh.ends, mesh.trust, mesh.voters, groups.names, bundles, pending[index])
        waiting = 0
        if leads[1] == _SETTLED:
            return
        node = 1
        while node < len(leads) // 2:
            node = 2 * node + (leads[2 * node] != leads[node])
        link = node - len(leads) // 2

        staying, moving = divmod(bundles.keys[link], len(groups.names))
        if groups.sizes[staying] < groups.sizes[moving]:
            staying, moving = moving, staying
        lead, turn, goal, pivot = _hear_bundle(mesh, groups, bundles, link, staying)
        if lead < leads[node]:
            _set_lead(leads, link, lead)
            continue

        agent, ring = moving, groups.next_members
        for _ in range(groups.sizes[moving]):
            rotation = normalise(multiply(turn, get_rotation(groups.rotations, agent)))
            put_rotation(groups.rotations, agent, rotation)
            arm = subtract(get_vector(groups.positions, agent), pivot)
            put_vector(groups.positions, agent, add(goal, rotate(turn, arm)))
            for slot in range(mesh.starts[agent], mesh.starts[agent + 1]):
                if bundles.keys[mesh.incident[slot]] >= 0:
                    pending[waiting] = mesh.incident[slot]
                    waiting += 1
            groups.names[agent] = staying
            agent = ring[agent]
        ring[staying], ring[moving] = ring[moving], ring[staying]
        groups.sizes[staying] += groups.sizes[moving]


@inlined
def _file_link(
    ends: IntArray, trust: FloatArray, voters: int, names: IntArray, bundles: _Bundles, link: int
) -> None:
    """Put a link into the bundle of its ends' groups, with the lead that it has if all agree."""
    keys, before, after, sums, leads = bundles
    after[before[link]], before[after[link]] = after[link], before[link]
    first, second = names[ends[0, link]], names[ends[1, link]]
    keys[link], lead = -1, _SETTLED
    if first != second:
        keys[link] = min(first, second) * len(names) + max(first, second)
        head = _find_head(keys, leads, link)
        before[link], after[link] = head, after[head]
        before[after[head]] = link
        after[head] = link
        # Links leave a bundle only all together, so the newest one knows the bundle's totals.
        sums[0, link], sums[1, link], newest = trust[link], 1.0, link
        for _ in range(voters):
            newest = after[newest]
            if newest == head:
                break
            if keys[newest] == keys[link]:
                sums[0, link] += sums[0, newest]
                sums[1, link] += sums[1, newest]
                break
        lead = _SHORTFALL * sums[0, link] / np.sqrt(sums[1, link])
    _set_lead(leads, link, lead)


@inlined
def _hear_bundle(
    mesh: _Mesh, groups: _Groups, bundles: _Bundles, link: int, staying: int
) -> tuple[float, Parts, Parts, Parts]:
    """Return a link's lead, and the mean motion of the links that agree with it."""
    turn, goal, pivot = _propose_motion(mesh, groups, link, staying)
    lead, voters = 0.0, 0
    total = 1e-9 / mesh.shift_variances[link]  # the link itself may be too old to be heard
    turns, goals, pivots = turn, scale(goal, total), scale(pivot, total)
    head = voter = _find_head(bundles.keys, bundles.leads, link)
    for _ in range(mesh.voters):
        voter = bundles.after[voter]
        if voter == head:
            break
        if bundles.keys[voter] != bundles.keys[link]:
            continue
        voters += 1
        other_turn, other_goal, other_pivot = _propose_motion(mesh, groups, voter, staying)
        arm = subtract(other_pivot, pivot)
        gap = subtract(subtract(other_goal, goal), rotate(turn, arm))
        turning = mesh.turn_variances[link] + mesh.turn_variances[voter]
        shifting = mesh.shift_variances[link] + mesh.shift_variances[voter]
        shifting += mesh.turn_variances[link] * dot(arm, arm)
        misfit = max(measure_chord(turn, other_turn) / turning, dot(gap, gap) / shifting)
        if misfit > mesh.agreement:
            lead -= mesh.trust[voter] / 2
            continue
        lead += mesh.trust[voter]
        if voter != link:  # the link speaks for it from now on
            _set_lead(bundles.leads, voter, _SETTLED)
        share = (1.0 if overlap(turn, other_turn) > 0 else -1.0) / mesh.turn_variances[voter]
        x, y, z = add(turns[1:], scale(other_turn[1:], share))
        turns = turns[0] + other_turn[0] * share, x, y, z
        share = 1 / mesh.shift_variances[voter]
        goals, pivots = add(goals, scale(other_goal, share)), add(pivots, scale(other_pivot, share))
        total += share
    lead /= np.sqrt(max(voters, 1))
    return lead, normalise(turns), scale(goals, 1 / total), scale(pivots, 1 / total)


@inlined
def _propose_motion(mesh: _Mesh, groups: _Groups, link: int, staying: int) -> Parts:
    """Return the rotation into the group `staying` by one link, and its anchor in both groups."""
    i, j = mesh.ends[0, link], mesh.ends[1, link]
    first, second = get_rotation(groups.rotations, i), get_rotation(groups.rotations, j)
    turn = multiply(multiply(first, get_rotation(mesh.rotations, link)), invert(second))
    here = there = 0.0, 0.0, 0.0
    if mesh.has_anchors:
        here = rotate(first, get_vector(mesh.anchors[0], link))
        here = add(get_vector(groups.positions, i), here)
        there = rotate(second, get_vector(mesh.anchors[1], link))
        there = add(get_vector(groups.positions, j), there)
    return (turn, here, there) if groups.names[i] == staying else (invert(turn), there, here)


@inlined
def _find_head(keys: IntArray, leads: FloatArray, link: int) -> int:
    bucket = (keys[link] * 0x4F1BBCDD >> 20) & (len(leads) // 2 - 1)
    return len(keys) + bucket


@inlined
def _set_lead(leads: FloatArray, link: int, lead: float) -> None:
    node = len(leads) // 2 + link
    while node > 0 and leads[node] != lead:
        leads[node] = lead
        lead = max(lead, leads[node ^ 1])
        node >>= 1
