"""The tables frames, honest, warnings, attitude and cost of `tmesh measure fusion`."""

import time
import tracemalloc
from collections import defaultdict
from collections.abc import Iterator, Sequence

import networkx as nx
import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.config import CoreConfig
from tmesh.core.devices import open_device
from tmesh.core.numeric import FloatArray
from tmesh.fusion import Attitude, collapse, encode_evidence, fuse
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh.simulation.swarm.sensors import draw_noise, frame_errors
from tmesh_lab.experiments import solvers
from tmesh_lab.experiments.fusion import Row, compute_rms
from tmesh_lab.experiments.meshes import MUTE, NOISE_DEGREES, FramesCase, draw_mesh, measure_graph

AGENTS, FAULTS = 64, 21

#: Pairs of the number of colluders and their lie.
ATTACKS = [(liars, lie) for liars in (9, FAULTS) for lie in (MUTE, *LINK_LIES)]


def measure_honest(seeds: range, arithmetic: int = 1) -> Iterator[Row]:
    """Compare the error of fused frames with that of least squares, in swarms without liars.

    Yields the rows of a table. Three rows cover small, medium and large rings, fused with 16
    fraction bits. Three more cover random meshes, fused with 16, 14 and 12 fraction bits.
    """
    for least, most in ((3, 8), (9, 32), (33, 64)):
        rings = [
            measure_graph(nx.cycle_graph(size), np.random.default_rng([size, seed]))
            for size in range(least, most + 1)
            for seed in seeds[::4]  # each size is a run already
        ]
        yield _compare_honest(
            f"rings of {least} to {most}", rings, CoreConfig(arithmetic=arithmetic)
        )
    meshes = [draw_mesh(AGENTS, seed) for seed in seeds]
    for f in (16, 14, 12):
        yield _compare_honest(
            f"geometric, {f} fraction bits", meshes, CoreConfig(f=f, arithmetic=arithmetic)
        )


def measure_warnings(seeds: range, arithmetic: int = 1) -> Iterator[Row]:
    """Count for each attack on frames how often fusion flags its result as contested.

    Each row also counts wrong results without that flag, and honest agents left without a frame.
    """
    for liars, lie in ATTACKS:
        contested = unnoticed = frameless = 0
        for seed in seeds:
            mesh = draw_mesh(AGENTS, seed, liars, lie)
            fused = fuse(mesh.to_evidence(), arithmetic=arithmetic)
            errors = frame_errors(fused.value, mesh.truth, mesh.honest)
            contested += fused.contested
            unnoticed += is_off(errors) and not fused.contested
            frameless += len(mesh.honest) - len(errors)
        yield {
            "colluders": f"{liars} {lie}",
            "runs contested": contested,
            "runs off, but not contested": unnoticed,
            "honest agents without a frame": frameless,
        }


def measure_attitude(seeds: range) -> Iterator[Row]:
    """Measure the error of fused attitudes while a third of the agents tell the same lie.

    Each row has one size of lie, and compares fusion with SciPy's mean of rotations.
    """
    for lie_degrees in (0, 4, 7, 10, 60):
        runs = [_compare_attitude(lie_degrees, np.random.default_rng(seed)) for seed in seeds]
        errors, plain_errors, deviations = np.array(runs).T
        yield {
            "lie": f"{lie_degrees}°",
            "median error, °": float(np.median(errors)),
            "largest error, °": float(errors.max()),
            "median error of the plain mean, °": float(np.median(plain_errors)),
            "largest distance from SciPy, °": float(deviations.max()),
        }


