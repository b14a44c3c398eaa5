"""The first release's Byzantine behaviours and their base class, kept for users' subclasses.

`tmesh_legacy.first_release.adapter` runs such a subclass among today's agents. New behaviours
subclass `tmesh_legacy.rounds.adversaries.Byzantine`.
"""

import dataclasses
import pkgutil
from functools import cached_property
from typing import ClassVar

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.errors import InvalidInput


@dataclasses.dataclass(frozen=True)
class View:
    """The information from which an `Adversary` chooses the opinions to send in m messages.

    It has each message's sender and receiver. It also has the opinion that each of the n simulated
    agents really holds, as a Bloch vector. These agents may belong to several independent swarms.
    """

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
        """The mean Bloch vector of the honest agents in the sender's swarm, for each message.

        The shape is (messages, 3).
        """
        honest, count = ~self.lying, int(self.swarms.max()) + 1
        sums = np.zeros((count, 3))
        np.add.at(sums, self.swarms[honest], self.states[honest])
        sizes = np.maximum(np.bincount(self.swarms[honest], minlength=count), 1)
        return (sums / sizes[:, None])[self.swarms[self.senders]]

    @cached_property
    def share(self) -> FloatArray:
        """For each message to be sent, the fraction of Byzantine agents in the sender's swarm."""
        shares = np.bincount(self.swarms, self.lying) / np.bincount(self.swarms)
        return shares[self.swarms[self.senders]]

    def along_z(self, z: FloatArray | float) -> FloatArray:
        """Return one Bloch vector (0, 0, z) for each message, as an array (messages, 3)."""
        vectors = np.zeros((len(self.senders), 3))
        vectors[:, 2] = z
        return vectors


@dataclasses.dataclass(frozen=True)
class Poll:
    """A batch of m requests for votes: the argument of the first release's `Adversary.votes`.

    In request i, the agent `listeners[i]` asks for the adversary's votes of epoch `about[i]`.
    """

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
        """The reply of an adversary that casts no vote: a mask of votes that is all False.

        Its shape is (asking agents, 2, outcomes). The middle axis separates attestations from
        commits.
        """
        return np.zeros((len(self.listeners), 2, self.hidden.shape[1]), dtype=np.bool_)


class Adversary:
    """The base class of Byzantine behaviour in the first release, kept for users' subclasses.

    A subclass overrides `statements` to choose the opinions that it sends. It sets `forges` or
    `replays` if its signatures are invalid; today's simulator then keeps it silent.

    Today's simulator ignores the method `votes`, and the attribute `held`, which was the delay of
    the adversary's messages in round trips.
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
        """Whether this adversary's signatures are valid: it neither forges nor replays."""
        return not (self.forges or self.replays)

    def statements(self, view: View) -> FloatArray:
        """Return the Bloch vector to send in each message, (messages, 3); NaN means silence."""
        return view.honest

    def votes(self, poll: Poll) -> BoolArray:
        """Choose the votes to show to each agent that asks for this adversary's votes in `poll`.

        Returns a mask (asking agents, 2, outcomes). Its middle axis separates attestations from
        commits.
        """
        return poll.nothing


def adversary(name: str) -> Adversary:
    """Create an `Adversary` from its name, such as "crash", or from `module:Class`.

    Raises `InvalidInput` if the class cannot be found or imported, or is not an `Adversary`.
    """
    try:
        kind = pkgutil.resolve_name(name) if ":" in name else Adversary.kinds.get(name)
    except (ImportError, AttributeError, ValueError) as error:
        raise InvalidInput(f"adversary: {name}: {error}") from None
    if not (isinstance(kind, type) and issubclass(kind, Adversary)):
        raise InvalidInput(f"adversary: {name} is no Adversary")
    return kind()


class Crash(Adversary):
    """An adversary that sends its true opinion for two rounds, and then falls silent."""

    name = "crash"

    def statements(self, view: View) -> FloatArray:
        return view.honest if view.round < 2 else np.full_like(view.honest, np.nan)


class Mute(Adversary):
    """An adversary that never sends anything."""

    name = "mute"

    def statements(self, view: View) -> FloatArray:
        return np.full_like(view.honest, np.nan)


