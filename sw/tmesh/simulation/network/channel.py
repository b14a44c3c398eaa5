"""Channel models: delay, loss and copies of single messages, or a radio that all agents share."""

import abc
from typing import Annotated, Any, ClassVar, Literal, Self

import numpy as np
from pydantic import Field, model_validator

from tmesh.node.network.channel import ChannelModel
from tmesh.node.network.channel import Medium as Medium
from tmesh.simulation.network.radio_profiles import RADIOS, RadioProfile
from tmesh.support import plugins
from tmesh.support.errors import InvalidInput

#: A time. Its limit keeps sums of many times far from the largest float.
Seconds = Annotated[float, Field(ge=0, le=1e9, allow_inf_nan=False)]
Probability = Annotated[float, Field(ge=0, le=1, allow_inf_nan=False)]

#: Random numbers are drawn in batches of this size.
BLOCK = 1 << 12

#: The share of a beat that the full frames of a neighbourhood fill. More frames collide above it.
RADIO_LOAD = 0.3


class Channel(ChannelModel):
    """The base class of channel models, which decide how messages are delayed and lost.

    A scenario selects a model with the key `model` of its table `[channel]`: a subclass's `name`,
    or `file:Class` for a class in a file beside the scenario. The table's other keys set the
    model's fields.

    No message may take less than `minimum` seconds. The simulator relies on that to process all
    events within this time as one batch.
    """

    models: ClassVar[dict[str, type["Channel"]]] = {}
    name: ClassVar[str] = ""

    @model_validator(mode="before")
    @classmethod
    def _fill_model_name(cls, values: Any) -> Any:
        """Add the class's name to a channel's settings as `model`, unless they have that key.

        Saved settings need this key to load as the same channel class again.
        """
        name = vars(cls).get("name") or f"{cls.__module__}:{cls.__qualname__}"
        return {"model": name, **values} if isinstance(values, dict) else values

    @classmethod
    def __pydantic_init_subclass__(cls, **options: Any) -> None:
        if vars(cls).get("name"):  # an inherited name would replace the base in this process
            Channel.models[cls.name] = cls

    @staticmethod
    def of(table: str | dict[str, Any]) -> "Channel":
        """Build a channel from the name of a profile or radio, or from a `[channel]` table.

        Raises `InvalidInput` for an unknown name or a bad key.
        """
        if isinstance(table, str) and table in RADIOS:
            table = {"model": table}
        if isinstance(table, str):
            if table not in PROFILES:
                names = ", ".join([*PROFILES, *RADIOS])
                raise InvalidInput(f"channel: {table!r} is none of {names}")
            return PROFILES[table]
        model = table.get("model") or GilbertElliott.name
        if not isinstance(model, str):
            raise InvalidInput(f"channel: model: {model!r} is no name")
        kind = plugins.named("channel", model, Channel, Channel.models)
        try:
            channel: Channel = kind(**table)
        except InvalidInput as error:
            raise InvalidInput(f"channel: {error}") from None
        return channel

    @property
    @abc.abstractmethod
    def mean(self) -> float:
        """The mean delay of a message, in seconds. The agents' default timeouts scale with it."""


class GilbertElliott(Channel):
    """A channel with random delays, duplicates, and losses in bursts.

    Each link has a good and a bad state (Gilbert 1960, Elliott 1963), which may change with every
    message. Messages overtake each other if the delay varies.
    """

    name: ClassVar[str] = "gilbert-elliott"

    delay: Literal["fixed", "uniform", "lognormal"] = "lognormal"
    """Distribution of the delay beyond `minimum`: `fixed`, `uniform` or `lognormal`."""
    spread: Seconds = 0.001
    """Mean of the delay beyond `minimum`, in seconds."""
    sigma: Annotated[float, Field(ge=0, le=3, allow_inf_nan=False)] = 0.5
    """For a `lognormal` delay: the standard deviation of the natural logarithm of the delay beyond
    `minimum`. It does not change the mean."""
    loss: Probability = 0.0
    """Probability that a message is lost in the good state."""
    burst_loss: Probability = 0.0
    """Probability that a message is lost in the bad state."""
    worsen: Probability = 0.0
    """Probability that a message changes a good link to bad. At 0, losses are independent."""
    recover: Probability = 1.0
    """Probability that a message changes a bad link to good."""
    duplicates: Probability = 0.0
    """Probability that a message is duplicated. The copy has an independent delay."""

    @model_validator(mode="after")
    def _check_loss(self) -> Self:
        if self.lost >= 1:
            raise InvalidInput("loss: the channel loses every message, so nothing can be decided")
        return self

    def delays(self, rng: np.random.Generator, count: int) -> list[float]:
        """Draw the delays of `count` messages, in seconds."""
        if self.delay == "uniform":
            parts = rng.uniform(0, 2 * self.spread, count)
        elif self.delay == "lognormal":
            # exp(μ + σ²/2) is the mean.
            parts = self.spread * rng.lognormal(-(self.sigma**2) / 2, self.sigma, count)
        else:
            parts = np.full(count, self.spread)
        delays: list[float] = (self.minimum + parts).tolist()
        return delays

    @property
    def mean(self) -> float:
        return self.minimum + self.spread

    @property
    def lost(self) -> float:
        """Share of messages that are lost in the long run."""
        bad = self.worsen / (self.worsen + self.recover) if self.worsen else 0.0
        return (1 - bad) * self.loss + bad * self.burst_loss

    def open(self, rng: np.random.Generator) -> Medium:
        return _Links(self, rng)