def measure_cost(
    seeds: range, sizes: Sequence[int] = (64, 640), arithmetic: int = 1
) -> Iterator[Row]:
    """Measure the time and memory of fusing frames on the software model of the core.

    Each swarm size runs without liars, and with 14 % of the agents inventing links.
    """
    fuse(
        draw_mesh(AGENTS, 0, 9, "invent").to_evidence(), arithmetic=arithmetic
    )  # compiles the loops
    for agents in sizes:
        for liars in (0, agents * 9 // 64):
            runs = [
                _profile_collapse(draw_mesh(agents, seed, liars, "invent"), arithmetic)
                for seed in seeds
            ]
            links, steps, seconds, peak_bytes = np.array(runs).T
            yield {
                "swarm": f"{agents} agents, {liars} liars",
                "kept links": int(np.median(links)),
                "gossip steps": int(np.median(steps)),
                "median processor time, s": float(np.median(seconds)),
                "longest, s": float(seconds.max()),
                "peak allocation, MB": round(peak_bytes.max() / 1e6),
            }


def _compare_honest(name: str, meshes: list[FramesCase], config: CoreConfig) -> Row:
    device = open_device("model", config)
    errors, contested = [], 0
    for mesh in meshes:
        fused = fuse(mesh.to_evidence(), device=device)
        contested += fused.contested
        solutions = fused.value, solvers.solve_least_squares(solvers.average_ends(mesh.links))
        errors.append(
            [compute_rms(frame_errors(frames, mesh.truth, mesh.honest)) for frames in solutions]
        )
    ours, least_squares = np.array(errors).T
    return {
        "mesh": name,
        "runs": len(meshes),
        "runs contested": contested,
        "error, °": float(np.median(ours)),
        "least squares, °": float(np.median(least_squares)),
        "median ratio": float(np.median(ours / least_squares)),
        "largest ratio": float(np.max(ours / least_squares)),
    }


def _compare_attitude(lie_degrees: float, rng: np.random.Generator) -> FloatArray:
    """Fuse one set of attitudes with lies among them, and return three angles in degrees.

    They are the error of fusion, the error of the plain mean, and the angle between the fused
    attitude and SciPy's mean of the unpruned reports.
    """
    truth = Rotation.random(rng=rng)
    lie = Rotation.from_euler("x", lie_degrees, degrees=True) * truth
    honest = draw_noise(AGENTS - FAULTS, NOISE_DEGREES, rng) * truth
    reports = Rotation.concatenate([honest, *[lie] * FAULTS])
    fused = fuse([Attitude(report) for report in reports])
    kept = reports[np.setdiff1d(np.arange(AGENTS), fused.pruned)]
    pairs = (fused.value, truth), (reports.mean(), truth), (fused.value, kept.mean())
    return np.degrees([(a * b.inv()).magnitude() for a, b in pairs])


def _profile_collapse(mesh: FramesCase, arithmetic: int) -> tuple[int, int, float, int]:
    """Fuse the frames of `mesh` on the software model of the core, and measure the cost.

    Returns the number of links left after pruning, the number of gossip steps, the processor time
    in seconds, and the peak memory in bytes.
    """
    reports = {i: encode_evidence(evidence, i) for i, evidence in enumerate(mesh.to_evidence())}
    arguments = (
        reports,
        len(reports),
        (len(reports) - 1) // 3,
        open_device("model", CoreConfig(arithmetic=arithmetic)),
    )
    start = time.process_time()
    fused = collapse(*arguments)
    seconds = time.process_time() - start
    # Tracing allocations is slow, so it gets a second run.
    tracemalloc.start()
    collapse(*arguments)
    _, peak_bytes = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    return len(fused.links), fused.operations["partial_trace"], seconds, peak_bytes


def measure_frames(seeds: range, with_gtsam: bool = False, arithmetic: int = 1) -> Iterator[Row]:
    """Compare the error of fused frames with that of plain least squares, in swarms with liars.

    Yields a table row for each entry of `ATTACKS`: a number of colluding agents and their lie, such
    as inventing links. `with_gtsam` adds GTSAM's robust solver to the comparison.
    """
    for liars, lie in ATTACKS:
        errors: dict[str, list[FloatArray]] = defaultdict(list)
        for seed in seeds:
            mesh = draw_mesh(AGENTS, seed, liars, lie)
            for method, frames in _solve_mesh(mesh, with_gtsam, arithmetic).items():
                errors[method].append(frame_errors(frames, mesh.truth, mesh.honest))
        row: Row = {"colluders": f"{liars} {lie}"}
        for method, runs in errors.items():
            row[f"{method}: error, °"] = float(np.median([compute_rms(run) for run in runs]))
            row[f"{method}: runs off"] = sum(map(is_off, runs))
        yield row


def _solve_mesh(
    mesh: FramesCase, with_gtsam: bool, arithmetic: int
) -> dict[str, dict[int, Rotation]]:
    """Estimate a mesh's frames with T-MESH, plain least squares and optionally GTSAM.

    Returns a dict from each solver's name to its rotation for each agent.
    """
    links = solvers.average_ends(mesh.links)
    unchecked = solvers.solve_least_squares(links)
    solutions = {
        "T-MESH": fuse(mesh.to_evidence(), arithmetic=arithmetic).value,
        "unchecked": unchecked,
    }
    if with_gtsam:
        tolerance = DEFAULT_TOLERANCE_DEGREES
        solutions["GTSAM"] = solvers.solve_gtsam(links, unchecked, NOISE_DEGREES, tolerance)
    return solutions


def is_off(errors: FloatArray) -> bool:
    """Tell whether any of these frame errors, in degrees, exceeds fusion's default tolerance."""
    return bool(errors.max() > DEFAULT_TOLERANCE_DEGREES)
