"""The mesh of a simulated swarm: which agents hear each other, and how that changes over time."""

from typing import Annotated, Literal, Self

import networkx as nx
import numpy as np
from pydantic import Field, model_validator

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.simulation.network.channel import Seconds
from tmesh.simulation.network.trace import Trace
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings

#: Kinds of meshes with a regular pattern of links.
REGULAR = ("ring", "torus", "grid")

#: The most attempts to draw a connected random geometric graph.
DRAWS = 100


class Topology(Settings):
    """The mesh: the pairs of agents that hear each other."""

    kind: Literal["complete", "geometric", "ring", "torus", "grid", "edges"] = "geometric"
    """`complete`, `ring` or another pattern. A `geometric` mesh connects near agents at random
    places. A `torus` or `grid` is as square as the number of agents allows. `edges` come from a
    file."""
    radius: Annotated[float, Field(gt=0, allow_inf_nan=False)] = 0.3
    """Greatest distance at which two agents of a geometric mesh hear each other. The agents lie in
    a square with side 1."""
    hops: Annotated[int, Field(ge=1, le=1 << 16)] = 1
    """Range of an agent on a ring, torus or grid, in steps between adjacent agents. On a ring,
    `hops = 4` gives each agent 8 neighbours, 4 on each side."""
    speed: Annotated[float, Field(ge=0, le=1e6, allow_inf_nan=False)] = 0.0
    """Speed of agents on a geometric mesh, in sides of the square per second. Each agent moves to
    random places. A moving mesh may lose its connection."""
    refresh: Annotated[Seconds, Field(gt=0)] = 1.0
    """Seconds between two updates of a moving mesh."""

    @model_validator(mode="after")
    def _check_kind(self) -> Self:
        if self.speed and self.kind != "geometric":
            raise InvalidInput(f"speed: a {self.kind} mesh does not move")
        if self.hops > 1 and self.kind not in REGULAR:
            raise InvalidInput(f"hops: only {', '.join(REGULAR)} have them, not {self.kind}")
        return self


