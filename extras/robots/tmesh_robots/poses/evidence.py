"""The public `tmesh.Evidence`, which has the classes of poses in place of forward references."""

from tmesh.fusion.kinds import SimpleEvidence
from tmesh_robots.poses.maps.sightings import Sightings
from tmesh_robots.poses.trails.frontend.trail import Trail
from tmesh_robots.poses.trails.messages.report import TrailReport

#: One agent's measurement. A plain mapping or label is a `Choice`.
type Evidence = Trail | TrailReport | Sightings | SimpleEvidence
