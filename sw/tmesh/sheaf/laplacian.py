"""Solves the Laplacian of a sheaf of small rigid motions, which is one Gauss–Newton step.

A node's motion is a *twist*: a shift v, and a turn ω about the map's centre. An edge depends only
on the difference of its ends' twists, so the normal equations are a Laplacian with 6×6 weights.

Conjugate gradients bound the work on any mesh. They converge slowly on motions that bend a whole
map, so the preconditioner also solves exactly for common twists of *cells* of nearby nodes.
"""

import dataclasses

import numpy as np

from tmesh.compiled import compiled, inlined
from tmesh.numeric import FloatArray, IntArray
from tmesh.sheaf.links import Poses
from tmesh.sheaf.motions import add, cross, dot, get_vector, multiply, normalise, scale, sum_all

MAX_ITERATIONS = 300

#: The iterations stop once the preconditioned square of the residual has fallen to this share.
_TOLERANCE = 1e-4

_MAX_CELLS, _NODES_PER_CELL = 64, 6


@dataclasses.dataclass(frozen=True)
class Springs:
    """Edges that pull their second end against their first. Stiffness is an inverse variance."""

    ends: IntArray  #: (2, m)
    shifts: FloatArray  #: (3, m): where the first end wants the second, less where that is
    rays: FloatArray  #: (3, m): unit vectors, or zero
    along: FloatArray  #: (m,): the stiffness along the ray
    across: FloatArray  #: (m,): the stiffness across it
    turns: FloatArray  #: (3, m): like `shifts`, as rotation vectors
    turning: FloatArray  #: (m,): their stiffness


@dataclasses.dataclass(frozen=True)
class Plumbs:
    """Springs that turn single nodes, about any axis but `vertical`."""

    turns: FloatArray  #: (3, n): the wanted rotation vectors
    stiffness: FloatArray  #: (n,)
    vertical: FloatArray  #: (3,): a unit vector, or zero


