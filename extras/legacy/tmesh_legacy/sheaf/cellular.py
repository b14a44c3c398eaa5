"""Cellular sheaves: a tool to measure how far agents' reports are from being consistent.

The cells of a graph or complex are its nodes, edges and faces. A sheaf gives each cell a vector
space, its stalk, and a linear map into each cell that it bounds. A k-cochain is one vector for
every cell of dimension k. The coboundary δ measures how much the vectors on the boundary of a cell
disagree (Curry 2014; Hansen, Ghrist 2019).

This module checks two kinds of report:

- Each node reports a vector. For these vectors x, the check gives the disagreement ‖(δx)_e‖ across
  each edge e.
- Each edge reports the difference between the vectors of its two nodes. For these differences b,
  the check gives the distance from b to δx, for the x that fits best.
"""

from collections.abc import Sequence
from typing import Self

import numpy as np
import numpy.typing as npt
from scipy import sparse
from scipy.sparse.csgraph import minimum_spanning_tree
from scipy.sparse.linalg import splu

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_legacy.sheaf.incidence import (
    Incidence,
    checked_cells,
    checked_incidence,
    checked_maps,
    stalk_dimensions,
)
from tmesh_legacy.sheaf.linear_algebra import Matrix, rank, rescaled, scaled, scaled_matrix

#: The largest allowed entry of δδ, relative to the product of the largest entries of its factors.
COMMUTE = 1e-9

#: `SHIFT` times the largest entry of δᵀδ is added to its diagonal to make it invertible. At most
#: `REFINEMENTS` steps of iterative refinement remove the resulting error.
SHIFT, REFINEMENTS = 1e-11, 50

#: The reweighting steps of `explain`, and the residual below which an edge counts as explained.
#: Claims are scaled so that the largest is from ½ to 1.
FITS, EXPLAINED = 30, 1e-6


