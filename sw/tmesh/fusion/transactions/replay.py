"""Replays a transaction round by round, for traces and pictures. No verdict depends on this."""

import dataclasses

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.transactions import stages
from tmesh.fusion.transactions.groups import draw_groups


@dataclasses.dataclass(frozen=True)
class RoundHistory:
    """The kept beliefs before the gossip, and after each round of gossip and of interference."""

    beliefs: FloatArray  #: (1 + rounds, kept witnesses)
    entropies: FloatArray  #: (1 + rounds,): of the mixture, in nat
    #: The pairs or hyperedges (m, size) of each round. Indices beyond the witnesses are copies.
    groups: list[IntArray]


def replay_rounds(core: FusionCore, kept_beliefs: FloatArray) -> RoundHistory:
    """Repeat gossip and interference on the beliefs that passed the sheaf check."""
    # A call rounds its results, so each snapshot starts at the beginning of its stage.
    start = stages.to_qubits(kept_beliefs[None])
    gossip = [stages.gossip_in_pairs(core, start, n + 1) for n in range(stages.GOSSIP_ROUNDS)]
    interference = [
        stages.interfere_in_hyperedges(core, gossip[-1], n + 1)
        for n in range(stages.INTERFERENCE_ROUNDS)
    ]
    witnesses = len(kept_beliefs)
    pairs = draw_groups(witnesses, 2, len(gossip))
    hyperedges = draw_groups(interference[0].shape[1], stages.HYPEREDGE_SIZE, len(interference))
    snapshots = [stages.to_beliefs(qubits)[0] for qubits in (start, *gossip, *interference)]
    means = np.array([beliefs.mean() for beliefs in snapshots])
    return RoundHistory(
        beliefs=np.array([beliefs[:witnesses] for beliefs in snapshots]),
        entropies=core.measure_qubit_entropies(stages.to_qubits(means)),
        groups=[*np.split(pairs, len(gossip)), *np.split(hyperedges, len(interference))],
    )
