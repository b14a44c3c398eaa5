"""Builds a Byzantine agent without accomplices, for a real node whose settings set `byzantine`."""

import logging
import random
from collections import defaultdict
from collections.abc import Callable, Sequence

from tmesh.consensus.finality import Decision
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SectionAgent
from tmesh.consensus.wire import Signer
from tmesh.legacy.rounds import adversaries
from tmesh.legacy.rounds.agent import Agent
from tmesh.simulation.adversaries.colluders import COLLUDERS, Collusion, find_colluder

log = logging.getLogger("tmesh.node")


def build_rounds_adversary(
    kind: str, genesis: Genesis, signer: Signer, evidence: Callable[[Decision], Sequence[float]]
) -> Agent:
    """Build a Byzantine agent of *rounds* that tries to force outcome 1 in every decision.

    Raises `InvalidInput` for an unknown kind.
    """
    wanted = defaultdict[bytes, int](lambda: 1)
    plot = adversaries.Plot(1 << signer.author, wanted, random.Random())
    return adversaries.kind(kind)(genesis, signer, plot, evidence)


def build_sections_adversary(
    kind: str, genesis: Genesis, signer: Signer, frame_bytes: int | None
) -> SectionAgent:
    """Build a Byzantine agent of *sections* that runs the attack named `kind`.

    With `frame_bytes`, it broadcasts radio frames of at most that size. If `kind` exists only in
    the protocol *rounds*, the agent runs the attack `stubborn` instead. Raises `InvalidInput` for
    an unknown name.
    """
    if kind not in COLLUDERS and kind in adversaries.names():
        log.warning("byzantine: %s breaks a rule of rounds; this node is stubborn instead", kind)
        kind = "stubborn"
    collusion = Collusion({signer.author: signer}, random.Random(), frame_bytes=frame_bytes)
    return find_colluder(kind)(genesis, signer.author, collusion)
