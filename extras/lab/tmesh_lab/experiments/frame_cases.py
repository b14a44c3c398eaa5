"""Hard meshes of frames, real view graphs, and the scores of a solver's result on them."""

import dataclasses
import functools
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from unittest import mock

import networkx as nx
import numpy as np
from scipy.io import loadmat
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion import Frames, find_frames
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments import solvers
from tmesh_lab.experiments.frame_scores import FrameCount, mark_wrong
from tmesh_lab.experiments.meshes import FramesCase, draw_mesh, measure_graph


def spoil_links(graph: nx.Graph, share: float, seed: int) -> FramesCase:
    """Measure the links of `graph`, and replace about a `share` of them by random rotations."""
    rng = np.random.default_rng(seed)
    mesh = measure_graph(nx.convert_node_labels_to_integers(graph), rng)
    for i, stated in enumerate(mesh.links):
        for j in [j for j in stated if i < j and rng.random() < share]:
            stated[j] = Rotation.random(rng=rng)
            mesh.links[j][i] = stated[j].inv()
    return mesh


def _spoil_regular(agents: int, degree: int, share: float, seed: int) -> FramesCase:
    return spoil_links(nx.random_regular_graph(degree, agents, seed), share, seed)


def _spoil_geometric(agents: int, share: float, seed: int) -> FramesCase:
    neighbours = dict(enumerate(map(list, draw_mesh(agents, seed).links)))
    return spoil_links(nx.Graph(neighbours), share, seed)


def _twist_slightly(seed: int) -> FramesCase:
    with mock.patch("tmesh.simulation.adversaries.false_links.TURN_DEGREES", 18):
        return draw_mesh(256, seed, 20, "invent-turned")


_ATTACKS = [
    *((5, 1, "deceive-one"), (5, 1, "deceive"), (16, 3, "deceive")),
    *((64, 9, lie) for lie in LINK_LIES),
    *((64, 21, "invent-turned"), (64, 21, "deceive"), (256, 20, "invent-turned")),
]

#: For each row of the tables, the function that draws its mesh from a seed.
MESHES: dict[str, Callable[[int], FramesCase]] = {
    "64 honest": partial(draw_mesh, 64),
    **{f"{n}, {k} {lie}": partial(draw_mesh, n, liars=k, lie=lie) for n, k, lie in _ATTACKS},
    "64, 30 % random": partial(_spoil_geometric, 64, 0.3),
    "100 of degree 6, 20 % random": partial(_spoil_regular, 100, 6, 0.2),
    "64 of degree 12, 30 % random": partial(_spoil_regular, 64, 12, 0.3),
    "64 of degree 24, 50 % random": partial(_spoil_regular, 64, 24, 0.5),
    "grid of 64, 5 % random": partial(spoil_links, nx.grid_2d_graph(8, 8), 0.05),
    "ring of 24, honest": partial(spoil_links, nx.cycle_graph(24), 0),
    "ring of 64 of degree 8, 20 % random": partial(
        spoil_links, nx.circulant_graph(64, range(1, 5)), 0.2
    ),
}

#: Further meshes for the ablations: some rules matter only in wide ones.
WIDE_MESHES: dict[str, Callable[[int], FramesCase]] = {
    "grid of 400, 5 % random": partial(spoil_links, nx.grid_2d_graph(20, 20), 0.05),
    "256, 20 invent-turned by 18°": _twist_slightly,
}


