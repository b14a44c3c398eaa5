"""The tensor core computes with density matrices: it merges, purifies and diagonalises them."""

import numpy as np

import tmesh

SWAP = np.eye(4)[[0, 2, 1, 3]]

up, down, tilted = tmesh.density([[0, 0, 1], [0, 0, -1], [0.6, 0, 0.5]])  # from Bloch vectors

with tmesh.open_core("model") as core:  # "verilator" runs the gateware, and gives the same bits
    # A swap test projects two qubits onto their symmetric subspace. Opposite states cancel.
    merged, _, success = core.evolve((np.eye(4) + SWAP) / 2, up, down, weight=True)
    print(f"up and down: purity {core.purity(merged):.3f}, probability of success {success:.3f}")

    for kappa in (1, 2, 4):
        state = core.purify(tilted, kappa)
        print(f"tilted, purified with κ = {kappa}: entropy {core.entropy(state):.4f} nat")

    pair = core.kron(tilted, up)
    print("eigenvalues of tilted ⊗ up:", core.eigvalsh(pair).round(4))
    first = core.partial_trace(pair, keep=0)
    print("Bloch vector of its first qubit:", tmesh.bloch(first).round(4))
