"""The table `[question]` of a scenario file, which says what the simulated swarm fuses."""

from collections.abc import Iterator, Mapping
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Literal, Self

from pydantic import AfterValidator, Field, SerializeAsAny, model_validator

from tmesh.fusion.kinds import check_kind
from tmesh.simulation.known_trials import TRIALS
from tmesh.simulation.network.channel import Seconds
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings

if TYPE_CHECKING:
    from tmesh.simulation.swarm.scenario import Scenario

Magnitude = Annotated[float, Field(ge=0, le=1e6, allow_inf_nan=False)]
Share = Annotated[float, Field(ge=0, le=1, allow_inf_nan=False)]


class Question(Settings):
    """A quantity that a simulated swarm measures and fuses, such as frames.

    The agents' evidence is read from `file`, if that key is set. Otherwise the simulator picks a
    random true value, adds noise for each agent, and reports the result's distance from the truth.

    Generated evidence for a choice or a transaction follows the top-level keys `outcomes`,
    `majority`, `confidence` and `noise` instead. A transaction's first outcome is a commit.
    """

    kind: Annotated[str, AfterValidator(partial(check_kind, "it"))]
    """`trail`, `map`, `frames`, `transaction`, `direction`, `attitude`, `point` or `choice`."""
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
    """File with the evidence of all agents, as `tmesh fuse` reads it. Not for transactions."""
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
    then: SerializeAsAny["Question"] | None = None
    """The table `[question.then]`: the next question. An agent opens it once it holds this one's
    certificate. After `frames`, each agent measures directions and attitudes in its own frame."""

    if not TYPE_CHECKING:  # type checkers derive a signature from the fields

        def __new__(cls, /, **values: Any) -> Self:
            return super().__new__(_choose_type(values) if cls is Question else cls)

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
    def has_motion(self) -> bool:
        """Whether the simulated agents move, so that a picture can follow them."""
        return False

    def list_unused(self, scenario: "Scenario") -> Iterator[tuple[str, str]]:
        """Yield the keys of a subclass that have no effect, separated by spaces, and the reason."""
        return iter(())

    @property
    def chain(self) -> list["Question"]:
        """This question and all its follow-up questions, in the order in which they are asked.

        Each question names the next one in its field `then`.
        """
        return [self] if self.then is None else [self, *self.then.chain]


def _choose_type(values: Mapping[str, Any]) -> type[Question]:
    """Return the class of the kind's questions, or that of another kind if it knows more keys.

    So a campaign can vary the kind, and a key of another kind gets a warning.
    """
    kind = values.get("kind")
    own = TRIALS[kind].question_type if isinstance(kind, str) and kind in TRIALS else Question
    if values.keys() <= own.model_fields.keys():
        return own
    types = own, *(trial.question_type for trial in TRIALS.values())
    return min(types, key=lambda each: len(values.keys() - each.model_fields.keys()))