class CellularSheaf:
    """Vector spaces on the nodes, edges and faces of a complex, with linear maps between them.

    Nodes, edges and faces are called cells, and a cell's vector space is its stalk. `stalks` gives
    the dimensions: one array for the nodes, one for the edges, and optionally one for the faces.

    `incidences` starts with an `Incidence` that lists each edge's two nodes, each with a matrix
    that maps it to the edge. A second `Incidence` does the same for the edges of any faces.

    Raises `InvalidInput` for a cell number out of range, an edge without two nodes, or a map that
    does not fit its stalks. It is also raised if the maps do not commute around a face.
    """

    def __init__(self, stalks: Sequence[npt.ArrayLike], incidences: Sequence[Incidence]) -> None:
        dimensions = checks.items("stalks", stalks)
        self.stalks = [stalk_dimensions(k, dims) for k, dims in enumerate(dimensions)]
        self.incidences: list[Incidence] = checks.items("incidences", incidences)
        if len(self.stalks) != len(self.incidences) + 1 or len(self.incidences) not in (1, 2):
            raise InvalidInput(
                f"stalks of {len(self.stalks)} dimensions need one incidence fewer, 1 or 2, "
                f"not {len(self.incidences)}"
            )
        self.incidences = [
            checked_incidence(k, incidence, len(self.stalks[k]), len(self.stalks[k + 1]))
            for k, incidence in enumerate(self.incidences)
        ]
        self._starts = [np.concatenate([[0], np.cumsum(dims)]) for dims in self.stalks]
        self._coboundaries = [self._build_coboundary(k) for k in range(len(self.incidences))]
        if len(self._coboundaries) == 2:
            first, second = (scaled_matrix(delta) for delta in self._coboundaries)
            worst = float(np.max(np.abs((second @ first).data), initial=0.0))
            if not worst <= COMMUTE:
                raise InvalidInput(f"the maps do not commute around a face: δδ has {worst:.3g}")

    @classmethod
    def on_graph(
        cls, nodes: int, edges: npt.ArrayLike, *, dim: int = 3, maps: npt.ArrayLike | None = None
    ) -> Self:
        """Build a sheaf on a graph with `nodes` nodes and `edges` (m, 2), to compare node vectors.

        Each node u holds a vector x_u of size `dim`. For each edge (u, v), `maps` (m, 2, d, dim)
        has two matrices F_u and F_v, by default identities. The disagreement across that edge is
        F_v x_v − F_u x_u.
        """
        nodes, dim = checks.integer("nodes", nodes, least=0), checks.integer("dim", dim, least=1)
        pairs = checked_cells("edges", edges, 2, nodes)
        if maps is None:
            maps = np.broadcast_to(np.eye(dim), (len(pairs), 2, dim, dim))
        maps = checked_maps("maps", maps)
        if maps.ndim != 4 or maps.shape[:2] != (len(pairs), 2) or maps.shape[3] != dim:
            raise InvalidInput(f"maps must be ({len(pairs)}, 2, d, {dim}), not {maps.shape}")
        incidence = Incidence(
            coface=np.repeat(np.arange(len(pairs)), 2),
            face=pairs.reshape(-1),
            sign=np.tile([-1, 1], len(pairs)),
            maps=maps.reshape(-1, *maps.shape[2:]),
        )
        return cls([np.full(nodes, dim), np.full(len(pairs), maps.shape[2])], [incidence])

    @classmethod
    def on_hyperedges(
        cls,
        agents: int,
        hyperedges: Sequence[npt.ArrayLike],
        *,
        dim: int = 3,
        frames: npt.ArrayLike | None = None,
    ) -> Self:
        """Build a sheaf that compares the vectors of agents within groups, the `hyperedges`.

        The graph has one node for each agent, followed by one for each group. So when you pass node
        vectors to the sheaf, include one for each group, such as the mean of its members.

        An edge joins each group to each of its members, and measures the group's vector minus the
        member's. If given, `frames` (agents, dim, dim) first maps each member's vector into common
        coordinates.
        """
        agents, dim = checks.integer("agents", agents, least=0), checks.integer("dim", dim, least=1)
        members = [
            checks.column("hyperedges", hyperedge)
            for hyperedge in checks.items("hyperedges", hyperedges)
        ]
        sizes = np.array([len(group) for group in members], dtype=np.int64)
        agent = np.concatenate([*members, np.zeros(0, dtype=np.int64)])
        node = agents + np.repeat(np.arange(len(members)), sizes)
        checks.numbered("hyperedges", agent, agents, "agents")
        for group in members:
            if len(np.unique(group)) < len(group):
                raise InvalidInput(f"hyperedges: {group.tolist()} names an agent twice")
        maps = np.broadcast_to(np.eye(dim), (len(agent), 2, dim, dim)).copy()
        if frames is not None:
            turns = checked_maps("frames", frames)
            if turns.shape != (agents, dim, dim):
                raise InvalidInput(f"frames must be ({agents}, {dim}, {dim}), not {turns.shape}")
            maps[:, 0] = turns[agent]
        edges = np.stack([agent, node], axis=1)
        return cls.on_graph(agents + len(members), edges, dim=dim, maps=maps)

    @classmethod
    def on_complex(
        cls, nodes: int, edges: npt.ArrayLike, triangles: npt.ArrayLike, *, dim: int = 1
    ) -> Self:
        """Build a sheaf whose maps are all identities, on `edges` (m, 2) and `triangles` (t, 3).

        Both arrays hold node numbers, and each side of a triangle must be an edge. Every node, edge
        and triangle gets a vector space of size `dim`. For other maps, call the constructor.
        """
        nodes, dim = checks.integer("nodes", nodes, least=0), checks.integer("dim", dim, least=1)
        pairs, corners = (
            checked_cells("edges", edges, 2, nodes),
            checked_cells("triangles", triangles, 3, nodes),
        )
        graph = cls.on_graph(nodes, pairs, dim=dim)
        number = {pair: n for n, pair in enumerate(map(tuple, pairs.tolist()))}
        face, sign = [], []
        for a, b, c in corners.tolist():
            for u, v, forward in ((a, b, 1), (b, c, 1), (a, c, -1)):
                if (u, v) in number:
                    face.append(number[u, v])
                    sign.append(forward)
                elif (v, u) in number:
                    face.append(number[v, u])
                    sign.append(-forward)
                else:
                    raise InvalidInput(f"triangles: ({a}, {b}, {c}) has a side that is no edge")
        incidence = Incidence(
            coface=np.repeat(np.arange(len(corners)), 3),
            face=np.array(face, dtype=np.int64),
            sign=np.array(sign, dtype=np.int64),
            maps=np.broadcast_to(np.eye(dim), (len(face), dim, dim)),
        )
        stalks = [*graph.stalks, np.full(len(corners), dim)]
        return cls(stalks, [*graph.incidences, incidence])

    def coboundary(self, k: int = 0) -> Matrix:
        """Return the sparse coboundary matrix δ_k, from cells of dimension `k` to those of k + 1.

        For example, δ₀ maps the vectors on all nodes to the disagreement across each edge.
        """
        return self._coboundaries[checks.choice("k", k, range(len(self._coboundaries)))]

    def laplacian(self, k: int = 0) -> Matrix:
        """Return the sheaf's sparse Hodge Laplacian on the nodes (k = 0), edges (1) or faces (2).

        It is δ_kᵀδ_k + δ_{k−1}δ_{k−1}ᵀ, where δ_k is `coboundary(k)`. Its kernel is the cohomology
        group H^k.
        """
        k = checks.choice("k", k, range(len(self.stalks)))
        size = int(self._starts[k][-1])
        total = sparse.csr_matrix((size, size))
        if k < len(self._coboundaries):
            total = total + self._coboundaries[k].T @ self._coboundaries[k]
        if k > 0:
            total = total + self._coboundaries[k - 1] @ self._coboundaries[k - 1].T
        return total.tocsr()

    def betti(self) -> tuple[int, int]:
        """Return the dimensions of the sheaf's cohomology groups H⁰ and H¹, its Betti numbers.

        For a graph with one number per node and identity maps, they count the connected components
        and the independent cycles. They depend only on the cells and maps, so they cannot show
        whether agents' reports are consistent.
        """
        ranks = [rank(delta) for delta in self._coboundaries]
        dim_c0, dim_c1 = (int(starts[-1]) for starts in self._starts[:2])
        return dim_c0 - ranks[0], dim_c1 - sum(ranks)

    def residuals(self, x: npt.ArrayLike) -> FloatArray:
        """Return how much the two nodes of each edge disagree, as Euclidean norms (edges,).

        `x` holds one vector for each node. It has the shape (nodes, dim), or is flat.
        """
        parts, exponent = scaled(self._check_cochain("x", x, 0))
        return rescaled("x", self._measure_edges(self._coboundaries[0] @ parts), exponent)

    def consistency_radius(self, x: npt.ArrayLike, weights: npt.ArrayLike | None = None) -> float:
        """Return the largest disagreement of the node vectors `x` across any edge (Robinson 2017).

        If `weights` (edges,) is given, each edge's disagreement is first multiplied by its weight.
        """
        residuals = self.residuals(x)
        if weights is not None:
            factors = checks.reals("weights", weights)
            if factors.shape != residuals.shape or np.any(factors < 0):
                raise InvalidInput(
                    f"weights must be {len(residuals)} numbers of at least 0, one for each edge, "
                    f"not {factors.shape} from {np.min(factors, initial=0.0):g}"
                )
            with np.errstate(over="ignore"):
                residuals = checks.finite("weights", residuals * factors)
        return float(np.max(residuals, initial=0.0))

    def filtration(self, x: npt.ArrayLike) -> FloatArray:
        """Cluster the nodes by single linkage, and return the ascending thresholds of the merges.

        The distance across an edge is the disagreement between the vectors `x` of its two nodes. A
        connected graph has nodes − 1 such thresholds.
        """
        nodes, residuals = len(self.stalks[0]), self.residuals(x)
        # Of edges between the same two nodes, the one that agrees best; a 0 would be no edge.
        order = np.argsort(residuals)
        ends, first = np.unique(
            np.sort(self._list_ends()[order], axis=1), axis=0, return_index=True
        )
        best = 1 + residuals[order][first]
        graph = sparse.csr_matrix((best, ends.T), shape=(nodes, nodes))
        return np.asarray(np.sort(minimum_spanning_tree(graph).data) - 1)

    def weights(self, x: npt.ArrayLike, tau: float) -> FloatArray:
        """Return a heuristic trust weight from 0 to 1 for each edge, given the node vectors `x`.

        An edge whose ends disagree by r has the weight 1/(1 + (r/`tau`)²). A low weight does not
        prove a lie.
        """
        scale = checks.positive("tau", tau)
        with np.errstate(over="ignore"):  # an edge that is far beyond τ has weight 0
            return np.asarray(1 / (1 + (self.residuals(x) / scale) ** 2))

    def obstruction(self, b: npt.ArrayLike) -> tuple[float, FloatArray]:
        """Measure the inconsistency of `b`, the difference that each edge claims between its nodes.

        `b` has the shape (edges, dim), or is flat. One vector per node is fitted to these
        differences by least squares. Returns the norm of the whole residual, and its norm on each
        edge. The fit spreads one false claim over the cycles through its edge, so use `explain` to
        locate that edge.
        """
        claims, exponent = scaled(self._check_cochain("b", b, 1))
        rest = self._fit_residual(claims, None)
        norms = rescaled("b", np.append(self._measure_edges(rest), np.linalg.norm(rest)), exponent)
        return float(norms[-1]), norms[:-1]

    def explain(self, b: npt.ArrayLike) -> FloatArray:
        """Locate false edges, given the difference `b` that each edge claims between its nodes.

        Fits one vector per node to these differences, and returns the norm of each edge's residual.
        A large norm suggests a false edge. The fit minimises the sum of the norms, not of their
        squares, which concentrates the error on few edges.

        Along an unbranched path, any edge could be the false one. The fit therefore cannot single
        out an edge whose ends have only one other edge each.
        """
        claims, exponent = scaled(self._check_cochain("b", b, 1))
        if not np.any(claims):
            return self._measure_edges(claims)
        rest = self._fit_residual(claims, None)
        for _ in range(FITS):
            rest = self._fit_residual(claims, 1 / np.maximum(self._measure_edges(rest), EXPLAINED))
        return rescaled("b", self._measure_edges(rest), exponent)

    def localise(self, x: npt.ArrayLike, tau: float, faults: int) -> IntArray:
        """Find faulty nodes: return those that are in conflict with more than `faults` neighbours.

        `x` holds the nodes' vectors. Two neighbours are in conflict if they disagree by more than
        `tau`. No honest node is returned, provided that honest nodes never conflict and each has at
        most `faults` faulty neighbours.
        """
        tau, faults = checks.real("tau", tau, least=0), checks.integer("faults", faults, least=0)
        ends = self._list_ends()[self.residuals(x) > tau]
        pairs = np.unique(np.sort(ends, axis=1), axis=0)
        counts = np.bincount(pairs.reshape(-1), minlength=len(self.stalks[0]))
        return np.nonzero(counts > faults)[0]

    def without(self, nodes: npt.ArrayLike) -> Self:
        """Return a copy without `nodes` and their edges. Only a sheaf on a graph supports this.

        The remaining nodes are not renumbered, because a removed node's number stays reserved, with
        a vector space of dimension 0. Pass the copy only the vectors of the remaining nodes, in
        ascending order of their numbers.
        """
        if len(self.incidences) != 1:
            raise InvalidInput("only a graph can be pruned")
        gone = np.zeros(len(self.stalks[0]), dtype=np.bool_)
        gone[checks.numbered("nodes", checks.column("nodes", nodes), len(gone), "nodes")] = True
        incidence, ends = self.incidences[0], self._list_ends()
        edges = np.nonzero(~np.any(gone[ends], axis=1))[0]
        kept = np.nonzero(np.isin(incidence.coface, edges))[0]
        left = Incidence(
            coface=np.searchsorted(edges, incidence.coface[kept]),
            face=incidence.face[kept],
            sign=incidence.sign[kept],
            maps=[incidence.maps[n] for n in kept.tolist()],
        )
        return type(self)([np.where(gone, 0, self.stalks[0]), self.stalks[1][edges]], [left])

    def _build_coboundary(self, k: int) -> Matrix:
        incidence, rows, columns = self.incidences[k], self._starts[k + 1], self._starts[k]
        high = self.stalks[k + 1][incidence.coface]
        low = self.stalks[k][incidence.face]
        for n, block in enumerate(incidence.maps):
            if block.shape != (high[n], low[n]):
                raise InvalidInput(f"map {n} must be {high[n]}×{low[n]}, not {block.shape}")
        entries = high * low
        place = np.arange(entries.sum()) - np.repeat(np.cumsum(entries) - entries, entries)
        width = np.repeat(low, entries)
        i = np.repeat(rows[incidence.coface], entries) + place // np.maximum(width, 1)
        j = np.repeat(columns[incidence.face], entries) + place % np.maximum(width, 1)
        blocks = [np.zeros(0), *(np.ravel(block) for block in incidence.maps)]
        values = np.concatenate(blocks) * np.repeat(incidence.sign, entries)
        return sparse.csr_matrix((values, (i, j)), shape=(int(rows[-1]), int(columns[-1])))

    def _list_ends(self) -> IntArray:
        """Return the two nodes of every edge, (edges, 2)."""
        order = np.argsort(self.incidences[0].coface)
        return self.incidences[0].face[order].reshape(-1, 2)

    def _check_cochain(self, name: str, value: npt.ArrayLike, k: int) -> FloatArray:
        """Validate `value` as one vector for each cell of dimension `k`, and return it flattened.

        `value` may be flat already. If the vectors are equally long, it may also have one per row.
        """
        array = checks.reals(f"{name}: a cochain", value)
        size, dims = int(self._starts[k][-1]), self.stalks[k][self.stalks[k] > 0]
        rows = array.ndim == 2 and len(array) == len(dims) and bool(np.all(dims == array.shape[1]))
        if array.shape != (size,) and not rows:
            kind, shape = ("nodes", "edges")[k], array.shape if array.ndim != 1 else array.size
            raise InvalidInput(f"{name}: a cochain on {kind} has {size} parts, not {shape}")
        return array.reshape(-1)

    def _measure_edges(self, y: FloatArray) -> FloatArray:
        """Return the Euclidean norm of each edge's vector; `y` is all these vectors, joined."""
        edge = np.repeat(np.arange(len(self.stalks[1])), self.stalks[1])
        return np.sqrt(np.bincount(edge, weights=y**2, minlength=len(self.stalks[1])))

    def _fit_residual(self, b: FloatArray, weights: FloatArray | None) -> FloatArray:
        """Fit node vectors to the edge differences `b` by least squares; return the residual.

        `weights`, unless None, has one weight for each edge.
        """
        delta = scaled_matrix(self._coboundaries[0])
        scale = np.ones(len(b)) if weights is None else np.repeat(weights, self.stalks[1])
        weighted = sparse.diags(scale) @ delta
        square = (delta.T @ weighted).tocsc()
        if square.shape[0] == 0:
            return b
        # The shift makes the matrix invertible, and the right side has no component in its kernel.
        # Iterative refinement then removes the shift's error.
        shift = SHIFT * max(float(square.diagonal().max()), 1e-300)
        solve = splu(square + shift * sparse.identity(square.shape[0])).solve
        rest = b
        for _ in range(REFINEMENTS):
            step = delta @ solve(weighted.T @ rest)
            rest = rest - step
            if np.linalg.norm(step) <= 1e-13 * np.linalg.norm(b):
                break
        return rest
