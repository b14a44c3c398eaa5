"""The result of an acquisition or of a tick, before it is rounded to a map."""

import dataclasses
from typing import NamedTuple

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.integrity.outliers import GraphFit
from tmesh_robots.poses.trails.integrity.spread import estimate_covariances
from tmesh_robots.poses.trails.messages.encoded_map import Reason
from tmesh_robots.relax.commands import HEADING


class Grants(NamedTuple):
    """Which nodes may be published, by the verdict of one test or of several."""

    has_position: BoolArray  #: by node
    has_pose: BoolArray  #: by node
    reasons: dict[int, Reason]  #: by node: why a robot gets no pose


@dataclasses.dataclass(frozen=True)
class SwarmEstimate:
    """A solved factor graph with its errors. Each array has an entry for each node."""

    graph: FactorGraph
    fit: GraphFit
    poses: FloatArray  #: hypothesis 0 is the estimate, and the others sample its error
    grants: Grants
    covariances: FloatArray  #: (nodes, 4, 4)
    samples: FloatArray  #: (nodes, 4, h − 1): of the errors. They show how the nodes correlate.
    entropy: float = 0.0  #: the mean over the positions, in nat
    anchored: bool = False
    backed: bool = False
    tracked: bool = False
    #: (nodes, 3): the horizontal, vertical and heading protection levels; NaN stands for none.
    levels: FloatArray | None = None
    displacement: FloatArray | None = None  #: of an anchored acquisition, by the errors of GPS
    rivals: dict[Key, FloatArray] = dataclasses.field(default_factory=dict)  #: for `Diagnostics`
    search: "SwarmEstimate | None" = None  #: of a tick, for the nodes that it did not publish
    stages: tuple[tuple[str, FloatArray], ...] = ()  #: as `Diagnostics.hypotheses`

    @property
    def posed(self) -> set[int]:
        """The agents that get a pose."""
        return set(self.graph.window.name_robots(self.grants.has_pose))

    @property
    def unseen_yaw(self) -> FloatArray:
        """The part of each heading's variance that the samples lack."""
        return (self.covariances - estimate_covariances(self.samples))[:, HEADING, HEADING]
