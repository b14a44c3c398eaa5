"""The protocol on density matrices, by which agents find a common frame from random states.

`protocol.run_protocol` runs its six stages, and each stage has a module:

1. `qubits`: each agent holds three axes as qubits ρ, at first in a random frame.
2. `triangles`: the sheaf check trusts a link by the share of its triangles that close.
3. `gossip`: neighbours mix their qubits by the step ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†).
4. `interference`: links whose ends still disagree fade, and are pruned.
5. `rivals`: in doubt, the frames of a search compete with those of the gossip.
6. `collapse`: an agent gets its frame if its neighbours' predictions of it have a low entropy.

A mesh of over 64 agents gossips on `hyperedges`, in this order:

- `squares` and `standing` extend the sheaf check.
- `gluing` climbs the levels by `short_gossip` and `polls`, and descends again.
- `mending` holds local contests.
- `pruning` runs the `polish`.
- `holding` adds to the doubts of the collapse.

`tmesh.consensus` then certifies the result. This is arithmetic 4. Frames are batches (4, n) of
`tmesh.fusion.sheaf.motions`, from each agent's frame into the common one.
"""
