"""The parameters of the descent and of its robust cost."""

import dataclasses

from tmesh_robots.poses.trails.graph.parameters import GraphParams


@dataclasses.dataclass(frozen=True)
class Phase:
    """A run of sweeps from rest. Each pair holds a value at its start, and one at its end.

    Its length and its friction scale with S, a number of sweeps that grows with the swarm.
    """

    length: float  #: its sweeps, in S
    frictions: tuple[float, float]  #: the share of a body's speed that a sweep takes away, times S
    row_widths: tuple[float, float]  #: w, the width of each residual's Cauchy loss, in σ
    link_widths: tuple[float, float]  #: W, that of each edge's Geman–McClure weight
    flattening: tuple[float, float] = (1, 1)  #: the share of z that a sweep takes from a flat swarm
    silencing: bool = True  #: whether it leaves out the forces of silenced robots
    rows: int | None = None  #: it samples the residuals, so that each body keeps at least as many
    balanced: bool = True  #: whether each body's mass along z follows its stiffness along z
    biased: bool = True  #: whether the radios' biases may change
    #: The least share of its speed that a body loses. With less, rounding errors heat it up.
    min_damping: tuple[float, float] = (0.0125, 0.04)
    step: float = 1  #: of the usual one, with which a lone edge and its two biases can oscillate

    @property
    def full_loss(self) -> float:
        """The loss of a gross outlier in the last sweep, in σ²."""
        return self.row_widths[1] * self.row_widths[1]


@dataclasses.dataclass(frozen=True)
class SolverParams(GraphParams):
    """Adds the parameters of the solver."""

    max_loss: float = 2.2  #: an edge is an inlier below this mean loss, in σ²
    edge_rows: int = 3  #: in an acquisition, that mean is over at least this many residuals
    margin: float = 1.2  #: how much more loss than the best hypothesis a rival has, at most
    #: The weight of a bias' prior. An edge's errors last, so its residuals count too often without.
    bias_prior: float = 6.0
    pieces: int = 6  #: the bodies of a trail in the refinement
    min_joint: float = 0.3  #: the least σ of the odometry between two of them, in median σ
    scatter_metres: float = 3.0  #: the spread of the first positions
    #: A body's mass along z is this many times its ranges' stiffness, since their slopes change.
    vertical_mass: float = 3.0
    sweeps: float = 50.0  #: S is this times 1 + √nodes
    #: A phase that must converge has an S of at least this times the swarm's radius, in edges.
    sweeps_per_hop: float = 200.0
    max_hops: float = 5.0  #: a greater radius adds no sweeps
    tolerance: float = 2.0  #: such a phase repeats if it moved most nodes by this many σ
    max_rounds: int = 3  #: it runs at most this often, and S doubles each time
    settle: Phase = Phase(0.25, (10, 30), (5, 2.5), (5, 2), biased=False, min_damping=(0.005, 0.04))
    refine: Phase = Phase(0.3, (14, 28), (3, 3), (4, 4))
    offsetting: tuple[Phase, ...] = (  #: sample the errors that the radios' biases cause
        Phase(1, (14, 24), (30, 8), (30, 8), rows=64, biased=False),
        Phase(0.8, (7, 12), (8, 2.5), (8, 2), rows=64, step=0.5),
    )
    restart: Phase = Phase(0.4, (14, 28), (15, 3), (15, 4))  #: of the subfilters
    bank_rows: int = 80  #: each of their bodies keeps at least this many residuals of a sort