class Stubborn(Adversary):
    """An adversary that always claims to be certain of one outcome.

    It picks the outcome that the minority of honest agents favoured at the start.
    """

    name = "stubborn"

    def statements(self, view: View) -> FloatArray:
        return view.along_z(-view.camps)


class Random(Adversary):
    """An adversary that sends a random unit Bloch vector as its opinion in each message."""

    name = "random"

    def statements(self, view: View) -> FloatArray:
        vectors = view.rng.normal(size=view.honest.shape)
        return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


class Flip(Adversary):
    """An adversary that sends its true Bloch vector negated."""

    name = "flip"

    def statements(self, view: View) -> FloatArray:
        return -view.honest


class Equivocate(Adversary):
    """An adversary that tells even-numbered agents outcome 0, and odd-numbered ones outcome 1.

    It does so in both its opinions and its votes.
    """

    name = "equivocate"

    def statements(self, view: View) -> FloatArray:
        return view.along_z(np.where(view.receivers % 2, -1.0, 1.0))

    def votes(self, poll: Poll) -> BoolArray:
        votes, current = poll.nothing.copy(), np.flatnonzero(poll.about == poll.epoch)
        votes[current, :, poll.listeners[current] % 2] = True
        return votes


class DoubleSpend(Equivocate):
    """An adversary that attests and commits to every outcome in every epoch."""

    name = "double-spend"

    def votes(self, poll: Poll) -> BoolArray:
        return ~poll.nothing


class HideLock(Equivocate):
    """An adversary that completes a lock with its attestations, but lets only one agent see them.

    That agent is honest. Each other agent must move to a later epoch before it sees the lock.
    """

    name = "hide-lock"

    def votes(self, poll: Poll) -> BoolArray:
        votes = poll.nothing.copy()
        votes[:, 0] = poll.hidden & (poll.first | (poll.about < poll.epoch))[:, None]
        return votes


class Late(Equivocate):
    """An adversary that votes for every outcome, but only in epochs before the receiver's own."""

    name = "late"

    def votes(self, poll: Poll) -> BoolArray:
        return poll.nothing | (poll.about < poll.epoch)[:, None, None]


class Minority(Adversary):
    """An adversary that always claims to be certain of the outcome that is currently losing.

    The losing outcome is the one that the honest agents' mean opinion does not favour.
    """

    name = "minority"

    def statements(self, view: View) -> FloatArray:
        return view.along_z(np.where(view.mean[:, 2] > 0, -1.0, 1.0))


class Hold(Adversary):
    """An adversary that tries to keep the swarm undecided between two outcomes.

    It sends the opinion that brings the receiver's average of opinions closest to zero, a tie. A
    shared random coin shifts that average to break ties. If the adversary knows this shift in
    advance, it cancels the shift too.
    """

    name = "hold"

    def statements(self, view: View) -> FloatArray:
        share = np.maximum(view.share, 1e-9)
        needed = -(np.nan_to_num(view.coin) + view.mean[:, 2] * (1 - share)) / share
        return view.along_z(np.clip(needed, -1.0, 1.0))


class Phase(Adversary):
    """An adversary that sends the Bloch vector (1, 0, 0), which favours neither outcome."""

    name = "phase"

    def statements(self, view: View) -> FloatArray:
        return np.tile([1.0, 0.0, 0.0], (len(view.senders), 1))


class Stale(Adversary):
    """An adversary that keeps sending its initial opinion, one round trip late."""

    name = "delay"
    held = 1.0

    def statements(self, view: View) -> FloatArray:
        return view.first


class Forge(Stubborn):
    """An adversary that sends false opinions in another agent's name, with invalid signatures.

    Each opinion claims certainty of the outcome that the minority of honest agents first favoured.
    """

    name = "forge"
    forges = True


class Replay(Adversary):
    """An adversary that passes off another agent's initial statement as its own."""

    name = "replay"
    replays = True

    def statements(self, view: View) -> FloatArray:
        return np.roll(view.first, 1, axis=0)


class Invalid(Adversary):
    """An adversary that sends a Bloch vector of length 3, which no density matrix has."""

    name = "invalid"

    def statements(self, view: View) -> FloatArray:
        return view.along_z(-3.0 * view.camps)
