"""Solves the Laplacian of a sheaf of small rigid motions, which is one Gauss–Newton step.

A node's motion is a *twist*: a shift v, and a turn ω about the map's centre. An edge depends only
on the difference of its ends' twists, so the normal equations are a Laplacian with 6×6 weights.

Conjugate gradients bound the work on any mesh. They converge slowly on motions that bend a whole
map, so the preconditioner also solves exactly for common twists of *cells* of nearby nodes.
"""

import dataclasses
from typing import Self

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.links import Poses
from tmesh.fusion.sheaf.motions import (
    Parts,
    add,
    cross,
    dot,
    get_vector,
    multiply,
    normalise,
    rotate,
    scale,
)
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh.support.compiled import compiled, inlined

#: No step or coordinate exceeds this, so no evidence can make a later square overflow.
_FAR = 1e12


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

    def weigh(self, weights: FloatArray) -> Self:
        """Multiply each edge's stiffness by its weight."""
        along, across, turning = self.along * weights, self.across * weights, self.turning * weights
        return dataclasses.replace(self, along=along, across=across, turning=turning)

    def select(self, selected: BoolArray) -> Self:
        """Return the edges in a mask."""
        return type(self)(*(array.compress(selected, axis=-1) for array in vars(self).values()))


@dataclasses.dataclass(frozen=True)
class Plumbs:
    """Springs that turn single nodes, about any axis but `vertical`."""

    turns: FloatArray  #: (3, n): the wanted rotation vectors
    stiffness: FloatArray  #: (n,)
    vertical: FloatArray  #: (3,): a unit vector, or zero


def divide_cells(positions: FloatArray) -> IntArray:
    """Number the cell of each of the `positions` (3, n), by halving along the longest side."""
    cells = [np.arange(positions.shape[1])]
    while len(cells) < RECIPE.max_cells and len(cells[0]) >= 2 * RECIPE.cell_authors:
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
    places = poses.positions - np.sort(poses.positions)[:, nodes // 2, None]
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
        # The matrices are singular. A trace of the greatest stiffness of each kind, shift or turn,
        # keeps rounding noise out of the pivots. It only changes the preconditioner.
        diagonals = np.einsum("kii->ki", matrices).reshape(len(matrices), -1, 2, 3)
        diagonals += 1e-10 * diagonals.max(axis=(1, 3), keepdims=True)
        _invert_blocks(matrices)
    slots = (6 * cells[:, None] + np.arange(6)).ravel()
    system = springs.ends, slots, weights, grounds.reshape(-1, 6), blocks.reshape(-1, 6), coarse[0]
    limits = RECIPE.max_iterations, RECIPE.tolerance
    fall = _run_conjugate_gradients(*system, vectors.reshape(5, -1), np.zeros((2, size)), *limits)
    if not np.abs(vectors[0]).max() < _FAR:
        return poses, 0.0
    shifts, turns = vectors[0, :, :3].T, vectors[0, :, 3:].T
    # By Cayley's formula, a twist that nodes share moves them rigidly, however large it is.
    turn, moves = normalise((2.0, *turns)), shifts + cross(turns, places)
    positions = np.clip(poses.positions + (moves + rotate(turn, moves)) / 2, -_FAR, _FAR)
    return Poses(np.array(normalise(multiply(turn, poses.rotations))), positions), fall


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
def _invert_blocks(blocks: FloatArray) -> None:
    """Invert positive semidefinite matrices in place, by Gauss–Jordan elimination.

    A variable without stiffness gets zeros as its row and column.
    """
    size = blocks.shape[1]
    for index in range(len(blocks)):
        for k in range(size):
            source = blocks[index, k]
            inverse = 1 / source[k] if source[k] > 0 else 0.0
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
    slots: IntArray,
    weights: FloatArray,
    grounds: FloatArray,
    inverses: FloatArray,
    coarse_inverse: FloatArray,
    vectors: FloatArray,
    coarse_vectors: FloatArray,
    max_iterations: int,
    tolerance: float,
) -> float:
    """Solve for ``vectors[0]`` with the loads ``vectors[1]``, and return their scalar product.

    Each of the `vectors` (5, 6n) has six rows a node. `slots` holds each row's row in the cells.
    """
    twists, residual, guess = vectors[0], vectors[1], vectors[2]
    direction, pull = vectors[3], vectors[4]
    cell_loads, cell_twists = coarse_vectors[0], coarse_vectors[1]
    fall, goal, previous, length = 0.0, 0.0, 1.0, 0.0
    for iteration in range(max_iterations):
        for row in range(len(slots)):
            twists[row] += length * direction[row]
            residual[row] -= length * pull[row]
            cell_loads[slots[row]] += residual[row]
            cell_twists[slots[row]] = 0.0
        for row in range(len(cell_loads)):
            load, cell_loads[row] = cell_loads[row], 0.0
            for column in range(len(cell_loads)):
                cell_twists[column] += coarse_inverse[row, column] * load
        square = 0.0
        for row in range(len(slots)):
            own = _multiply_row(inverses[row], _get_twist(residual, row // 6))
            guess[row] = own + cell_twists[slots[row]]
            square += guess[row] * residual[row]
        if iteration == 0:
            goal = tolerance * square
        if not square > goal:
            break

        for row in range(len(slots)):
            direction[row] = guess[row] + square / previous * direction[row]
        curvature = 0.0
        for row in range(len(slots)):
            pull[row] = _multiply_row(grounds[row], _get_twist(direction, row // 6))
            curvature += pull[row] * direction[row]
        for edge in range(len(weights)):
            a, b = ends[0, edge], ends[1, edge]
            p, q = _get_twist(direction, a), _get_twist(direction, b)
            gap = p[0] - q[0], p[1] - q[1], p[2] - q[2], p[3] - q[3], p[4] - q[4], p[5] - q[5]
            for k in range(6):
                force = _multiply_row(weights[edge, k], gap)
                pull[6 * a + k] += force
                pull[6 * b + k] -= force
                curvature += force * gap[k]
        if not curvature > 0:
            break
        length, previous = square / curvature, square
        fall += length * square
    return fall


@inlined
def _get_twist(twists: FloatArray, node: int) -> Parts:
    k = 6 * node
    return twists[k], twists[k + 1], twists[k + 2], twists[k + 3], twists[k + 4], twists[k + 5]


@inlined
def _multiply_row(row: FloatArray, twist: Parts) -> float:
    shifting = row[0] * twist[0] + row[1] * twist[1] + row[2] * twist[2]
    return shifting + (row[3] * twist[3] + row[4] * twist[4] + row[5] * twist[5])
