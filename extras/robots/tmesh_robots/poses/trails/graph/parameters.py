"""The parameters that decide which measurements count."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class GraphParams:
    """The parameters of the factor graph. Each later package extends this record by its own."""

    max_disagreement: float = 3.0  #: between both ends' ranges, in σ
    max_reach: float = 3.0  #: of an edge, as a multiple of the (f + 1)th longest reach
    #: That reach is at most this many median reaches, since colluders can fake a neighbour's too.
    reach_ratio: float = 8.0
    #: The robots' mean number of residuals is at most this times that of all but the f busiest.
    row_slack: float = 1.3
    min_rows: int = 96  #: a robot with at most this many residuals keeps them all
    vague_noise: float = 10.0  #: a residual with this many times the team's σ does not count
    max_lag: float = 15.0  #: a report has *ended* if it lags this many seconds behind the others
    max_scale_error: float = 0.2  #: a greater `Drift.scale` would let its robot wander
    limit_metres: float = 0.5  #: the greatest spread of a position, unless the next limit is more
    limit_share: float = 0.025  #: of the median length of an edge
    block: int = 5  #: the checkpoint advances after this many keyframes
