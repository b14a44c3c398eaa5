"""The first release's interface for Byzantine agents, and its kinds, which users subclassed.

`adapter` runs such a class among today's agents.
"""

import dataclasses
import pkgutil
from functools import cached_property
from typing import ClassVar

import numpy as np

from tmesh.errors import InvalidInput
from tmesh.numeric import BoolArray, FloatArray, IntArray


@dataclasses.dataclass(frozen=True)
class View:
    """The knowledge of Byzantine agents, for m messages in swarms with n agents in all."""

    senders: IntArray
    receivers: IntArray
    #: The senders' true Bloch vectors (m, 3), now and at the start.
    honest: FloatArray
    first: FloatArray
    #: The Bloch vectors of all agents (n, 3), and whether each is Byzantine.
    states: FloatArray
    lying: BoolArray
    #: The side, ±1 along z, that most honest agents of each sender's swarm started on.
    camps: FloatArray
    #: The swarm of each agent, (n,).
    swarms: IntArray
    round: float
    #: The shift of each receiver's mean by the coin, or NaN if it is unknown.
    coin: FloatArray
    rng: np.random.Generator

    @cached_property
    def mean(self) -> FloatArray:
        """The mean state of the honest agents in each sender's swarm, (m, 3)."""
        honest, count = ~self.lying, int(self.swarms.max()) + 1
        sums = np.zeros((count, 3))
        np.add.at(sums, self.swarms[honest], self.states[honest])
        sizes = np.maximum(np.bincount(self.swarms[honest], minlength=count), 1)
        return (sums / sizes[:, None])[self.swarms[self.senders]]

    @cached_property
    def share(self) -> FloatArray:
        """The share of Byzantine agents in each sender's swarm, (m,)."""
        shares = np.bincount(self.swarms, self.lying) / np.bincount(self.swarms)
        return shares[self.swarms[self.senders]]

    def along_z(self, z: FloatArray | float) -> FloatArray:
        """Return Bloch vectors (m, 3) with these z components."""
        vectors = np.zeros((len(self.senders), 3))
        vectors[:, 2] = z
        return vectors


@dataclasses.dataclass(frozen=True)
class Poll:
    """The knowledge of Byzantine agents when m listeners ask for their votes."""

    listeners: IntArray
    #: Each listener's epoch, and the epoch of the votes that it asks for.
    epoch: IntArray
    about: IntArray
    #: The outcomes (m, outcomes) that only Byzantine votes can lock.
    hidden: BoolArray
    #: Whether each listener is the first honest agent that attested.
    first: BoolArray

    @cached_property
    def nothing(self) -> BoolArray:
        """Neither attestations nor commits, (m, 2, outcomes)."""
        return np.zeros((len(self.listeners), 2, self.hidden.shape[1]), dtype=np.bool_)


class Adversary:
    """The base class of Byzantine behaviour in the first release.

    A subclass may forge, replay, or hold messages back for `held` round trips.
    """

    name: ClassVar[str] = ""
    forges: ClassVar[bool] = False
    replays: ClassVar[bool] = False
    held: ClassVar[float] = 0.0
    kinds: ClassVar[dict[str, type["Adversary"]]] = {}

    def __init_subclass__(cls) -> None:
        if "name" in vars(cls):
            Adversary.kinds[cls.name] = cls

    @property
    def authentic(self) -> bool:
        """Whether its signatures are valid."""
        return not (self.forges or self.replays)

    def statements(self, view: View) -> FloatArray:
        """Return the Bloch vectors (m, 3) that the Byzantine agents send; NaN means silence."""
        return view.honest

    def votes(self, poll: Poll) -> BoolArray:
        """Return which outcomes the Byzantine agents attest and commit to, (m, 2, outcomes)."""
        return poll.nothing


