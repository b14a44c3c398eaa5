"""The protocol on density matrices, by which agents find a common frame.

It solves robust rotation averaging. `protocol.run_protocol` runs the stages, and `thresholds` has
their settings. A mesh of over 64 agents is *wide*. Only such a mesh, or one with trusted links,
takes the steps with a star.

1. Sheaf check: `cycles` weighs each link by the short cycles that it closes.
2. Gossip:

   - `gossip`: neighbours mix their qubits by ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†), and outliers fade.
   - `gluing` (*): hyperedges gossip within themselves, and become the agents of the next level.
   - `hypotheses`: a search offers other frames, and the best hypothesis wins.
   - `refinement` (*): multigrid fits the frames to the kept links by least squares.
   - `review`: minimum cuts look for symmetries, and (*) for frames that blame fewer agents.

3. Collapse: in `collapse`, an agent gets its frame if its neighbours' predictions have low entropy.
4. Certificate: `tmesh.consensus` votes on the result.

For `tmesh.find_frames`, `review.paths` instead proves parts of the result against f faults.
A small mesh without trusted or parallel links runs in a closed loop on the core, by
`cycles.weighing` and `gossip.closed_loop`. `tmesh.find_frames` has an example. Frames are batches
(4, n) of `tmesh.fusion.sheaf.motions`, from each agent's frame into the common one.
"""
