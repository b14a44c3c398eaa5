"""Heat spreads along a chain of qubits. The core keeps the states, and takes all steps itself."""

import sys

import numpy as np
from matplotlib.figure import Figure

import tmesh

QUBITS, ANGLE = 100, 0.5
SWAP = np.eye(4)[[0, 2, 1, 3]]

u = np.cos(ANGLE) * np.eye(4) - 1j * np.sin(ANGLE) * SWAP  # a partial swap
# Even pairs come before odd ones, so that no step waits for the one before.
pairs = [(n, n + 1) for first in (0, 1) for n in range(first, QUBITS - 1, 2)]
states = np.tile(np.diag([1.0, 0.0]), (QUBITS, 1, 1))
states[45:55] = np.diag([0.0, 1.0])  # ten excited qubits in the middle

figure = Figure(layout="constrained")
axes = figure.subplots(subplot_kw={"xlabel": "qubit", "ylabel": "probability of |1⟩"})
device = sys.argv[1] if len(sys.argv) > 1 else "model"  # or verilator, or udp:192.168.1.50
with tmesh.open_core(device) as core:
    for repeats in (0, 30, 300):
        evolved = core.evolve_pairs(u, states, pairs, repeats)
        excited, entropy = evolved[:, 1, 1].real, core.entropy(evolved).sum()
        print(f"{repeats:3} repeats: peak {excited.max():.3f}, entropy {entropy:.1f} nat")
        axes.plot(excited, label=f"{repeats} repeats")
axes.legend()
figure.savefig("chain.svg")
