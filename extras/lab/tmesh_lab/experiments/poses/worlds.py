"""Random worlds for measuring maps: a site, its colluders, and every robot's sightings."""

import dataclasses
from collections.abc import Collection

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Map, Sightings
from tmesh.support import checks
from tmesh_robots.simulation.false_worlds import MAP_LIES
from tmesh_robots.simulation.site import SENSORS, Extra, Site, Surveyor, select_placed

#: The names of the lies. With `none`, the colluders report as honest robots do.
LIES = ("none", *MAP_LIES)


@dataclasses.dataclass(frozen=True)
class World:
    """A drawn site, and the reports of its robots."""

    survey: Surveyor
    lie: str
    colluders: list[int]
    seed: int
    #: The report of each robot.
    evidence: list[Sightings]

    @property
    def truth(self) -> RigidTransform:
        """The true poses, from the robots' frames into the site's, as one stack."""
        return self.survey.site.poses

    @property
    def landmarks(self) -> dict[str, FloatArray]:
        """The true positions of the landmarks."""
        return self.survey.site.landmarks

    @property
    def honest(self) -> list[int]:
        """The robots that do not collude, ascending."""
        return sorted(set(range(len(self.truth))) - set(self.colluders))

    def measure_errors(self, fused: Map | None) -> FloatArray:
        """Return the error in metres of each placed honest robot, after the best alignment."""
        return self.survey.site.measure_errors(select_placed(fused, self.honest))

    def draw_variants(self, colluder: int, count: int = 12) -> list[Sightings]:
        """Draw further reports that tell a colluder's lie, each with other noise.

        The last author to sign can fuse each variant, and then sign the most harmful one.
        """
        rng, lie = np.random.default_rng([self.seed, 1 + colluder]), MAP_LIES[self.lie]
        return [self.survey.sight_falsely(colluder, lie, self.colluders, rng) for _ in range(count)]


def draw_world(
    agents: int,
    seed: int,
    sensor: str = "round",
    liars: int = 0,
    lie: str = "none",
    wrong_identities: float = 0.0,
    measures: Collection[Extra] = (),
) -> World:
    """Draw robots at random places and attitudes, of which `liars` collude in one of `LIES`.

    `sensor` is a key of `SENSORS`. `measures` adds `orientations`, `up` or `position` to the
    reports. The site depends only on `agents` and `seed`.
    """
    checks.choice("lie", lie, LIES)
    rng = np.random.default_rng(seed)
    site = Site.draw(rng.random((agents, 2)), Rotation.random(agents, rng=rng), rng)
    model = SENSORS[checks.choice("sensor", sensor, list(SENSORS))]
    survey = Surveyor(site, model, wrong_identities=wrong_identities, measures=measures)
    colluders = sorted(rng.permutation(agents)[:liars].tolist())
    evidence = [survey.sight(author, rng) for author in range(agents)]
    if lie != "none":
        for author in colluders:
            evidence[author] = survey.sight_falsely(author, MAP_LIES[lie], colluders, rng)
    return World(survey, lie, colluders, seed, evidence)
