"""All parameters of the method. Changing one changes the bits of the value.

Each package defines its own in a module `parameters`. The recorder's thresholds lie beside its
code, since they shape only the robot's own report.
"""

import dataclasses

from tmesh_robots.poses.trails.solver.parameters import Phase
from tmesh_robots.poses.trails.tracking.parameters import TrackingParams

__all__ = ["RECIPE", "Phase", "TrailRecipe"]


@dataclasses.dataclass(frozen=True)
class TrailRecipe(TrackingParams):
    """The parameters of all packages."""


RECIPE = TrailRecipe()
