"""The parameters of the outlier test, of the covariances, and of the tests that withhold a pose."""

import dataclasses

from tmesh_robots.poses.trails.solver.parameters import SolverParams


@dataclasses.dataclass(frozen=True)
class IntegrityParams(SolverParams):
    """Adds the parameters by which a solution is judged."""

    # Outliers
    blames: int = 2  #: a robot is silenced if this many outliers blame it
    majority: float = 1.5  #: a robot needs this many inlier edges for each outlier
    max_offset: float = 3.0  #: an edge is an outlier if its biases sum to this many σ
    max_range_scale: float = 0.1  #: the share by which uncalibrated radios may read too long
    newest_keyframes: int = 5  #: the measurements of this many keyframes can contradict a pose

    # Rivals
    #: Where a hypothesis fits an edge better than the best one does, that counts this many times.
    #: Noise alone thus rules out no rival, although it adds up with the number of edges.
    benefit: float = 2.0
    full_rows: int = 12  #: an edge with fewer residuals counts less against a rival
    rival_limits: float = 1.25  #: a rival may move or rotate a robot by this many limits

    # Spread
    limit_degrees: float = 15.0  #: the limit of a heading's spread; see also `limit_metres`
    #: Tracking allows this many limits. A tracked pose has no rivals, so it can state more.
    track_spread: float = 2.0

    # Observability
    min_residuals: int = 10  #: a robot needs this many in its inlier edges, besides heights
    #: Ranges alone must vary by this many times the variance of their noise and of the drift.
    min_excitation: float = 2.0
    min_change: float = 2.0  #: ranges that stay within this many σ show too little motion
    min_lever: float = 1.0  #: a heading needs levers of this many σ (root mean square)
    gap_lever: float = 3.0  #: likewise for the residuals that confirm a pose after a gap
    #: A robot may be presumed flat if its height adds at most this many σ to the median range.
    hidden_sigmas: float = 1.8
    #: GPS counts while all but f robots give this share of its information on the map's heading.
    min_leverage: float = 0.05

    # Protection levels
    max_residual: float = 1.5  #: an edge with a greater mean residual, in σ, is too short or long
    #: A greater share of long edges refutes a subfilter. The promised quarter can stretch others.
    max_long: float = 1 / 3
    level_sigmas: tuple[float, float, float] = (3.8, 5.5, 4.5)  #: k; the first is that of a radius
    peak_decay: float = 0.97  #: the share of a twin's peak that each checkpoint keeps
    gross_loss: float = 5.5  #: no noise gives an edge this loss, in σ²
    explained_sigmas: float = 1.5  #: a covariance grows until each subfilter lies within these

    # Covariances
    misfits: tuple[float, float] = (0.6, 4)  #: the bounds of the median loss, which scales them
    #: A variance is at least this many Cramér–Rao bounds, which take the neighbours for known.
    widening: float = 3.0
    file_width: float = 0.06  #: a swarm is in single file if its width is this share of its length
