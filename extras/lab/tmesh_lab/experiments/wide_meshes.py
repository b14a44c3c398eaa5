"""Meshes of any size and shape as arrays, and the least squares that judge frames on them."""

import dataclasses
import functools
import math
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import numpy as np
from scipy import sparse
from scipy.sparse.csgraph import connected_components
from scipy.sparse.linalg import cg, splu
from scipy.spatial import KDTree
from scipy.spatial.distance import pdist
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh.simulation.adversaries import false_links
from tmesh_lab.experiments.meshes import NOISE_DEGREES

DEGREE = 12

#: The pairs (m, 2) of a mesh, and each agent's place (n,) along its length.
_Layout = tuple[IntArray, FloatArray]


def _scatter_radios(agents: int, rng: np.random.Generator, axes: int, width: float = 0) -> _Layout:
    """Link the agents within a range of 1, in a cube or in a corridor of that `width`."""
    volume = agents / DEGREE * math.pi * (axes + 1) / 3
    sides = [volume / width, width] if width else volume ** (1 / axes)
    places = rng.random((agents, axes)) * sides
    return KDTree(places).query_pairs(1, output_type="ndarray"), places[:, 0]


def _lay_grid(agents: int, _: np.random.Generator) -> _Layout:
    side, every = math.isqrt(agents), np.arange(agents)
    across = np.c_[: agents - 1, 1:agents][every[1:] % side > 0]
    return np.vstack([across, np.c_[: agents - side, side:agents]]), every % side + every / agents


