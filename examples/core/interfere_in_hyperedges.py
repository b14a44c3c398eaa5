"""Five random qubits gossip. Mixing makes them agree, but only interference makes them decide."""

import sys

import numpy as np
from matplotlib.figure import Figure

import tmesh

QUBITS = 5
STEPS = 50
EPSILON = 0.02  # in nat; the swarm has decided once its entropy is below this
SWAP = np.eye(4)[[0, 2, 1, 3]]

rng = np.random.default_rng(1)
directions = rng.normal(size=(QUBITS, 3))
start = tmesh.density(directions / np.linalg.norm(directions, axis=1, keepdims=True))
# In each step, the first k qubits of a random order form one hyperedge.
orders = np.array([rng.permutation(QUBITS) for _ in range(STEPS)])

half_swap = (np.eye(4) - 1j * SWAP) / np.sqrt(2)
rules = {"mixing alone": (2, [(half_swap, (0, 1))])}
for k in range(2, QUBITS + 1):
    rules[f"interference of {k}"] = k, tmesh.plan_interference(k)

figure = Figure(figsize=(9, 3.6), layout="constrained")
left, right = figure.subplots(1, 2, sharex=True)
entropies = {}
device = sys.argv[1] if len(sys.argv) > 1 else "verilator"  # or model
with tmesh.open_core(device) as core:
    for rule, (k, gates) in rules.items():
        history = [start]
        for order in orders:
            history.append(core.evolve_hyperedges(gates, history[-1], [order[:k]]))
            if core.entropy(history[-1].mean(axis=0)) < EPSILON:
                print(f"{rule}: decided after {len(history) - 1} steps")
                break
        else:
            print(f"{rule}: undecided after {STEPS} steps")

        # The coherence is 1 if all Bloch vectors point the same way.
        vectors = tmesh.bloch(history)
        lengths = np.linalg.norm(vectors, axis=2)
        left.plot(np.linalg.norm(vectors.sum(axis=1), axis=1) / lengths.sum(axis=1), label=rule)
        entropies[rule] = core.entropy(np.mean(history, axis=1))
        right.plot(entropies[rule])
    if core.cycles is not None:  # `model` has no clock
        print(f"clock cycles of the core: {core.cycles:,}")

left.set(title="All rules make the qubits agree", xlabel="step", ylabel="coherence")
right.set(title="Only interference decides", xlabel="step", ylabel="entropy of the mixture, nat")
right.axhline(EPSILON, color="grey", linestyle=":", label=f"ε = {EPSILON}")
left.legend()
right.legend(loc="center right")
figure.savefig("hyperedges.svg")
