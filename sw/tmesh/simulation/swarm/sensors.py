"""Simulated sensors: noisy rotations between neighbours, and the error of the fused frames."""

import math
from collections.abc import Iterable, Mapping, Sequence

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.frames import MAX_NEIGHBOURS
from tmesh.support import checks


def draw_noise(count: int, noise_degrees: float, rng: np.random.Generator) -> Rotation:
    """Draw `count` random rotations whose root mean square angle is `noise_degrees`.

    The rotation vectors are Gaussian. Raises `InvalidInput` for a negative or non-finite noise.
    """
    per_axis = checks.real("noise_degrees", noise_degrees, least=0) / math.sqrt(3)
    return Rotation.from_rotvec(rng.normal(0, per_axis, (count, 3)), degrees=True)


def measure_links(
    truth: Rotation, neighbours: Sequence[IntArray], noise_degrees: float, rng: np.random.Generator
) -> list[dict[int, Rotation]]:
    """Simulate each agent's noisy rotations to its neighbours, as `tmesh.Frames` takes them.

    Parameters
    ----------
    truth
        The true rotations from the common frame into each agent's frame, as one SciPy stack.
    neighbours
        For each agent, the agents in its range. An agent measures at most 32 of them, picked with
        `rng`. Either both ends measure a link, or neither does.
    noise_degrees
        The root mean square error of a measurement. The two ends of a link err independently.
    """
    links: list[dict[int, Rotation]] = [{} for _ in neighbours]
    if sightings := _choose_sightings(neighbours, rng):
        authors, seen = np.array(sightings).T
        noise = draw_noise(len(sightings), noise_degrees, rng)
        measured = noise * truth[authors] * truth[seen].inv()
        for (author, neighbour), rotation in zip(sightings, measured, strict=True):
            links[author][neighbour] = rotation
    return links


def frame_errors(
    frames: Mapping[int, Rotation], truth: Rotation, agents: Iterable[int]
) -> FloatArray:
    """Return the error in degrees of each fused frame in `frames`, in the order of `agents`.

    Agents without a frame are skipped. `truth` has the true rotations of all agents. The common
    frame is arbitrary, so the fused frames are first aligned with the truth by the best single
    rotation.
    """
    framed = [int(agent) for agent in agents if agent in frames]
    if not framed:
        return np.zeros(0)
    offsets = truth[framed].inv() * Rotation.concatenate([frames[agent] for agent in framed])
    return np.degrees((offsets * offsets.mean().inv()).magnitude())


def _choose_sightings(
    neighbours: Sequence[IntArray], rng: np.random.Generator
) -> list[tuple[int, int]]:
    """Choose which agents measure each other, at most `MAX_NEIGHBOURS` for each agent.

    Returns sorted (observer, observed) pairs. Each chosen link appears in both directions.
    """
    pairs = [(i, int(j)) for i, in_range in enumerate(neighbours) for j in in_range if i < j]
    # Serving the agents with few neighbours first keeps them attached to a crowded region.
    scarcity = [min(len(neighbours[i]), len(neighbours[j]), MAX_NEIGHBOURS + 1) for i, j in pairs]
    degrees = [0] * len(neighbours)
    sightings = []
    for index in np.argsort(rng.random(len(pairs)) + scarcity):
        i, j = pairs[index]
        if max(degrees[i], degrees[j]) < MAX_NEIGHBOURS:
            degrees[i] += 1
            degrees[j] += 1
            sightings += [(i, j), (j, i)]
    return sorted(sightings)
