"""A thousand states on the core: each averages eight others, and the spread falls."""

import numpy as np

import tmesh

rng = np.random.default_rng(0)
states = np.zeros((1000, 3))
states[:, 2] = rng.uniform(-1, 1, 1000)

with tmesh.open_device("model", "sim-gossip") as device:  # "verilator" also counts clock cycles
    device.load(states)
    agents = np.arange(1000)
    for step in range(4):
        entropy, _ = device.update(agents, rng.integers(0, 1000, (1000, 8)))
        spread = device.read()[:, 2].std()
        print(f"step {step}: spread {spread:.4f}, mean entropy {entropy.mean():.3f} nat")
