"""The records that acquisition and tracking hand on."""

import dataclasses

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.integrity.outliers import SheafCheck
from tmesh.fusion.trails.messages.encoded_map import Reason


@dataclasses.dataclass(frozen=True)
class Refined:
    """The result as the first hypothesis, and others whose rows had random errors."""

    poses: HypothesisPoses
    misfit: float  #: the factor by which the rows' variances seem to exceed the stated ones
    slipped: BoolArray  #: by node: whether its newest measurements contradict its pose


@dataclasses.dataclass(frozen=True)
class Grants:
    """The outcome of the collapse. Each array has an entry for each node."""

    located: BoolArray
    placed: BoolArray  #: only robots
    covariances: FloatArray  #: (nodes, 4, 4)
    samples: FloatArray  #: (nodes, 4, h − 1): of the errors. They show how the nodes correlate.
    reasons: dict[int, Reason]  #: by node, for the robots of the group that are not placed
    entropy: float  #: the mean of the places, in nat
    #: As `Diagnostics.rivals`.
    rivals: dict[int | str, FloatArray] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass(frozen=True)
class Solution:
    """A solved factor graph: the outcome of an acquisition, or of a step of the filter."""

    survey: TrailSurvey
    check: SheafCheck
    poses: HypothesisPoses
    grants: Grants
    reasons: dict[int, Reason]  #: by node, for each robot without a pose
    anchored: bool = False
    backed: bool = False
    tracked: bool = False
    stages: tuple[tuple[str, FloatArray], ...] = ()  #: as `Diagnostics.hypotheses`
