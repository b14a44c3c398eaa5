"""The table `[question]` of a scenario file, which says what the simulated swarm fuses."""

from functools import partial
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, model_validator

from tmesh.fusion.kinds import check_kind
from tmesh.simulation.known_trials import TRIALS
from tmesh.simulation.network.channel import Seconds
from tmesh.simulation.swarm.sensors import SENSOR_NOISE, Extra
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings

Magnitude = Annotated[float, Field(ge=0, le=1e6, allow_inf_nan=False)]
SensorName = Annotated[
    str, AfterValidator(partial(checks.choice, "it", options=list(SENSOR_NOISE)))
]
Share = Annotated[float, Field(ge=0, le=1, allow_inf_nan=False)]


class Question(Settings):
    """A quantity that a simulated swarm measures and fuses, such as a map.

    The agents' evidence is read from `file`, if that key is set. Otherwise the simulator picks a
    random true value, adds noise for each agent, and reports the result's distance from the truth.

    Generated evidence for a choice follows the scenario's top-level keys instead. `outcomes` is the
    number of options, and `majority` the share of agents that prefer the first. `confidence` sets
    the strength of each preference, and the top-level `noise` its random variation.
    A transaction follows the same keys, and its first outcome is a commit.
    """

    kind: Annotated[str, AfterValidator(partial(check_kind, "it"))]
    """`trail`, `map`, `frames`, `transaction`, `direction`, `attitude`, `point` or `choice`."""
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
    noise: Magnitude = 2.0
    """Root mean square error of a generated measurement, in degrees. For a point, it has the unit
    of the coordinates."""
    tolerance_degrees: Annotated[float, Field(ge=0.01, le=180)] = 8.0
    """Largest angle in degrees between two measurements that count as agreeing. It applies to
    directions, attitudes and frames. Set it to about four times the root mean square error of a
    measurement."""
    lie: Magnitude = 60.0
    """Size of a lie: the angle in degrees by which a Byzantine agent turns its measurement about
    the z axis. For a point, it is a distance in the unit of the coordinates."""
    one_sided: bool = False
    """For `frames`: accept a link that only one of its two agents reports. A single Byzantine agent
    can then invent a link."""
    stages: bool = False
    """For `frames`: record the states during the gossip. `tmesh run` then tells and draws the
    stages of the protocol."""
    file: str | None = None
    """File with the evidence of all agents, in any format of `tmesh fuse`."""
    where: dict[str, str | int | float] = Field(default={})
    """Filter for the file: read only the rows with these values in these columns, such as
    `{ location = 698 }`."""
    rename: dict[str, str] = Field(default={})
    """New names for columns of the file, as `{ old = "new" }`."""
    columns: Annotated[tuple[str, ...], Field(strict=False)] = ()
    """Columns of the file that hold the evidence, as names or patterns such as `o*`."""
    ignore: Annotated[tuple[str, ...], Field(strict=False)] = ()
    """Columns of the file that hold no evidence."""
    titles: Annotated[tuple[str, ...], Field(strict=False)] = ()
    """Titles for the columns of a file without a header."""
    angles: Literal["degrees", "radians"] | None = None
    """Unit of the angles in the file, `degrees` or `radians`, if its header does not say."""
    provisional: Annotated[tuple[Seconds, ...], Field(strict=False)] = ()
    """Simulated times, in seconds, at which each honest agent without a certificate asks for its
    provisional value. That value is fused without a quorum."""
    then: "Question | None" = None
    """The table `[question.then]`: the next question. An agent opens it once it holds this one's
    certificate. After `frames`, each agent measures directions and attitudes in its own frame."""

    @model_validator(mode="after")
    def _check_for_kind(self) -> Self:
        if self.kind in TRIALS:
            TRIALS[self.kind].check_question(self)
        return self

    @model_validator(mode="after")
    def _check_file(self) -> Self:
        for key in ("where", "rename", "columns", "ignore", "titles", "angles"):
            if getattr(self, key) and not self.file:
                raise InvalidInput(f"{key}: it describes a file, but the question has no `file`")
        if self.kind == "transaction" and self.file:
            raise InvalidInput(
                "file: a transaction reads its beliefs from the top-level `evidence`"
            )
        if self.kind == "frames" and self.file:
            for later in self.chain:
                if later.kind in ("direction", "attitude") and not later.file:
                    raise InvalidInput(
                        f"then: frames from a file have no truth, so the {later.kind} needs a file"
                    )
        return self

    @property
    def has_flight(self) -> bool:
        """Whether the evidence comes from a simulated flight."""
        return self.kind == "trail" and not self.file

    @property
    def chain(self) -> list["Question"]:
        """This question and all its follow-up questions, in the order in which they are asked.

        Each question names the next one in its field `then`.
        """
        return [self] if self.then is None else [self, *self.then.chain]