class _Links:
    """Decides the delays, losses and duplicates of messages in one run of a simulated channel.

    It follows the Gilbert–Elliott model: each link is in a good or a bad state, and each state has
    a loss rate.
    """

    def __init__(self, channel: GilbertElliott, rng: np.random.Generator) -> None:
        self._channel, self._rng = channel, rng
        self._bad: dict[tuple[int, int], bool] = {}
        self._delays: list[float] = []
        self._uniform: list[float] = []

    def transmit(self, source: int, target: int) -> list[float]:
        duplicates = self._channel.duplicates
        copies = 1 + (duplicates > 0 and self._draw_chance(duplicates))
        return [self._draw_delay() for _ in range(copies) if not self._loses((source, target))]

    def _draw_delay(self) -> float:
        if not self._delays:
            self._delays = self._channel.delays(self._rng, BLOCK)
        return self._delays.pop()

    def _draw_chance(self, probability: float) -> bool:
        if not self._uniform:
            self._uniform = self._rng.random(BLOCK).tolist()
        return self._uniform.pop() < probability

    def _loses(self, link: tuple[int, int]) -> bool:
        channel = self._channel
        if channel.worsen:
            bad = self._bad.get(link)
            if bad is None:  # start in the stationary distribution
                bad = self._draw_chance(channel.worsen / (channel.worsen + channel.recover))
            bad ^= self._draw_chance(channel.recover if bad else channel.worsen)
            self._bad[link] = bad
            return self._draw_chance(channel.burst_loss if bad else channel.loss)
        return channel.loss > 0 and self._draw_chance(channel.loss)


class RadioChannel(Channel):
    """A simulated radio channel on which all agents broadcast, with airtime and collisions.

    The setting `model` names the radio standard, `802.11` or `802.15.4`. The setting `minimum` is
    the time in seconds that an agent takes to react to a message.
    """

    loss: Annotated[Probability, Field(lt=1)] = 0.0
    """Probability that a receiver misses a frame that did not collide."""

    @property
    def profile(self) -> RadioProfile:
        """The radio standard's constants, such as its largest payload and its back-off times."""
        return RADIOS[self.name]

    @property
    def mean(self) -> float:
        """The delay in seconds of a radio frame of the largest size, on an idle channel."""
        return self.minimum + self.profile.compute_airtime(self.profile.payload_bytes) / 1e6

    def compute_beat(self, neighbours: float) -> float:
        """Return a period in seconds at which agents can broadcast without crowding the channel.

        `neighbours` is the number of other agents in range. Suppose that an agent and its
        neighbours each send one radio frame of the largest size per period. They then occupy about
        the fraction `RADIO_LOAD` of the airtime.
        """
        return (neighbours + 1) * (self.mean - self.minimum) / RADIO_LOAD + self.minimum

    def open(self, rng: np.random.Generator) -> Medium:
        """Return a `Medium` for the rare radio messages that are sent to one receiver only.

        They model a Byzantine agent with a directional antenna, and never collide. Ordinary
        broadcasts do not use this medium; the class `RadioMedium` simulates those.
        """
        return GilbertElliott(delay="fixed", minimum=self.mean, spread=0.0, loss=self.loss).open(
            rng
        )


class WifiBroadcast(RadioChannel):
    """A simulated Wi-Fi channel that all agents share: IEEE 802.11 broadcast at 6 Mbit/s."""

    name: ClassVar[str] = "802.11"


class LowPowerRadio(RadioChannel):
    """A simulated low-power radio channel that all agents share: IEEE 802.15.4 at 250 kbit/s."""

    name: ClassVar[str] = "802.15.4"


#: Orders of magnitude to try a swarm under, assumed, not measured. They stand for a wired switch;
#: IEEE 802.11 in one room; an airborne ad-hoc mesh with fades; LoRa at some kbit/s.
PROFILES = {
    "ideal": GilbertElliott(delay="fixed", minimum=0.001, spread=0.0),
    "lan": GilbertElliott(delay="uniform", minimum=0.0002, spread=0.0001),
    "wifi": GilbertElliott(minimum=0.002, spread=0.003, sigma=0.8, loss=0.01, duplicates=0.002),
    "uav-mesh": GilbertElliott(
        minimum=0.005,
        spread=0.015,
        sigma=0.8,
        loss=0.03,
        burst_loss=0.6,
        worsen=0.02,
        recover=0.2,
        duplicates=0.005,
    ),
    "lora": GilbertElliott(
        minimum=0.2,
        spread=0.4,
        sigma=0.5,
        loss=0.05,
        burst_loss=0.8,
        worsen=0.02,
        recover=0.1,
        duplicates=0.01,
    ),
}
