"""The four stages that decide a transaction: sheaf check, gossip, interference and collapse.

A witness with the belief p has the qubit ρ = diag(p, 1 − p). The core does all tensor work, and the
host only counts, lists and averages. All beliefs are multiples of 2⁻¹⁷, so their sums are exact.
docs/transactions.md derives the promises.
"""

from typing import Literal, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray
from tmesh.core.tensor.golden.reference import SWAP
from tmesh.core.tensor.joint.gates import plan_interference
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.transactions.groups import draw_groups, list_all_pairs

Verdict = Literal["commit", "abort", "undecided"]

CONFLICT_WEIGHT = 3 / 4 - 2 / 2**16  # two LSB cover the rounding of a swap test
GOSSIP_ROUNDS = 16
HYPEREDGE_SIZE = 4
INTERFERENCE_ROUNDS = 8
ENTROPY_LIMIT = 0.02  # ε, in nat

_HALF_SWAP = ((1 + 1j) * np.eye(4) + (1 - 1j) * SWAP) / 2  # √SWAP, which needs no rounding
_PROJECTOR = plan_interference(HYPEREDGE_SIZE)


class Judgement(NamedTuple):
    """A verdict, the witnesses that the sheaf check kept, and the final entropy in nat."""

    verdict: Verdict
    kept: BoolArray
    entropy: float


def run_stages(core: CountingCore, beliefs: FloatArray, faults: int) -> Judgement:
    """Decide on the `beliefs` (w,) of w witnesses, of which up to f = `faults` < w/2 lie."""
    qubits = to_qubits(beliefs)
    kept = check_sheaf(core, qubits, faults)
    equalised = gossip_in_pairs(core, qubits[kept])
    sharpened = interfere_in_hyperedges(core, equalised)
    mean, entropy = measure_mixture(core, sharpened)
    return Judgement(collapse_mixture(mean, entropy, beliefs), kept, entropy)


def check_sheaf(core: CountingCore, qubits: ComplexArray, faults: int) -> BoolArray:
    """Keep each witness, unless it conflicts with a majority and with at least w − f others.

    A swap test has the weight (1 + Tr ρᵢρⱼ)/2 = ¾ + (pᵢ − ½)(pⱼ − ½). Two witnesses conflict if it
    is below ¾, so if they lean opposite ways. The majority that prunes a witness is thus kept.
    """
    witnesses = len(qubits)
    conflicts = np.zeros(witnesses, np.int64)
    for pairs in list_all_pairs(witnesses):
        weights = core.run_swap_tests(*qubits.take(pairs.T, axis=0))
        conflicts += np.bincount(pairs[weights < CONFLICT_WEIGHT].ravel(), minlength=witnesses)
    return conflicts < max(witnesses - faults, witnesses // 2 + 1)


def gossip_in_pairs(
    core: CountingCore, qubits: ComplexArray, rounds: int = GOSSIP_ROUNDS
) -> ComplexArray:
    """Draw all qubits to their mean, by ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†) = (ρᵢ + ρⱼ)/2 with U = √SWAP."""
    return core.evolve_pairs(_HALF_SWAP, qubits, draw_groups(len(qubits), 2, rounds))


def interfere_in_hyperedges(
    core: CountingCore, qubits: ComplexArray, rounds: int = INTERFERENCE_ROUNDS
) -> ComplexArray:
    """Damp the weaker outcome, by ρᵢ′ ∝ Trⱼₖₗ(P (ρᵢ ⊗ ρⱼ ⊗ ρₖ ⊗ ρₗ) P).

    P projects onto the symmetric subspace. Near a tie, each round doubles p − ½. A smaller
    hyperedge would gain less, so copies of the first qubits fill the last one.
    """
    count = len(qubits) + -len(qubits) % HYPEREDGE_SIZE
    filled = np.resize(qubits, (count, 2, 2))
    return core.evolve_hyperedges(_PROJECTOR, filled, draw_groups(count, HYPEREDGE_SIZE, rounds))


def measure_mixture(core: CountingCore, qubits: ComplexArray) -> tuple[float, float]:
    """Return the belief of the qubits' mean ρ, and its entropy −Tr ρ ln ρ."""
    mean = to_beliefs(qubits).mean(keepdims=True)
    return mean.item(), core.measure_qubit_entropies(to_qubits(mean)).item()


def collapse_mixture(mean: float, entropy: float, beliefs: FloatArray) -> Verdict:
    """Take the mixture's outcome if its entropy is below ε, and most witnesses lean that way."""
    supporters = np.count_nonzero(beliefs > 0.5 if mean > 0.5 else beliefs < 0.5)
    if entropy < ENTROPY_LIMIT and 2 * supporters > len(beliefs):
        return "commit" if mean > 0.5 else "abort"
    return "undecided"


def to_qubits(beliefs: FloatArray) -> ComplexArray:
    """Return diag(p, 1 − p) for each belief p."""
    qubits = np.zeros((len(beliefs), 2, 2), np.complex128)
    qubits[:, 0, 0] = beliefs
    qubits[:, 1, 1] = 1 - beliefs
    return qubits


def to_beliefs(qubits: ComplexArray) -> FloatArray:
    """Return each qubit's probability of a commit."""
    return qubits[:, 0, 0].real