def _lay_sequence(agents: int, _: np.random.Generator) -> _Layout:
    steps = range(1, DEGREE // 2 + 1)
    return np.vstack([np.c_[: agents - k, k:agents] for k in steps]), np.arange(float(agents))


def _add_hubs(agents: int, rng: np.random.Generator) -> _Layout:
    """Give one in 200 radios five times the range."""
    places = rng.random((agents, 2)) * math.sqrt(agents / DEGREE * math.pi)
    tree = KDTree(places)
    reached = enumerate(tree.query_ball_point(places[: -(-agents // 200)], 5))
    spokes = [np.c_[np.full(len(others), hub), others] for hub, others in reached]
    return np.vstack([tree.query_pairs(1, output_type="ndarray"), *spokes]), places[:, 0]


def _pair_strangers(agents: int, rng: np.random.Generator) -> _Layout:
    rings = [rng.permutation(agents) for _ in range(DEGREE // 2)]
    return np.vstack([np.c_[ring, np.roll(ring, 1)] for ring in rings]), rng.random(agents)


def _gather_team(agents: int, rng: np.random.Generator) -> _Layout:
    """Link the closest pairs in a square, so that an agent has ten neighbours on average."""
    places = rng.random((agents, 2))
    pairs = np.column_stack(np.triu_indices(agents, 1))
    return pairs[pdist(places).argsort()[: 5 * agents]], places[:, 0]


SHAPES: dict[str, Callable[[int, np.random.Generator], _Layout]] = {
    "square": partial(_scatter_radios, axes=2),
    "cube": partial(_scatter_radios, axes=3),
    "corridor": partial(_scatter_radios, axes=2, width=4),
    "grid": _lay_grid,
    "sequence": _lay_sequence,
    "hubs": _add_hubs,
    "random neighbours": _pair_strangers,
}


class MeshScore(NamedTuple):
    """How well a solver did on one mesh."""

    is_off: bool  #: whether a judged agent lies beyond the tolerance from least squares
    framed: float  #: the share of the honest agents that have a frame
    error: float  #: the judged agents' root mean square distance from the truth, in degrees
    least_error: float  #: that of least squares


@dataclasses.dataclass(frozen=True)
class WideMesh:
    """The arguments of `tmesh.find_frames`, and the truth behind them."""

    pairs: IntArray
    rotations: Rotation
    truth: Rotation
    honest: BoolArray  #: (n,)
    is_true: BoolArray  #: (m,)
    places: FloatArray | None = None  #: (n, 2), for a picture

    @functools.cached_property
    def judged(self) -> BoolArray:
        """The honest agents with two true links, and among liars more true than false ones."""
        true, false = (
            np.bincount(self.pairs[mask].ravel(), minlength=len(self.truth))
            for mask in (self.is_true, ~self.is_true)
        )
        connected = _mark_largest_part(self.pairs[self.is_true], len(self.truth))
        return self.honest & connected & (true > 1) & (self.honest.all() | (true > false))

    @functools.cached_property
    def least_squares(self) -> Rotation:
        """The frames that fit the true links best."""
        return refine_frames(self.pairs[self.is_true], self.rotations[self.is_true], self.truth)

    def score_frames(self, frames: Rotation, granted: BoolArray) -> MeshScore:
        """Compare the `granted` ones of a solver's `frames` with least squares and the truth."""
        framed = float(granted[self.honest].mean())
        if not (judged := self.judged & granted).any():
            return MeshScore(False, framed, 0, 0)
        ours, least, truth = frames[judged], self.least_squares[judged], self.truth[judged]
        errors = (math.sqrt(np.mean(measure_distances(x, truth) ** 2)) for x in (ours, least))
        is_off = bool(measure_distances(ours, least).max() > DEFAULT_TOLERANCE_DEGREES)
        return MeshScore(is_off, framed, *errors)


def draw_wide_mesh(shape: str, agents: int, lie: str, share: float, seed: int) -> WideMesh:
    """Draw the largest part of a mesh, with its agents in a random order.

    A `share` of the agents tell a lie of `false_links.LINK_LIES`. With the lie ``random``, that
    share of the links is random instead. The `shape` is one of `SHAPES`, or ``team``.
    """
    rng = np.random.default_rng(seed)
    pairs, places = (_gather_team if shape == "team" else SHAPES[shape])(agents, rng)
    inside = _mark_largest_part(pairs, agents)
    numbers, chosen = np.zeros(agents, np.int64), rng.permutation(np.flatnonzero(inside))
    numbers[chosen], places, agents = np.arange(len(chosen)), places[chosen], len(chosen)
    pairs = _list_once(numbers[pairs[inside[pairs[:, 0]]]], places)
    truth, real = Rotation.random(agents, rng=rng), len(pairs)
    is_liar = rng.permutation(agents) < round(share * agents) * (lie != "random")
    if lie.startswith("invent"):
        liars = np.flatnonzero(is_liar)
        pairs = _list_once(np.vstack([pairs, liars[_pair_strangers(len(liars), rng)[0]]]), places)
    # The error of each link, in the common frame
    errors = _falsify_links(lie, share, pairs, real, places, is_liar, rng)
    noise = rng.normal(0, NOISE_DEGREES / math.sqrt(3), (len(pairs), 3))
    noise[real:] = 0
    noisy = errors * Rotation.from_rotvec(noise, degrees=True)
    rotations = truth[pairs[:, 0]] * noisy * truth[pairs[:, 1]].inv()
    return WideMesh(pairs, rotations, truth, ~is_liar, errors.magnitude() < 1e-9)


def _falsify_links(
    lie: str,
    share: float,
    pairs: IntArray,
    real: int,
    places: FloatArray,
    is_liar: BoolArray,
    rng: np.random.Generator,
) -> Rotation:
    """Return each link's lie. The links from the index `real` on are invented."""
    liars, draws = is_liar[pairs].sum(axis=1), rng.random(len(pairs))
    if lie == "random":
        lies = Rotation.random(len(pairs), rng=rng)
        return Rotation.from_rotvec(lies.as_rotvec() * (draws < share)[:, None])
    if lie == "invent":
        pretended = Rotation.random(len(places), rng=rng)
        lies = pretended[pairs[real:, 0]] * pretended[pairs[real:, 1]].inv()
        return Rotation.concatenate([Rotation.identity(real), lies])
    greatest = np.zeros(len(places))
    np.maximum.at(greatest, pairs, draws[:, None] * is_liar[pairs])
    is_across = (liars == 2) & ((places > np.median(places))[pairs].sum(axis=1) == 1)
    degrees = {
        "turn": false_links.TURN_DEGREES * is_across,
        "invent-turned": false_links.TURN_DEGREES * is_across,
        "bias": false_links.BIAS_DEGREES * liars / 2,
        "deceive": false_links.TURN_DEGREES * ((liars > 0) & (draws < 0.5)),
        "deceive-one": false_links.TURN_DEGREES * (greatest[pairs] == draws[:, None]).any(axis=1),
    }
    return Rotation.from_rotvec(np.outer(degrees[lie], [0, 0, 1]), degrees=True)


def refine_frames(
    pairs: IntArray, rotations: Rotation, start: Rotation, weights: FloatArray | None = None
) -> Rotation:
    """Fit frames to all links by sparse least squares, in Gauss–Newton steps from `start`."""
    count, frames = len(pairs), start
    entries = np.tile([1.0, -1.0], count), pairs.ravel(), 2 * np.arange(count + 1)
    incidence = sparse.csr_array(entries, shape=(count, len(start)))
    weighted = incidence.T * (1 if weights is None else weights)
    laplacian = (weighted @ incidence + 1e-12 * sparse.eye_array(len(start))).tocsc()
    factors = None
    for _ in range(20):
        pulls = weighted @ (frames[pairs[:, 0]].inv() * rotations * frames[pairs[:, 1]]).as_rotvec()
        # Conjugate gradients are fast on just those meshes whose factors would fill the memory.
        if factors is None:
            steps, failures = zip(
                *(cg(laplacian, pull, maxiter=400) for pull in pulls.T), strict=True
            )
            if any(failures) or weights is not None:
                factors = splu(laplacian, "MMD_AT_PLUS_A", 0, options={"SymmetricMode": True})
        step = np.transpose(steps) if factors is None else factors.solve(pulls)
        frames = frames * Rotation.from_rotvec(step)
        if step.std(axis=0).max() < 2e-3:
            break
    return frames


def measure_distances(frames: Rotation, others: Rotation) -> FloatArray:
    """Return the degrees between two sets of frames, after the best common rotation."""
    offsets = others.inv() * frames
    return np.degrees((offsets * offsets.mean().inv()).magnitude())


def _list_once(pairs: IntArray, places: FloatArray) -> IntArray:
    """Drop loops and later repeats, and start each pair with the agent of the lower place."""
    pairs = np.take_along_axis(pairs, places[pairs].argsort(axis=1), axis=1)
    pairs = pairs[pairs[:, 0] != pairs[:, 1]]
    return pairs[np.sort(np.unique(pairs @ [len(places), 1], return_index=True)[1])]


def _mark_largest_part(pairs: IntArray, agents: int) -> BoolArray:
    _, parts = connected_components(
        sparse.coo_array((np.ones(len(pairs)), pairs.T), (agents, agents)), directed=False
    )
    return parts == np.bincount(parts).argmax()
