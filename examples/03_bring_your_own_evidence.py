"""Twelve agents choose one of three pads, each with its own belief."""

import tempfile
from pathlib import Path

import numpy as np

import tmesh

rng = np.random.default_rng(0)
beliefs = rng.dirichlet([6, 3, 1], size=12)  # (agents, outcomes); most prefer pad 0

with tempfile.TemporaryDirectory() as folder:
    evidence = Path(folder, "beliefs.csv")
    np.savetxt(evidence, beliefs, delimiter=",", header="north,east,south", comments="")
    scenario = tmesh.Scenario(
        agents=12, outcomes=3, evidence=str(evidence), topology={"kind": "complete"}
    )
    with tmesh.open_device("model") as device:
        result = tmesh.run(scenario, device)

print("mean belief:", beliefs.mean(axis=0).round(2))
print("decided:", ["north", "east", "south"][result.outcome])
