"""All constants of the method that fuses maps. Frames share its search.

Changing one changes the bits of a map, and those of the search also the bits of frames.
"""

import dataclasses


@dataclasses.dataclass(frozen=True)
class MapRecipe:
    """The method's constants. `tmesh measure map ablations` shows what its rules are good for."""

    # Which sightings count
    sighting_limit: float = 18.0  #: a sighting is pruned beyond this χ², about four deviations
    least_noise: float = 0.5  #: of any author, as a share of the median noise
    vague_noise: float = 10.0  #: *vague* noise is over so many times the (f + 1)th greatest
    max_reach: float = 1.5  #: a sighting is *far* beyond so many times the (f + 1)th longest reach
    max_tags: int = 8  #: so many of an author's tags keep their pose, the most seen first

    # Restriction
    search_share: int = 16  #: the sightings of each author that the search takes in any case
    partners: int = 12  #: an author picks so many by common points, and is picked as often
    max_observers: int = 64  #: of a point, that each author considers
    max_fits: int = 3  #: of one set of points; after each, the worst unexplained point is dropped
    max_turn_variance: float = 0.0685  #: of a useful rotation, in rad²; it is that of 15°

    # The search
    link_limit: float = 36.0  #: a link is pruned beyond this χ², six deviations
    glance_trust: float = 64.0  #: multiplies the trust in a link for each end that sees the other
    least_observers: float = 0.01  #: is added to the share of observers that see both ends
    least_trust: float = 0.3  #: times the greatest trust, is added to each author's total
    attempts: int = 8  #: for each prior of trust
    max_voters: int = 64  #: the links that are heard when two groups join
    stranger_range: float = 1.0  #: robots within so many median ranges should see each other
    max_probes: int = 256  #: so many authors stand for all in the count of such strangers
    rival_ratio: float = 1.5  #: the most blame that a rival adds, for each unit that it lifts
    max_cycle: int = 24  #: the most links of a short cycle of frames or seen poses,
    cycle_steps: int = 512  #: and the steps of the search for it
    #: The steps that all searches for cycles through unexplained links share, and the least of one.
    shared_steps: tuple[int, int] = (1 << 19, 256)

    # Gluing
    max_peers: int = 32  #: the sightings of a node that each of them is compared with
    max_steps: int = 8  #: of Gauss–Newton, with soft weights and again with pruning
    max_iterations: int = 300  #: of conjugate gradients, in each step
    tolerance: float = 1e-4  #: they stop at this share of the preconditioned squared residual
    cell_authors: int = 6  #: the least in a cell of the preconditioner,
    max_cells: int = 64  #: and the most cells
    placing_rounds: int = 4  #: in which authors without a link are tried against the growing map

    # Collapse
    suspect_count: float = 1.5  #: a suspect has so many sightings pruned,
    suspect_share: float = 0.125  #: and this share of all its sightings more
    spare_share: float = 0.1  #: a backbone may leave out this share of the authors, or else f

    # Anchoring
    max_positions: int = 1024  #: that enter one fit
    line_points: int = 23  #: so many positions define the lines that are tried
    position_fits: int = 2  #: of the best half of the positions, and again of all that fit


RECIPE = MapRecipe()
