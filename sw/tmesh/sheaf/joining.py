"""One attempt at poses: always join the two groups of agents on whose motion most links agree.

Each agent starts as a group. The links between two groups form a *bundle*. A link's *lead* is the
weight of the bundle's links that agree with it, less half the weight of the others. The link with
the greatest lead joins its groups, by the mean motion of the links that agree with it.
"""

import numpy as np

from tmesh.compiled import compiled, inlined
from tmesh.numeric import FloatArray, IntArray
from tmesh.sheaf.links import LINK_LIMIT, Links, Poses
from tmesh.sheaf.motions import (
    add,
    dot,
    get_rotation,
    get_vector,
    invert,
    make_identities,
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

#: Only this many links of a bundle are heard, the newest first.
MAX_VOTERS = 64

_SETTLED = -(1 << 62)


def join_groups(links: Links, trust: FloatArray) -> Poses:
    """Find poses that explain links of much weight, which is in proportion to `trust` (m,)."""
    agents, count, adjacency = links.agents, len(links), links.adjacency
    poses = Poses(make_identities(agents), np.zeros((3, agents)))
    weights = (trust / trust.max(initial=1e-300) * 2**52).astype(np.int64) + 1
    buckets = 1 << count.bit_length()
    _join_groups(
        (links.ends, adjacency.starts, adjacency.links, weights),
        (links.rotations, *links.anchors, links.turn_variances, links.shift_variances),
        (poses.rotations, poses.positions),
        (np.arange(agents), np.arange(agents), np.ones(agents, np.int64)),
        (np.zeros(count, np.int64), np.arange(count + buckets), np.arange(count + buckets)),
        (np.empty((4, count)), np.empty((3, count)), np.empty((3, count))),
        np.full(2 * buckets, _SETTLED),
        np.arange(count),
    )
    return poses


@compiled
def _join_groups(
    mesh: tuple[IntArray, ...],
    measured: tuple[FloatArray, ...],
    poses: tuple[FloatArray, ...],
    membership: tuple[IntArray, ...],
    bundles: tuple[IntArray, ...],
    proposals: tuple[FloatArray, ...],
    leads: IntArray,
    pending: IntArray,
) -> None:
    """Join groups until no link is left between two of them. The caller allocates all arrays."""
    ends, starts, incident, weights = mesh
    link_rotations, first_anchors, second_anchors, turn_variances, shift_variances = measured
    rotations, positions = poses  # in the frame of each agent's group
    groups, next_members, sizes = membership  # the members of a group form a ring
    keys, before, after = bundles  # a hash table of rings; the heads follow the links
    turns, low_anchors, high_anchors = proposals  # from the higher group's frame into the lower's
    count, buckets = len(weights), len(leads) // 2

    waiting = count
    while True:
        # File each link whose group has changed. Its lead is an upper bound, until it is the best.
        for index in range(waiting):
            link = pending[index]
            after[before[link]], before[after[link]] = after[link], before[link]
            i, j = ends[0, link], ends[1, link]
            keys[link], lead = -1, _SETTLED
            if groups[i] != groups[j]:
                first, second = get_rotation(rotations, i), get_rotation(rotations, j)
                turn = multiply(multiply(first, get_rotation(link_rotations, link)), invert(second))
                low = add(rotate(first, get_vector(first_anchors, link)), get_vector(positions, i))
                high = add(
                    rotate(second, get_vector(second_anchors, link)), get_vector(positions, j)
                )
                if groups[i] > groups[j]:
                    i, j, turn, low, high = j, i, invert(turn), high, low
                put_rotation(turns, link, turn)
                put_vector(low_anchors, link, low)
                put_vector(high_anchors, link, high)
                keys[link] = groups[i] * len(groups) + groups[j]
                head = _find_head(keys[link], count, buckets)
                before[link], after[link] = head, after[head]
                before[after[head]] = link
                after[head] = link
                voter, lead = link, 0
                for _ in range(MAX_VOTERS):
                    if voter == head:
                        break
                    lead += 2 * weights[voter] * (keys[voter] == keys[link])
                    voter = after[voter]
            _set_lead(leads, link, lead)
        waiting = 0

        if leads[1] == _SETTLED:
            return
        node = 1
        while node < buckets:
            node = 2 * node + (leads[2 * node] != leads[node])
        link = node - buckets

        # Hear the bundle, and sum the motions that agree.
        turn = get_rotation(turns, link)
        low, high = get_vector(low_anchors, link), get_vector(high_anchors, link)
        head = voter = _find_head(keys[link], count, buckets)
        lead, total = 0, 1e-9 / shift_variances[link]  # the link itself may be too old to be heard
        turn_sum, low_sum, high_sum = turn, scale(low, total), scale(high, total)
        for _ in range(MAX_VOTERS):
            voter = after[voter]
            if voter == head:
                break
            if keys[voter] != keys[link]:
                continue
            other = get_rotation(turns, voter)
            other_low, other_high = get_vector(low_anchors, voter), get_vector(high_anchors, voter)
            arm = subtract(other_high, high)
            gap = subtract(subtract(other_low, low), rotate(turn, arm))
            turn_variance = turn_variances[link] + turn_variances[voter]
            shift_variance = shift_variances[link] + shift_variances[voter]
            shift_variance += turn_variances[link] * dot(arm, arm)
            mismatch = max(
                measure_chord(turn, other) / turn_variance, dot(gap, gap) / shift_variance
            )
            if mismatch > LINK_LIMIT / 2:
                lead -= weights[voter]
                continue
            lead += 2 * weights[voter]
            share = (1.0 if overlap(turn, other) > 0 else -1.0) / turn_variances[voter]
            x, y, z = add(turn_sum[1:], scale(other[1:], share))
            turn_sum = turn_sum[0] + other[0] * share, x, y, z
            share = 1 / shift_variances[voter]
            low_sum = add(low_sum, scale(other_low, share))
            high_sum = add(high_sum, scale(other_high, share))
            total += share
        if lead < leads[node]:
            _set_lead(leads, link, lead)
            continue

        # Move the smaller group.
        staying, moving = divmod(keys[link], len(groups))
        turn, low, high = normalise(turn_sum), scale(low_sum, 1 / total), scale(high_sum, 1 / total)
        if sizes[staying] < sizes[moving]:
            staying, moving, turn, low, high = moving, staying, invert(turn), high, low
        agent = moving
        for _ in range(sizes[moving]):
            put_rotation(
                rotations, agent, normalise(multiply(turn, get_rotation(rotations, agent)))
            )
            arm = subtract(get_vector(positions, agent), high)
            put_vector(positions, agent, add(rotate(turn, arm), low))
            for slot in range(starts[agent], starts[agent + 1]):
                if keys[incident[slot]] >= 0:
                    pending[waiting] = incident[slot]
                    waiting += 1
            groups[agent] = staying
            agent = next_members[agent]
        next_members[staying], next_members[moving] = next_members[moving], next_members[staying]
        sizes[staying] += sizes[moving]


@inlined
def _find_head(key: int, count: int, buckets: int) -> int:
    return count + ((key * 0x4F1BBCDD >> 20) & (buckets - 1))


@inlined
def _set_lead(leads: IntArray, link: int, lead: int) -> None:
    """Store a lead in a tournament tree, whose node k holds the greater of nodes 2k and 2k + 1."""
    node = len(leads) // 2 + link
    while node > 0 and leads[node] != lead:
        leads[node] = lead
        lead = max(lead, leads[node ^ 1])
        node >>= 1
