"""The table `[question]` of a scenario."""

from functools import partial
from typing import Annotated

from pydantic import AfterValidator, Field

from tmesh import checks
from tmesh.fusion import KINDS
from tmesh.network.channel import Seconds
from tmesh.settings import Settings

Magnitude = Annotated[float, Field(ge=0, le=1e6, allow_inf_nan=False)]


class Question(Settings):
    """A measurement that the swarm fuses.

    Without a file, the evidence is a drawn truth plus noise, and the run reports its error. The
    evidence of a choice follows the scenario's `outcomes`, `majority`, `confidence` and `noise`.
    """

    kind: Annotated[str, AfterValidator(partial(checks.choice, "it", options=list(KINDS)))]
    """`choice`, `point`, `direction`, `attitude` or `frames`."""
    noise: Magnitude = 2.0
    """Root mean square error of a generated measurement: degrees, or the units of a point."""
    tolerance_degrees: Annotated[float, Field(ge=0.01, le=180)] = 8.0
    """Angle by which honest reports may differ."""
    lie: Magnitude = 60.0
    """Distance of false evidence from the truth: degrees, or the units of a point."""
    one_sided: bool = False
    """Whether a link of frames counts if only one end states it."""
    file: str | None = None
    """File with the evidence of all agents, in any format of `tmesh fuse`."""
    where: dict[str, str | int] = Field(default={})
    """Cells that the rows of the file must have, such as `{ location = 698 }`."""
    ignore: Annotated[tuple[str, ...], Field(strict=False)] = ()
    """Columns of the file that hold no evidence."""
    angles: str | None = None
    """Unit of the angles in the file, `degrees` or `radians`, if its header does not say."""
    provisional: Annotated[tuple[Seconds, ...], Field(strict=False)] = ()
    """Simulated times at which each honest agent without a certificate asks for its provisional
    value."""
    then: "Question | None" = None
    """The table `[question.then]`: the next question. An agent opens it once it holds this one's
    certificate. After `frames`, each agent measures directions and attitudes in its own frame."""

    @property
    def chain(self) -> list["Question"]:
        """This question and all that follow it."""
        return [self] if self.then is None else [self, *self.then.chain]
