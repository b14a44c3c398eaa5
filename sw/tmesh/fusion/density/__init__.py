"""The protocol on density matrices, by which agents find a common frame.

`protocol.align_frames` runs its four stages, and each stage has a module:

1. `qubits`: each agent holds the three axes of a common frame as qubits ρ.
2. `gossip`: neighbours mix their qubits by the step ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†).
3. `sheaf_check`: true rotations cancel around every cycle, so links that break this are pruned.
4. `collapse`: an agent gets its frame if its neighbours' predictions of it have a low entropy.

`tmesh.consensus` then certifies the result. This is the default for frames, in arithmetic 1 and 2.
Arithmetic 3 takes the same stages in the Pauli basis, in `tmesh.fusion.synchronisation`.
"""