@dataclasses.dataclass(frozen=True)
class MeshTrial:
    """One mesh, with what is needed to score a solver on it."""

    case: FramesCase

    @functools.cached_property
    def links(self) -> solvers.MeanLinks:
        """The links as the peers take them."""
        return solvers.average_ends(self.case.links)

    @functools.cached_property
    def evidence(self) -> list[Frames | None]:
        """The links as T-MESH takes them."""
        return self.case.to_evidence()

    @functools.cached_property
    def _true_links(self) -> nx.Graph:
        (i, j), truth = np.transpose(list(self.links)), self.case.truth
        misses = Rotation.concatenate(list(self.links.values())) * truth[j] * truth[i].inv()
        is_true = np.degrees(misses.magnitude()) < DEFAULT_TOLERANCE_DEGREES
        return nx.Graph(np.column_stack([i, j])[is_true].tolist())

    @functools.cached_property
    def judged(self) -> list[int]:
        """The honest agents with two true links, and among liars more true than false ones."""
        case, true = self.case, dict(self._true_links.degree)
        share = 0.5 if len(case.honest) < len(case.links) else 0
        return [i for i in case.honest if true.get(i, 0) > max(1, share * len(case.links[i]))]

    def measure_errors(self, frames: Mapping[int, Rotation] | None) -> FloatArray:
        """Return the errors in degrees of the judged agents that have one of the `frames`."""
        return frame_errors(frames or {}, self.case.truth, self.judged)

    def count_frames(self, frames: Mapping[int, Rotation] | None) -> FrameCount:
        """Count the honest agents that have one of the `frames`, and those whose frame is wrong."""
        agents = [agent for agent in self.case.honest if frames and agent in frames]
        if not frames or not agents:
            return FrameCount(len(self.case.honest), 0, 0)
        given = Rotation.concatenate([frames[agent] for agent in agents])
        wrong = mark_wrong(given, self.case.truth[agents], np.ones(len(agents), np.bool_))
        return FrameCount(len(self.case.honest), len(agents), int(wrong.sum()))

    @functools.cached_property
    def least_errors(self) -> FloatArray:
        """The errors of least squares on the true links between honest agents."""
        graph = self._true_links.subgraph(self.case.honest)
        part = graph.subgraph(max(nx.connected_components(graph), key=len))
        links = {ends: rotation for ends, rotation in self.links.items() if part.has_edge(*ends)}
        return self.measure_errors(solvers.solve_least_squares(links))


@dataclasses.dataclass(frozen=True)
class ViewGraph:
    """Relative rotations from photographs, and the reference rotations of some cameras."""

    links: solvers.MeanLinks
    truth: dict[int, Rotation]

    @classmethod
    def read(cls, path: Path) -> "ViewGraph":
        """Read a folder with edges.csv and truth.csv, or a .mat file with I, RR and Rgt."""
        try:
            return cls._read_tables(path) if path.is_dir() else cls._read_matlab(path)
        except (OSError, ValueError, KeyError) as error:
            raise InvalidInput(f"{path}: no view graph ({error})") from None

    @classmethod
    def _read_tables(cls, folder: Path) -> "ViewGraph":
        edges, truth = (
            np.loadtxt(folder / f"{name}.csv", delimiter=",", skiprows=1)
            for name in ("edges", "truth")
        )
        turn = partial(Rotation.from_quat, scalar_first=True)
        links = {(int(i), int(j)): turn(q) for i, j, *q in edges}
        return cls(links, {int(i): turn(q) for i, *q in truth})

    @classmethod
    def _read_matlab(cls, file: Path) -> "ViewGraph":
        data, links = loadmat(file), {}
        turns = Rotation.from_matrix(data["RR"].transpose(2, 0, 1))
        for (i, j), turn in zip((data["I"].T.astype(int) - 1).tolist(), turns, strict=True):
            links[min(i, j), max(i, j)] = turn.inv() if i < j else turn
        known = enumerate(np.nan_to_num(data["Rgt"].transpose(2, 0, 1)))
        return cls(links, {i: Rotation.from_matrix(m) for i, m in known if np.linalg.det(m) > 0.9})

    @functools.cached_property
    def evidence(self) -> list[Frames]:
        """The links as T-MESH takes them."""
        stated: list[dict[int, Rotation]] = [{} for _ in range(1 + max(map(max, self.links)))]
        for (i, j), rotation in self.links.items():
            stated[i][j] = rotation
        return [Frames(own, one_sided=True) for own in stated]

    @functools.cached_property
    def arrays(self) -> tuple[IntArray, Rotation]:
        """The links as `tmesh.find_frames` takes them."""
        return np.array(list(self.links)), Rotation.concatenate(list(self.links.values()))

    def find_frames(self) -> dict[int, Rotation]:
        """Return the frames that `tmesh.find_frames` grants."""
        found = find_frames(*self.arrays)
        return {i: found.frames[i] for i in np.flatnonzero(found.granted).tolist()}

    def measure_errors(self, frames: Mapping[int, Rotation]) -> FloatArray:
        """Return the degrees by which `frames` miss the references, after an L1 alignment."""
        offsets = Rotation.concatenate(
            [self.truth[i].inv() * frames[i] for i in self.truth if i in frames]
        )
        errors = np.ones(len(offsets))
        for _ in range(50):  # Weiszfeld's iteration
            errors = (offsets * offsets.mean(1 / np.maximum(errors, 1e-4)).inv()).magnitude()
        return np.degrees(errors)
