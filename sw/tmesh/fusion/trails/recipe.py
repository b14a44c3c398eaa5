"""The method's parameters. Changing one changes the bits of the value."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Phase:
    """A run of sweeps from rest. Each pair holds a value at its start, and one at its end.

    Its length and its friction scale with S, a number of sweeps that grows with the swarm.
    """

    length: float  #: its sweeps, in S
    frictions: tuple[float, float]  #: the share of a body's speed that a sweep takes away, times S
    row_widths: tuple[float, float]  #: of the rows' robust loss, in deviations
    link_widths: tuple[float, float]  #: of the links' robust loss, likewise
    flattening: tuple[float, float] = (1, 1)  #: the share of z that a sweep takes from a flat swarm
    silencing: bool = True  #: whether it leaves out the forces of silenced robots
    rows: int | None = None  #: it samples the residuals, so that each body keeps at least so many
    balanced: bool = True  #: whether each body's mass along z follows its stiffness along z
    #: The least share of its speed that a body loses. With less, rounding errors heat it up.
    min_damping: tuple[float, float] = (0.0125, 0.04)

    @property
    def full_loss(self) -> float:
        """The loss of a gross outlier in the last sweep, in squared deviations."""
        return self.row_widths[1] * self.row_widths[1]


@dataclasses.dataclass(frozen=True)
class TrailRecipe:
    """The parameters of search and filter, whose rules `tmesh measure trail ablations` examines.

    The recorder's thresholds lie beside its code, since they shape only the robot's own report.
    """

    # Which links count
    confirmed_only: bool = True  #: whether a range counts only if both agents name each other
    max_disagreement: float = 3.0  #: between both ends' ranges, in deviations
    max_reach: float = 3.0  #: of a link, as a multiple of the (f + 1)th longest reach
    #: That reach is at most so many median reaches, since colluders can fake a neighbour's too.
    reach_ratio: float = 8.0
    #: The robots' mean number of rows is at most this times that of all but the f busiest.
    row_slack: float = 1.3
    min_rows: int = 96  #: a robot with at most so many rows keeps them all
    bound_noise: bool = True  #: whether each stated σ is at least the robots' (f + 1)th least
    vague_noise: float = 10.0  #: a residual with so many times the team's σ does not count
    gap_lever: float = 3.0  #: as `min_lever`, for the residuals that confirm a pose after a gap
    max_lag: float = 15.0  #: a report that ends so many seconds before the others does not count

    # Superposition, gossip and interference
    scatter_metres: float = 3.0  #: the spread of the first places
    lay_out: bool = True  #: whether they scatter about a level layout, and not about one point
    #: A body's mass along z is so many times its ranges' stiffness, since their slopes change.
    vertical_mass: float = 3.0
    sweeps: float = 50.0  #: S is this times 1 + √nodes
    #: A phase that must converge has an S of at least this times the swarm's radius, in edges.
    sweeps_per_hop: float = 200.0
    max_hops: float = 5.0  #: a greater radius adds no sweeps
    tolerance: float = 2.0  #: such a phase repeats if it moved most nodes by so many deviations
    max_rounds: int = 3  #: it runs at most so often, and S doubles each time
    #: The weight of a bias' prior. A link's errors last, so its rows count too often without it.
    bias_prior: float = 6.0
    max_scale_error: float = 0.2  #: a greater `Drift.scale` would let its robot wander
    search: tuple[Phase, ...] = (
        # In a flat swarm, a z that is free at first lets robots pass over each other.
        Phase(
            0.6,
            (6, 14),
            (1000, 30),
            (30_000, 30_000),
            (0.001, 0.1),
            silencing=False,
            rows=64,
            balanced=False,
        ),
        Phase(0.5, (14, 24), (30, 2.5), (30, 2), (0.1, 1), rows=128),
    )

    # Sheaf check
    max_loss: float = 2.2  #: a link holds below this mean loss, in squared deviations
    edge_rows: int = 3  #: in an acquisition, that mean is over at least so many residuals
    blames: int = 2  #: a robot is silenced if so many failed links blame it
    mute_hearsay: bool = True  #: whether some hypotheses do without a part of the hearsay
    retries: int = 2  #: how often the hypotheses relax again without those robots, at most
    retry: Phase = Phase(0.6, (8, 30), (100, 2.5), (100, 2), rows=128)
    mirror: bool = True  #: whether the best hypothesis' mirror image joins the others
    settle: Phase = Phase(0.25, (10, 30), (5, 2.5), (5, 2), min_damping=(0.005, 0.04))
    margin: float = 1.2  #: how much more loss than the best hypothesis a rival has, at most
    #: Where a hypothesis fits a link better than the best one does, that counts so many times.
    #: Noise alone thus rules out no rival, although it adds up with the number of links.
    benefit: float = 2.0
    full_rows: int = 12  #: an edge with fewer residuals counts less against a rival
    doubt_robots: bool = True  #: whether a rival may do without the links of f robots

    # Refinement
    pieces: int = 6  #: the bodies of a trail
    min_joint: float = 0.3  #: the least deviation of a joint, as a share of the rows' median
    refine: Phase = Phase(0.4, (14, 28), (3, 3), (4, 4))
    newest_keyframes: int = 5  #: the measurements of so many keyframes can contradict a pose

    # Collapse
    weigh_members: bool = True  #: whether a node that moves against the others counts less in ALIGN
    #: A variance is at least so many Cramér–Rao bounds, since these take the neighbours for known.
    widening: float = 3.0
    limit_metres: float = 0.5  #: the greatest spread of a place, unless the next is more
    limit_share: float = 0.025  #: of the median length of a link
    limit_degrees: float = 15.0  #: the greatest spread of a heading
    max_spread: float = 1.0  #: how many of these limits the entropy allows
    rival_limits: float = 1.25  #: by how many of these limits a rival may move or turn a robot
    majority: float = 1.5  #: a robot needs so many links that hold for each that fails
    min_residuals: int = 10  #: a robot needs so many in its inlier edges, besides heights
    #: Ranges alone must vary by so many times the variance of their noise and the odometry's drift.
    min_excitation: float = 2.0
    min_lever: float = 1.0  #: a heading needs levers of so many deviations (root mean square)
    #: The links' median loss scales the covariances, within these bounds.
    misfits: tuple[float, float] = (0.6, 4)
    min_change: float = 2.0  #: ranges that stay within so many deviations show too little motion

    # Tracking
    block: int = 5  #: the checkpoint advances after so many keyframes
    tick_sweeps: int = 30  #: S for the correction
    #: RELAX halves the width of an edge that is too long. A narrow one would favour short lies.
    correct: Phase = Phase(1, (10.5, 10.5), (9, 3), (30, 30))
    #: The correction's losses start at least so many predicted spreads of the median edge wide.
    start_spreads: float = 3.0
    min_prior: float = 0.1  #: the least deviation of a prior, as a share of the residuals' median
    relative_priors: bool = True  #: whether the priors leave out the error that all nodes share
    #: A prior has this share of the ensemble's variance, which includes edges' lasting errors.
    prior_share: float = 0.8
    max_scale: float = 4.0  #: an odometry is at most so many times too long or too short
    creep: float = 0.02  #: of a bias or a scale after one second, as a share of its deviation
    loss_memory: float = 12.0  #: an edge's smoothed loss weighs as much as so many new residuals
    #: As `max_spread`. A tracked pose has no rivals, so its covariance can state a greater error.
    track_spread: float = 2.0
    widen_heights: bool = True  #: whether a z from ranges alone gets at least the median variance
    weaken_outliers: bool = True  #: whether their pull falls with the square of the smoothed loss
    file_width: float = 0.06  #: a swarm is in single file if its width is this share of its length
    max_vagueness: float = 3.0  #: a robot with so many median spreads moves nobody
    #: Positions count while those of all but f robots give this share of their hold on the heading.
    min_leverage: float = 0.05
    max_edge_age: int = 6  #: the checkpoints after which an edge without measurements is forgotten
    max_absence: int = 120  #: likewise for the track of a robot without reports

    # Audit
    audit_period: int = 6  #: in checkpoints
    audit_sigmas: float = 5.0  #: two maps differ if any pose does by so many deviations
    audit_gain: float = 1.5  #: an acquisition that agrees wins if it is so many times as sharp

    def is_audit_due(self, count: int) -> bool:
        """Tell whether an audit follows checkpoint `count`. Early maps rest on short trails."""
        return count < self.audit_period or (count + 1) % self.audit_period == 0


RECIPE = TrailRecipe()
