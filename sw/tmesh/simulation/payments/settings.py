"""The table `[payments]` of a scenario file."""

from typing import Annotated, Literal, Self

from pydantic import Field, model_validator

from tmesh.simulation.network.channel import Probability
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings

Rate = Annotated[float, Field(ge=0, le=10_000, allow_inf_nan=False)]


class PaymentSettings(Settings):
    """Each team keeps a ledger, in which its honest members pay each other and lease a pad.

    A swarm without teams has one ledger.
    """

    duration: Annotated[float, Field(gt=0, le=1e9, allow_inf_nan=False)] = 5.0
    """Simulated seconds in which the agents ask for transfers. The run then continues until each
    request has its verdict, and all blocks and receipts have spread."""
    load: Rate = 1.0
    """Payments a second in each team."""
    crossing: Probability = 0.1
    """Share of the payments that go to a neighbouring team, which is one with common members. Among
    disjoint teams, it is one with a link."""
    distant: Probability = 0.0
    """Share of the payments that go to a team beyond the neighbouring ones, if there is one."""
    coins: Annotated[int, Field(ge=1, le=1000)] = 1
    """Number of coins with which each honest agent starts. A payment is skipped if all coins of its
    team wait for verdicts, so a high load needs more."""
    leases: Rate = 0.0
    """Requests a second for each team's landing pad. The members' sensors judge whether it is
    free."""
    sensor_noise: Probability = 0.1
    """Standard deviation of a member's belief that the pad is free. The mean is 0.8 for a free pad,
    and 0.2 for an occupied one."""
    double_spends: Annotated[int, Field(ge=0, le=10_000)] = 0
    """Number of times that an agent signs one coin over to two payees."""
    follow: Literal["all", "own"] | None = None
    """Whether an agent keeps and passes on the blocks of `all` teams, or only of its `own`. By
    default it follows all, unless there are over eight teams."""
    team_liars: str = ""
    """Kind of Byzantine agent, such as `mute`, of which each team gets as many as it tolerates.
    They are drawn so that its honest members stay connected."""

    @model_validator(mode="after")
    def _check_shares(self) -> Self:
        if self.crossing + self.distant > 1:
            raise InvalidInput(f"distant: with crossing = {self.crossing:g}, the shares exceed 1")
        return self
