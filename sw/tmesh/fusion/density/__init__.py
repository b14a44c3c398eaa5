"""The protocol on density matrices, by which agents find a common frame from random states.

It solves robust rotation averaging. `protocol.run_protocol` runs the stages, and `thresholds` has
their settings. A mesh of over 64 agents is *wide*, and needs the stages with a star.

1. `cycles`: the sheaf check weighs each link by the short cycles that it closes.
2. `gossip`: neighbours mix their qubits by the step ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†), and outliers fade.
3. `gluing` (*): hyperedges gossip within themselves, and become the agents of the next level.
4. `hypotheses`: a search offers other frames, and the best hypothesis wins.
5. `refinement` (*): multigrid fits the frames to the kept links by least squares.
6. `review` (*): minimum cuts look for frames that blame fewer agents.
7. `collapse`: an agent gets its frame if its neighbours' predictions of it have a low entropy.

`tmesh.consensus` then certifies the result, or `review.paths` proves parts of it against f faults.
This is arithmetic 4; `tmesh.find_frames` has an example. Frames are batches (4, n) of
`tmesh.fusion.sheaf.motions`, from each agent's frame into the common one.
"""
