"""The rules of a swarm that runs the protocol *rounds*."""

from functools import cached_property, lru_cache, partial
from typing import Annotated, Literal

import numpy as np
from pydantic import BeforeValidator, Field

from tmesh import checks
from tmesh.golden import fractions
from tmesh.settings import Settings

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
    """Mean number of neighbours that an agent draws; one agent has from k/2 to 2k."""
    amplify: Literal["purify", "interfere"] = "purify"
    """Amplification of agreement. `purify` takes the power κ of the mean opinion. `interfere`
    combines the agent's opinion a with the mean b: 2 (a + b) / (3 + a·b)."""
    kappa: Kappa = 4
    """Power κ of `purify`: 1, 2, 4 or 8."""
    epsilon: Annotated[float, Field(gt=0, lt=0.7, allow_inf_nan=False)] = 0.1
    """Entropy in nats below which an opinion is certain."""
    beta: Annotated[int, Field(ge=1, le=1 << 31)] = 3
    """Amplified updates in a row that must leave an opinion certain before it settles."""
    f: Annotated[int, Field(ge=8, le=16)] = 16
    """Fraction bits of an opinion. The device sets them, not a scenario file."""
    cap: Annotated[float, Field(gt=0, lt=1, allow_inf_nan=False)] = 0.5
    """Largest belief in an opening statement. False evidence uses all of it, so the best cap is
    below the usual evidence."""
    averaging: Annotated[int, Field(ge=1, le=1 << 16)] = 120
    """Rounds in the first epoch after which an agent amplifies without the frontier test; epoch e
    has e times as many, at most 16 times. After twice as many rounds, an agent enters the next
    epoch."""
    level: Literal["closure", "sampled", "off"] = "closure"
    """Statements that an agent recomputes before it uses them: all (`closure`), none (`off`), or
    those of drawn neighbours (`sampled`)."""
    spot: Annotated[int, Field(ge=0, le=255)] = 4
    """Random walks back from each statement at level `sampled`. Every step is recomputed."""
    horizon: Annotated[int, Field(ge=2, le=10)] = 5
    """Citations back that a statement sums up at level `sampled`. The draw keeps any two agents
    closer than this."""
    beat: Annotated[float, Field(gt=0, le=1e6, allow_inf_nan=False)] = 0.1
    """Seconds between an agent's checks for missing statements. In a scenario file, the default is
    four mean delays of the channel."""
    grace: Annotated[int, Field(ge=0, le=1 << 16)] = 3
    """Beats in each round that an agent waits for all its neighbours."""
    patience: Annotated[int, Field(ge=1, le=1 << 16)] = 18
    """Beats in each epoch that an agent waits for one neighbour beyond `grace`."""
    epoch_beats: Annotated[int, Field(ge=1, le=1 << 24)] = 600
    """Beats of the first epoch; epoch e is e times as long."""

    early: bool = False
    """In a swarm whose members all hear each other: attest the outcome of all openings at once, and
    run the rounds only if no certificate follows within a beat."""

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


@lru_cache(maxsize=64)
def _find_certainty_threshold(f: int, epsilon: float) -> int:
    z = np.arange((1 << f) + 1)
    r = np.stack([0 * z, 0 * z, z], axis=1)
    uncertain = fractions.outcome_entropy(r, f) >= int(np.ceil(epsilon * 2**f))
    return int(np.max(np.nonzero(uncertain)[0], initial=-1)) + 1