def adversary(name: str) -> Adversary:
    """Create an `Adversary` from its name or from `module:Class`. Raises `InvalidInput`."""
    try:
        kind = pkgutil.resolve_name(name) if ":" in name else Adversary.kinds.get(name)
    except (ImportError, AttributeError, ValueError) as error:
        raise InvalidInput(f"adversary: {name}: {error}") from None
    if not (isinstance(kind, type) and issubclass(kind, Adversary)):
        raise InvalidInput(f"adversary: {name} is no Adversary")
    return kind()


class Crash(Adversary):
    """Is honest for two rounds, and then silent."""

    name = "crash"

    def statements(self, view: View) -> FloatArray:
        return view.honest if view.round < 2 else np.full_like(view.honest, np.nan)


class Mute(Adversary):
    """Is silent from the start."""

    name = "mute"

    def statements(self, view: View) -> FloatArray:
        return np.full_like(view.honest, np.nan)


class Stubborn(Adversary):
    """Is certain of the side on which fewer honest agents started."""

    name = "stubborn"

    def statements(self, view: View) -> FloatArray:
        return view.along_z(-view.camps)


class Random(Adversary):
    """States a random pure state."""

    name = "random"

    def statements(self, view: View) -> FloatArray:
        vectors = view.rng.normal(size=view.honest.shape)
        return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


class Flip(Adversary):
    """States the opposite of its opinion."""

    name = "flip"

    def statements(self, view: View) -> FloatArray:
        return -view.honest


class Equivocate(Adversary):
    """States and signs one outcome for half of the listeners, and the other for the rest."""

    name = "equivocate"

    def statements(self, view: View) -> FloatArray:
        return view.along_z(np.where(view.receivers % 2, -1.0, 1.0))

    def votes(self, poll: Poll) -> BoolArray:
        votes, current = poll.nothing.copy(), np.flatnonzero(poll.about == poll.epoch)
        votes[current, :, poll.listeners[current] % 2] = True
        return votes


class DoubleSpend(Equivocate):
    """Signs all outcomes of all epochs."""

    name = "double-spend"

    def votes(self, poll: Poll) -> BoolArray:
        return ~poll.nothing


class HideLock(Equivocate):
    """Shows a lock to one agent during its epoch, and to the others afterwards."""

    name = "hide-lock"

    def votes(self, poll: Poll) -> BoolArray:
        votes = poll.nothing.copy()
        votes[:, 0] = poll.hidden & (poll.first | (poll.about < poll.epoch))[:, None]
        return votes


class Late(Equivocate):
    """Signs everything an epoch too late."""

    name = "late"

    def votes(self, poll: Poll) -> BoolArray:
        return poll.nothing | (poll.about < poll.epoch)[:, None, None]


class Minority(Adversary):
    """Is certain of the side opposite to the honest mean."""

    name = "minority"

    def statements(self, view: View) -> FloatArray:
        return view.along_z(np.where(view.mean[:, 2] > 0, -1.0, 1.0))


class Hold(Adversary):
    """Brings each listener's mean to zero, with the coin's shift if it knows that."""

    name = "hold"

    def statements(self, view: View) -> FloatArray:
        share = np.maximum(view.share, 1e-9)
        needed = -(np.nan_to_num(view.coin) + view.mean[:, 2] * (1 - share)) / share
        return view.along_z(np.clip(needed, -1.0, 1.0))


class Phase(Adversary):
    """States a pure superposition, which favours no outcome."""

    name = "phase"

    def statements(self, view: View) -> FloatArray:
        return np.tile([1.0, 0.0, 0.0], (len(view.senders), 1))


class Stale(Adversary):
    """Repeats its first statement."""

    name = "delay"
    held = 1.0

    def statements(self, view: View) -> FloatArray:
        return view.first


class Forge(Stubborn):
    """Is stubborn in another agent's name, without its key."""

    name = "forge"
    forges = True


class Replay(Adversary):
    """Sends another agent's first statement as its own."""

    name = "replay"
    replays = True

    def statements(self, view: View) -> FloatArray:
        return np.roll(view.first, 1, axis=0)


class Invalid(Adversary):
    """States three times a pure state."""

    name = "invalid"

    def statements(self, view: View) -> FloatArray:
        return view.along_z(-3.0 * view.camps)
