"""The tensor core computes with density matrices: it merges, purifies and diagonalises them."""

import tmesh

up, down, tilted = tmesh.density([[0, 0, 1], [0, 0, -1], [0.6, 0, 0.5]])  # from Bloch vectors

with tmesh.open_device("model", "ulx3s-25f-tensor") as device:  # or "verilator": the same bits
    cancelled, visibility = device.interfere(up, down)
    print(f"up and down: purity {device.purity(cancelled):.3f}, visibility {visibility:.3f}")

    for kappa in (1, 2, 4):
        state = device.purify(tilted, kappa)
        print(f"tilted, purified with κ = {kappa}: entropy {device.entropy(state):.4f} nat")

    pair = device.kron(tilted, up)
    print("eigenvalues of tilted ⊗ up:", device.eigvalsh(pair).round(4))
    print(
        "Bloch vector of its first qubit:", tmesh.bloch(device.partial_trace(pair, keep=0)).round(4)
    )
