"""All constants of the method that fuses trails. Changing one changes the bits of the value."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Phase:
    """A run of sweeps, during which both robust losses narrow evenly.

    Its length and its friction scale with S, a number of sweeps that grows with the swarm.
    """

    length: float  #: its sweeps, in S
    step: float  #: the share of force / mass that adds to a body's speed in a sweep
    friction: float  #: the share of that speed that a sweep takes away, times S
    row_widths: tuple[float, float]  #: at its start and its end, in deviations
    link_widths: tuple[float, float]  #: likewise


@dataclasses.dataclass(frozen=True)
class Recipe:
    """The method's constants. `tmesh measure trail ablations` shows what each rule is good for."""

    # Which links count
    confirmed_only: bool = True  #: whether a range counts only if both agents name each other
    max_disagreement: float = 3.0  #: between both ends' ranges, in deviations
    max_reach: float = 3.0  #: of a link, as a multiple of the (f + 1)th longest reach
    median_noise: bool = True  #: whether the witnesses' median bounds each author's precision

    # Superposition, gossip and interference
    scatter_metres: float = 3.0  #: the spread of the first places
    sweeps: float = 50.0  #: S is this times 1 + √bodies
    bias_step: float = 0.3  #: a bias moves with this share of the step
    search: tuple[Phase, ...] = (
        Phase(0.6, 1.3, 8, (1000, 30), (30000, 30000)),
        Phase(0.5, 0.8, 16, (30, 2.5), (30, 2)),
    )

    # Sheaf check
    max_loss: float = 2.2  #: a link holds below this mean loss, in squared deviations
    rounds: int = 2  #: how often robots with several failed links are silenced, at most
    retry: tuple[Phase, ...] = (
        Phase(0.5, 1.3, 8, (100, 10), (100, 10)),
        Phase(0.5, 0.8, 16, (10, 2.5), (10, 2)),
    )
    mirror: tuple[Phase, ...] = (Phase(0.15, 0.8, 24, (5, 2.5), (5, 2)),)
    margin: float = 1.2  #: how much more loss than the best hypothesis a rival has, at most
    doubt_robots: bool = True  #: whether a rival may do without the links of f robots

    # Refinement
    pieces: int = 6  #: the bodies of a trail
    min_joint: float = 0.3  #: the least deviation of a joint, as a share of the rows' median
    refine: tuple[Phase, ...] = (Phase(0.8, 1.0, 14, (2.5, 2.5), (2, 2)),)

    # Collapse
    limit_metres: float = 0.5  #: the greatest spread of a place, unless the next is more
    limit_share: float = 0.02  #: of the median length of a link
    limit_degrees: float = 15.0  #: the greatest spread of a heading
    rival_limits: float = 1.5  #: by how many of these limits a rival may move a robot
    majority: float = 1.5  #: a robot needs so many links that hold for each that fails
    alignments: int = 3  #: each weighs the points by how well the one before fitted them


RECIPE = Recipe()