class Mesh:
    """The neighbours of each agent, which change over time if agents move or `edges` have times.

    `edges` lists the links as rows (agent, agent) or (time, agent, agent). Rows with the same time
    form a snapshot of the mesh, which holds until the next snapshot. The first snapshot holds from
    the start.

    The attribute `ever` lists each agent's neighbours from all snapshots together. If agents
    move, it lists only the initial neighbours. The attribute `positions` has the agents' places on
    the unit square for a geometric mesh, and is None otherwise.

    Raises `InvalidInput` if the links in `ever` do not connect all agents, or if an edge joins an
    agent to itself.
    """

    def __init__(
        self,
        topology: Topology,
        agents: int,
        rng: np.random.Generator,
        edges: IntArray | FloatArray | None = None,
    ) -> None:
        agents = checks.integer("agents", agents, least=1)
        self.topology, self.agents = topology, agents
        self._rng = rng
        self.positions: FloatArray | None = None
        self._goals: FloatArray | None = None
        if topology.kind == "complete" and edges is None:
            everybody = np.arange(agents)  # the graph of a thousand agents would take seconds
            self.neighbours = [np.delete(everybody, agent) for agent in range(agents)]
        else:
            graph = self._build_graph(edges)
            if not nx.is_connected(graph):
                if edges is None:
                    cause = f"the mesh is not connected with radius {topology.radius:g}"
                    raise InvalidInput(f"{topology.kind}: {cause}")
                stray = min(set(graph) - max(nx.connected_components(graph), key=len))
                cause = f"the mesh is not connected with these edges: agent {stray} is cut off"
                raise InvalidInput(f"edges: {cause}")
            self.neighbours = _list_neighbours(graph)
        self.ever = self.neighbours
        self._now = 0.0
        self._trace: Trace | None = None
        if edges is not None and np.shape(edges)[1] == 3:
            self._trace = Trace(np.asarray(edges, dtype=np.float64), agents)
            self.neighbours = self._trace.list_neighbours()

    @property
    def can_change(self) -> bool:
        """Whether the agents move, or the links have times."""
        return bool(self.topology.speed) or self._trace is not None

    def advance(self, now: float) -> bool:
        """Update the links to the time `now`, in seconds. Return whether they may have changed."""
        if self._trace is not None and self._trace.advance(now):
            self.neighbours = self._trace.list_neighbours()
            return True
        if not self.topology.speed or now - self._now < self.topology.refresh:
            return False
        self.move(now - self._now)
        self._now = now
        return True

    def joins(self, there: BoolArray) -> bool:
        """Return whether the agents selected by the boolean mask `there` form a connected graph.

        Only links between two selected agents count.
        """
        if all(len(near) == self.agents - 1 for near in self.ever):
            return True
        graph = nx.Graph()
        for agent in np.nonzero(there)[0].tolist():
            near = self.ever[agent]
            graph.add_node(agent)
            graph.add_edges_from((agent, other) for other in near[there[near]].tolist())
        return bool(nx.is_connected(graph))

    @property
    def near(self) -> BoolArray:
        """The current adjacency matrix (agents, agents): True where two agents hear each other."""
        adjacency = np.zeros((self.agents, self.agents), dtype=np.bool_)
        for agent, others in enumerate(self.neighbours):
            adjacency[agent, others] = True
        return adjacency

    def move(self, seconds: float) -> None:
        """Move the agents for `seconds` towards random waypoints, and update the neighbours."""
        if self.positions is None or self._goals is None or not self.topology.speed:
            return
        way = self._goals - self.positions
        left = np.linalg.norm(way, axis=1, keepdims=True)
        step = np.minimum(self.topology.speed * seconds, left)
        self.positions += np.divide(way * step, left, out=np.zeros_like(way), where=left > 0)
        arrived = (left <= step)[:, 0]
        self._goals[arrived] = self._rng.random((int(np.sum(arrived)), 2))
        self.neighbours = _list_neighbours(self._connect_in_range(self.positions))

    def _build_graph(self, edges: IntArray | FloatArray | None) -> nx.Graph:
        n, kind = self.agents, self.topology.kind
        if edges is not None or kind == "edges":
            if edges is None:
                raise InvalidInput("edges: a mesh of kind 'edges' needs them")
            if np.ndim(edges) == 2 and np.shape(edges)[1] == 3:
                edges = np.asarray(edges)[:, 1:].astype(np.int64)
            joined = checks.numbered("edges", checks.rows("edges", edges, 2), n, "agents")
            # A trace repeats its links, and networkx is slow to add each again.
            first, second = checks.different("edges", joined).astype(np.int64).T
            graph = nx.Graph([divmod(code, n) for code in np.unique(first * n + second).tolist()])
            graph.add_nodes_from(range(n))
            return graph
        if kind in REGULAR:
            return nx.power(_build_regular_graph(kind, n), self.topology.hops)
        for _ in range(DRAWS):
            self.positions = self._rng.random((n, 2))
            self._goals = self._rng.random((n, 2))
            graph = self._connect_in_range(self.positions)
            if nx.is_connected(graph):
                break
        return graph

    def _connect_in_range(self, positions: FloatArray) -> nx.Graph:
        places = dict(enumerate(positions.tolist()))
        return nx.random_geometric_graph(self.agents, self.topology.radius, pos=places)


def links_of(mesh: Mesh) -> list[tuple[int, int]] | None:
    """Return the pairs of agents that ever hear each other; None for a complete or moving mesh."""
    if mesh.topology.speed or all(len(near) == mesh.agents - 1 for near in mesh.ever):
        return None
    return [
        (agent, other)
        for agent, near in enumerate(mesh.ever)
        for other in np.sort(near).tolist()
        if agent < other
    ]


def _build_regular_graph(kind: str, n: int) -> nx.Graph:
    """Build the graph of a ring, torus or grid of agents 0 to n − 1."""
    if kind == "ring":
        return nx.cycle_graph(n)
    rows = max(d for d in range(1, int(n**0.5) + 1) if n % d == 0)
    graph = nx.grid_2d_graph(rows, n // rows, periodic=kind == "torus")
    return nx.convert_node_labels_to_integers(graph, ordering="sorted")


def _list_neighbours(graph: nx.Graph) -> list[IntArray]:
    nodes = range(graph.number_of_nodes())
    return [np.array(sorted(graph[node]), dtype=np.int64) for node in nodes]
