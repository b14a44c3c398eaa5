"""Density matrices on the core: opposite states cancel, equal states are purified."""

import numpy as np

import tmesh

up, down, tilted = tmesh.density([[0, 0, 1], [0, 0, -1], [0.6, 0, 0.5]])

with tmesh.open_device("model") as device:  # "verilator" simulates the core itself: the same bits
    cancelled, visibility = device.interfere(up, down)
    print(f"up and down: purity {device.purity(cancelled):.3f}, visibility {visibility:.3f}")

    for kappa in (1, 2, 4, 8):
        state = device.purify(tilted, kappa)
        print(f"tilted, purified with κ = {kappa}: entropy {device.entropy(state):.4f} nat")

    joint = device.kron(tilted, up)
    print("eigenvalues of the pair:", device.eigvalsh(joint))
    np.testing.assert_allclose(device.partial_trace(joint, keep=0), tilted, atol=1e-4)
