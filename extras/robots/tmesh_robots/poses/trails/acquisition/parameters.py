"""The parameters of the search from random starts."""

import dataclasses

from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.solver.parameters import Phase

#: Least squares. In a flat swarm, a z that is free at first lets robots pass over each other.
_UNFOLD = Phase(
    0.6,
    (6, 14),
    (1000, 30),
    (3e4, 3e4),
    (0.001, 0.1),
    silencing=False,
    rows=64,
    balanced=False,
    biased=False,
)

#: Graduated non-convexity: both losses narrow.
_NARROW = Phase(0.5, (14, 24), (30, 2.5), (30, 2), (0.1, 1), rows=128, biased=False)

#: Under wider losses, free biases would lead many hypotheses out of the right minimum.
_BIAS = Phase(0.5, (14, 24), (8, 2.5), (8, 2), rows=128)
_RETRY = Phase(0.6, (8, 30), (100, 2.5), (100, 2), rows=128)


@dataclasses.dataclass(frozen=True)
class AcquisitionParams(IntegrityParams):
    """Adds the parameters of an acquisition."""

    search: tuple[Phase, ...] = _UNFOLD, _NARROW
    biasing: Phase = _BIAS  #: follows the search if any radio may have a bias
    retries: int = 2  #: how often the descent runs again without the silenced robots, at most
    retry: Phase = _RETRY