def divide_cells(positions: FloatArray) -> IntArray:
    """Number the cell of each of the `positions` (3, n), by halving along the longest side."""
    cells = [np.arange(positions.shape[1])]
    while len(cells) < _MAX_CELLS and len(cells[0]) >= 2 * _NODES_PER_CELL:
        halves = []
        for members in cells:
            points = positions[:, members]
            members = members[np.argsort(points[np.argmax(np.ptp(points, axis=1))], kind="stable")]
            halves += [members[: len(members) // 2], members[len(members) // 2 :]]
        cells = halves
    numbers = np.zeros(positions.shape[1], np.int64)
    for number, members in enumerate(cells):
        numbers[members] = number
    return numbers


def relax_poses(
    poses: Poses, cells: IntArray, springs: Springs, plumbs: Plumbs
) -> tuple[Poses, float]:
    """Move `poses` to where the linearised springs balance. Also return the expected fall of χ²."""
    nodes, size = len(cells), 6 * (int(cells.max()) + 1)
    # Nodes without a spring may lie anywhere, and must not drag the centre away.
    sprung = np.append(springs.ends[0], springs.ends[0, :1].sum())
    places = poses.positions - sum_all(poses.positions.take(sprung, axis=1))[:, None] / len(sprung)
    tilt = np.eye(3) - plumbs.vertical[:, None] * plumbs.vertical
    grounds = np.zeros((nodes, 6, 6))
    grounds[:, 3:, 3:] = plumbs.stiffness[:, None, None] * tilt
    vectors = np.zeros((5, nodes, 6))
    vectors[1, :, 3:] = (plumbs.turns * plumbs.stiffness).T
    weights, blocks = np.empty((len(springs.along), 6, 6)), grounds.copy()
    coarse = np.zeros((1, size, size))
    edges = springs.shifts, springs.rays, springs.turns
    stiffness = springs.along, springs.across, springs.turning
    _weigh_edges(places, springs.ends, edges, stiffness, weights, vectors[1])
    _sum_blocks(springs.ends, cells, weights, blocks, coarse[0])
    for matrices in (blocks, coarse):
        _invert_blocks(matrices, np.diagonal(matrices, axis1=1, axis2=2) * 1e-11)
    arguments = springs.ends, cells, weights, grounds, blocks, coarse[0]
    fall = _run_conjugate_gradients(*arguments, vectors, np.zeros((2, size)))
    if not np.abs(vectors[0]).max() < 1e12:
        return poses, 0.0
    shifts, turns = vectors[0, :, :3].T, vectors[0, :, 3:].T
    rotations = normalise(multiply((2.0, *turns), poses.rotations))
    return Poses(np.array(rotations), poses.positions + add(shifts, cross(turns, places))), fall


@compiled
def _weigh_edges(
    places: FloatArray,
    ends: IntArray,
    edges: tuple[FloatArray, ...],
    stiffness: tuple[FloatArray, ...],
    weights: FloatArray,
    loads: FloatArray,
) -> None:
    """Compute each edge's weight (m, 6, 6), and add its force and torque to `loads` (n, 6)."""
    shifts, rays, turns = edges
    along, across, turning = stiffness
    for edge in range(len(weights)):
        a, b = ends[0, edge], ends[1, edge]
        place, ray, weight = get_vector(places, b), get_vector(rays, edge), weights[edge]
        for k in range(6):
            unit = 1.0 * (k % 3 == 0), 1.0 * (k % 3 == 1), 1.0 * (k % 3 == 2)
            moved = unit if k < 3 else cross(unit, place)
            excess = (along[edge] - across[edge]) * dot(ray, moved)
            force = add(scale(moved, across[edge]), scale(ray, excess))
            weight[k, 0], weight[k, 1], weight[k, 2] = force
            weight[k, 3], weight[k, 4], weight[k, 5] = cross(place, force)
            load = dot(force, get_vector(shifts, edge))
            if k >= 3:
                weight[k, k] += turning[edge]
                load += turning[edge] * turns[k - 3, edge]
            loads[a, k] -= load
            loads[b, k] += load


@compiled
def _sum_blocks(
    ends: IntArray, cells: IntArray, weights: FloatArray, blocks: FloatArray, coarse: FloatArray
) -> None:
    """Complete the Laplacian's diagonal `blocks`, and sum the Laplacian of the cells."""
    for node in range(len(cells)):
        for k in range(6):
            for column in range(6):
                coarse[6 * cells[node] + k, 6 * cells[node] + column] += blocks[node, k, column]
    for edge in range(len(weights)):
        for side in range(2):
            node = ends[side, edge]
            own, other = 6 * cells[node], 6 * cells[ends[1 - side, edge]]
            for k in range(6):
                for column in range(6):
                    blocks[node, k, column] += weights[edge, k, column]
                    if own != other:
                        coarse[own + k, own + column] += weights[edge, k, column]
                        coarse[own + k, other + column] -= weights[edge, k, column]


@compiled
def _invert_blocks(blocks: FloatArray, floors: FloatArray) -> None:
    """Invert positive semidefinite matrices in place, by Gauss–Jordan elimination.

    A variable whose pivot does not exceed its floor is left out: it gets zeros as row and column.
    """
    size = blocks.shape[1]
    for index in range(len(blocks)):
        for k in range(size):
            source = blocks[index, k]
            inverse = 1 / source[k] if source[k] > floors[index, k] else 0.0
            source[k] = 1.0
            for column in range(size):
                source[column] *= inverse
            for row in range(size):
                target, factor = blocks[index, row], blocks[index, row, k]
                if row != k and factor != 0:
                    target[k] = 0.0
                    for column in range(size):
                        target[column] -= factor * source[column]


@compiled
def _run_conjugate_gradients(
    ends: IntArray,
    cells: IntArray,
    weights: FloatArray,
    grounds: FloatArray,
    inverses: FloatArray,
    coarse_inverse: FloatArray,
    vectors: FloatArray,
    coarse_vectors: FloatArray,
) -> float:
    """Solve for ``vectors[0]`` with the loads ``vectors[1]``, and return their scalar product."""
    twists, residual, guess, direction, pull = (
        vectors[0],
        vectors[1],
        vectors[2],
        vectors[3],
        vectors[4],
    )
    cell_loads, cell_twists = coarse_vectors[0], coarse_vectors[1]
    fall, goal, previous = 0.0, 0.0, 1.0
    for iteration in range(MAX_ITERATIONS):
        for row in range(len(cell_loads)):
            cell_loads[row] = cell_twists[row] = 0.0
        for node in range(len(cells)):
            for k in range(6):
                cell_loads[6 * cells[node] + k] += residual[node, k]
        for row in range(len(cell_loads)):
            load = cell_loads[row]
            for column in range(len(cell_loads)):
                cell_twists[column] += coarse_inverse[row, column] * load
        square = 0.0
        for node in range(len(cells)):
            for k in range(6):
                own = _multiply_row(inverses, node, k, _get_twist(residual, node))
                guess[node, k] = own + cell_twists[6 * cells[node] + k]
                square += guess[node, k] * residual[node, k]
        if iteration == 0:
            goal = _TOLERANCE * square
        if not square > goal:
            break

        for node in range(len(cells)):
            for k in range(6):
                direction[node, k] = guess[node, k] + square / previous * direction[node, k]
            for k in range(6):
                pull[node, k] = _multiply_row(grounds, node, k, _get_twist(direction, node))
        for edge in range(len(weights)):
            a, b = ends[0, edge], ends[1, edge]
            p, q = _get_twist(direction, a), _get_twist(direction, b)
            gap = p[0] - q[0], p[1] - q[1], p[2] - q[2], p[3] - q[3], p[4] - q[4], p[5] - q[5]
            for k in range(6):
                force = _multiply_row(weights, edge, k, gap)
                pull[a, k] += force
                pull[b, k] -= force
        curvature = 0.0
        for node in range(len(cells)):
            for k in range(6):
                curvature += direction[node, k] * pull[node, k]
        if not curvature > 0:
            break
        length, previous = square / curvature, square
        fall += length * square
        for node in range(len(cells)):
            for k in range(6):
                twists[node, k] += length * direction[node, k]
                residual[node, k] -= length * pull[node, k]
    return fall


@inlined
def _get_twist(twists: FloatArray, node: int) -> tuple[float, ...]:
    t = twists
    return t[node, 0], t[node, 1], t[node, 2], t[node, 3], t[node, 4], t[node, 5]


@inlined
def _multiply_row(blocks: FloatArray, index: int, row: int, twist: tuple[float, ...]) -> float:
    total = 0.0
    for column in range(6):
        total += blocks[index, row, column] * twist[column]
    return total
