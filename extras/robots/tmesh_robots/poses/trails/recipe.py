"""All parameters of the method. Changing one changes the bits of the value.

Each package defines its own in a module `parameters`. The recorder's thresholds lie beside its
code, since they shape only the robot's own report.
"""

import dataclasses

from tmesh_robots.poses.trails.messages.checkpoint import decode_checkpoint
from tmesh_robots.poses.trails.solver.parameters import Phase
from tmesh_robots.poses.trails.tracking.parameters import TrackingParams

__all__ = ["RECIPE", "Phase", "TrailRecipe", "is_audit_due"]


@dataclasses.dataclass(frozen=True)
class TrailRecipe(TrackingParams):
    """The parameters of all packages, whose rules `tmesh measure trail ablations` examines."""


RECIPE = TrailRecipe()


def is_audit_due(checkpoint: bytes) -> bool:
    """Tell whether a lasting doubt about the track would cause an audit after `checkpoint`.

    Only programs of release 0.5.0 call this.
    """
    return RECIPE.is_audit_due(decode_checkpoint(checkpoint).count)
