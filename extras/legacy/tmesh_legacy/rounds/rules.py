"""The rules of a swarm that runs the protocol *rounds*."""

from functools import cached_property, lru_cache, partial
from typing import Annotated, Literal

import numpy as np
from pydantic import BeforeValidator, Field

from tmesh.support import checks
from tmesh.support.settings import Settings
from tmesh_legacy.resident import fractions

#: 4.0 and True equal integers, so a Literal alone lets them in.
Kappa = Annotated[Literal[1, 2, 4, 8], BeforeValidator(partial(checks.integer, "it"))]

#: Averaging lasts longer in each epoch up to this one. f + 1 Byzantine agents can lead a decision
#: between few agents to any epoch, and each round costs memory.
LONGEST_EPOCH = 16


class SwarmRules(Settings):
    """Rules that all agents of a swarm share in the protocol *rounds*.

    Two agents with the same rules compute the same opinion from the same statements.
    """

    k: Annotated[int, Field(ge=1, le=255)] = 8
    """Mean number of neighbours with which an agent averages its opinion. They are drawn at random,
    and each agent gets about k/2 to 2k, if the mesh has enough."""
    amplify: Literal["purify", "interfere"] = "purify"
    """Method that pushes an averaged opinion towards ±1. `purify` raises the mean density matrix to
    the power `kappa`, and normalises it. `interfere` combines the agent's opinion a with the mean
    b: 2 (a + b) / (3 + a·b)."""
    kappa: Kappa = 4
    """Power κ of `purify`: 1, 2, 4 or 8."""
    epsilon: Annotated[float, Field(gt=0, lt=0.7, allow_inf_nan=False)] = 0.1
    """Entropy in nats below which an opinion is certain."""
    beta: Annotated[int, Field(ge=1, le=1 << 31)] = 3
    """Number of amplified updates in a row that must leave an opinion certain. The opinion then
    settles, and no longer changes."""
    f: Annotated[int, Field(ge=8, le=16)] = 16
    """Fraction bits of an opinion. The device sets them, not a scenario file."""
    cap: Annotated[float, Field(gt=0, lt=1, allow_inf_nan=False)] = 0.5
    """Largest magnitude of an agent's initial opinion, between 0 and 1. With two outcomes, 0.5
    clips a probability of 0.99 to 0.75. Liars can always claim the maximum, so set it below the
    magnitude of a typical honest opinion."""
    averaging: Annotated[int, Field(ge=1, le=1 << 16)] = 120
    """Number of rounds after which an agent amplifies its opinion even if the frontier test has not
    passed. Epoch e multiplies this number by e, or by 16 at most. After twice as many rounds, the
    agent enters the next epoch."""
    level: Literal["closure", "sampled", "off"] = "closure"
    """Statements that an agent recomputes before it uses them: all (`closure`), none (`off`), or
    those of drawn neighbours (`sampled`)."""
    spot: Annotated[int, Field(ge=0, le=255)] = 4
    """Number of spot checks for each new statement, at level `sampled`. A spot check follows random
    citations back to earlier statements, and recomputes each of them."""
    horizon: Annotated[int, Field(ge=2, le=10)] = 5
    """Number of earlier rounds that each statement summarises for the frontier test, at level
    `sampled`. Links are redrawn, in up to 16 attempts, until any two agents are fewer than
    `horizon` hops apart."""
    beat: Annotated[float, Field(gt=0, le=1e6, allow_inf_nan=False)] = 0.1
    """Seconds between an agent's checks for missing statements. In a scenario file, the default is
    four mean delays of the channel."""
    grace: Annotated[int, Field(ge=0, le=1 << 16)] = 3
    """Number of beats by which a neighbour's statement may be late in each round. Any further delay
    counts against `patience`."""
    patience: Annotated[int, Field(ge=1, le=1 << 16)] = 18
    """Total number of beats, beyond `grace`, that an agent waits for one neighbour in an epoch. The
    agent then continues without that neighbour."""
    epoch_beats: Annotated[int, Field(ge=1, le=1 << 24)] = 600
    """Timeout of the first epoch, in beats. The timeout of epoch e is e times as long."""

    early: bool = False
    """Shortcut for a swarm whose members all hear each other. Each agent at once attests the
    outcome that the mean of all initial opinions favours. Further rounds run only if no certificate
    follows within a beat."""

    @cached_property
    def one(self) -> int:
        """The fixed-point value of 1, 2ᶠ, which is the opinion of full certainty."""
        return 1 << self.f

    @cached_property
    def most(self) -> int:
        """The largest magnitude of an agent's initial opinion: the setting `cap` in fixed point."""
        return int(self.cap * self.one)

    def limit(self, epoch: int) -> int:
        """Return the round of `epoch` from which an agent amplifies its opinion unconditionally.

        Before that round, the agent amplifies only if the frontier test passes.
        """
        return self.averaging * min(epoch, LONGEST_EPOCH)

    def last(self, epoch: int) -> int:
        """Return the number of the last round in an epoch."""
        return 2 * self.limit(epoch)

    @cached_property
    def certain(self) -> int:
        """The magnitude from which an opinion counts as certain, in fixed point.

        An opinion at least this far from 0 has an entropy below the setting `epsilon`.
        """
        return _find_certainty_threshold(self.f, self.epsilon)


#: The rules of *rounds* on nodes. All members reach each other. So averaging is short, and an
#: agent that passes the frontier test has heard everybody's side, which no later update changes.
RULES = SwarmRules(k=64, averaging=40, kappa=8, beta=1, early=True)


@lru_cache(maxsize=64)
def _find_certainty_threshold(f: int, epsilon: float) -> int:
    z = np.arange((1 << f) + 1)
    r = np.stack([0 * z, 0 * z, z], axis=1)
    uncertain = fractions.outcome_entropy(r, f) >= int(np.ceil(epsilon * 2**f))
    return int(np.max(np.nonzero(uncertain)[0], initial=-1)) + 1
