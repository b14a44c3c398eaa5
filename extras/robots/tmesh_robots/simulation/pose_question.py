"""The keys that maps and trails add to the table `[question]` of a scenario."""

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, Annotated, Literal, Self, get_args

from pydantic import AfterValidator, Field, model_validator

from tmesh.simulation.network.channel import Seconds
from tmesh.simulation.swarm.question import Question, Share
from tmesh.support import checks
from tmesh_robots.simulation.missions import MISSIONS
from tmesh_robots.simulation.motions import MOTIONS
from tmesh_robots.simulation.site import SENSOR_NOISE, Extra

if TYPE_CHECKING:
    from tmesh.simulation.swarm.scenario import Scenario

SensorName = Annotated[
    str, AfterValidator(partial(checks.choice, "it", options=list(SENSOR_NOISE)))
]

#: The entries of `measures` that each kind accepts.
_MEASURES = {"map": get_args(Extra), "trail": ("height", "position")}


class PoseQuestion(Question):
    """A question whose evidence is a simulated site or flight, unless it has a `file`."""

    motion: str = "wander"
    """For `trail`: how the drones fly. It is `wander`, `parked`, `take-off`, `formation`, `lines`,
    `level` or `two-groups`."""
    mission: str | None = None
    """For a stream of trails: the pattern that follows `motion` from the first tick on. It is
    `wander`, `level`, `formation`, `ring`, `file` or `winding-file`. In a mission, a partition also
    cuts the ranges."""
    lie_start: Seconds | None = None
    """For a stream of trails: the simulated time at which the Byzantine agents start to falsify
    evidence. By default, they lie throughout the flight."""
    bias: Annotated[float, Field(ge=0, le=10, allow_inf_nan=False)] = 0.0
    """For `trail`: the standard deviation of the offset that a link's ranges share, in metres."""
    blocked: Share = 0.0
    """For `trail`: the share of the links whose ranges are 0.5 to 2 m too long throughout."""
    sensor: SensorName = "round"
    """For `map`: the sensor that sights agents and landmarks, `round`, `camera` or `radio`."""
    measures: Annotated[tuple[Literal[Extra, "height"], ...], Field(strict=False)] = ()
    """Any further measurements of each agent. A `trail` takes `height`, and `position` from a GPS
    receiver. A `map` takes `position`, `up` from an accelerometer, and the `orientations` of the
    sighted agents."""
    wrong_identities: Share = 0.0
    """For `map`: the share of honest sightings that name the wrong agent or landmark."""

    @model_validator(mode="after")
    def _check_choices(self) -> Self:
        for extra in self.measures if self.kind in _MEASURES else ():
            checks.choice(f"measures: an entry for a {self.kind}", extra, _MEASURES[self.kind])
        if self.kind == "trail":
            checks.choice("motion: it", self.motion, list(MOTIONS))
            if self.mission is not None:
                checks.choice("mission: it", self.mission, list(MISSIONS))
        return self

    @property
    def has_motion(self) -> bool:
        return self.kind == "trail" and not self.file

    def list_unused(self, scenario: "Scenario") -> Iterator[tuple[str, str]]:
        kind = self.kind
        if self.file or kind != "map":
            yield "sensor wrong_identities", "it belongs to maps with generated evidence"
        if not (self.has_motion and scenario.hertz):
            yield "mission lie_start", "it belongs to streams of generated trails"
        elif not scenario.faulty:
            yield "lie_start", "no agent is Byzantine"
        if not self.has_motion:
            yield "motion bias blocked", "it belongs to trails with generated evidence"
        if self.file or kind not in ("trail", "map"):
            yield "measures", "it belongs to trails and maps with generated evidence"
        if kind in ("trail", "map"):
            yield "noise tolerance_degrees", f"the sensor sets it for a {kind}"
            yield "lie", f"the lies about a {kind} have fixed sizes"
