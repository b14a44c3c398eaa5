"""The thresholds of the solver of frames, by step. They fix the bits of its results.

τ is the caller's tolerance. Residuals and τ are compared as squared chords, which are about rad².
`Links.limit` is τ² in that measure, and each radius is squared too. The collapse's entropy limit
follows from τ, by `tmesh.fusion.states.compute_entropy_limit`. Numerical guards stay in their code.
"""

import dataclasses
from fractions import Fraction

#: A mesh of up to this many agents can gossip as one hyperedge. A larger one is *wide*.
MAX_HYPEREDGE = 64


@dataclasses.dataclass(frozen=True)
class FrameThresholds:
    """The solver's thresholds. `tmesh measure fusion ablations` and `hyperedges` show their use."""

    # Noise

    #: The mean squared error of a true link that the caller states, in τ²: τ is four times its rms.
    stated_noise: float = 1 / 16
    #: The least scale of a robust loss, in τ². Invented links have no noise, and would make it 0.
    min_loss_scale: float = 1 / 64
    #: A residual is *gross* beyond this many τ². Noise does not cause that on a short cycle.
    gross_residual: float = 4

    # Sheaf check (`cycles`)

    #: The most triangles that check one link. Time and memory thus grow only with the links.
    max_triangles: int = 32
    #: The most squares that check a link without triangles.
    max_squares: int = 4
    #: The most steps of the search for one link's squares.
    max_square_steps: int = 128
    #: A cycle *closes* within this many τ² for each of its links.
    closure_per_link: float = 0.5
    #: Each link starts with this much of an average triangle. In an honest mesh, a link without any
    #: triangle thus has full trust.
    prior_triangles: float = 0.1
    #: The exponent of the trust in each round of message passing.
    trust_exponents: tuple[int, ...] = (1, 2, 3, 4, 4, 4, 4, 4)
    #: In the estimate of the noise, `stated_noise` counts as this many triangles.
    noise_prior_triangles: int = 30
    #: The weight of a link that only one end reports, since one liar suffices to invent it.
    one_sided_weight: float = 1 / 1024
    #: An agent's weight is this power of its cycle consistency.
    consistency_exponent: int = 3
    #: Beyond this multiple of the median degree, consistency falls in proportion to the degree.
    #: Such an agent may have invented its links.
    max_degree_ratio: float = 1.5
    #: It may also be a true hub, so it keeps at least this share of its consistency.
    min_hub_factor: float = 1 / 3
    #: Weights are capped at this quantile, since a clique of liars can top all honest agents.
    weight_cap_quantile: float = 0.75

    # Gossip and interference (`gossip`); `sweeps` has the schedules of the coupling

    #: The scale of the Geman–McClure loss in each round of the interference, in τ.
    loss_scales: tuple[int, ...] = (8, 4, 2, 1)
    #: The scale of the last gossip's Cauchy loss, in median squared residuals. That loss costs a
    #: few per cent with Gaussian noise, and gains more on the long tails of real sensors.
    cauchy_scale: float = 4
    #: In the closed loop, that scale in multiples of the noise that the sheaf check measures.
    cauchy_noise_ratio: float = 3
    #: The last gossip repeats until it leaves this share of the squared residuals.
    converged_cost_ratio: float = 0.98
    #: The closed loop repeats it if its mean squared correction exceeds this share of the noise.
    max_settled_noise_ratio: float = 0.25
    #: It runs at most this often.
    max_gossip_passes: int = 4
    #: Between two purifications, an agent's steps meet residuals of this sum, in rad². That about
    #: halves its vectors.
    max_contradiction: float = 4
    #: Before the pruning, a link without a triangle counts as this residual, since it may be false.
    unchecked_contradiction: float = 0.5
    #: For each sweep of the smoother, the sum of tan² η over an agent's links.
    smoother_couplings: tuple[float, ...] = (2.5, 1.2)

    # Gluing (`gluing`)

    #: A link is *strong* from this share of the geometric mean of the greatest weights at its ends.
    strength_threshold: float = 0.5
    #: Coarsening ends if the heaviest members of the coarse links hold this share of all trust.
    max_unmerged_trust: float = 0.55
    #: The members of a coarse link agree within this many τ², since each has several links' noise.
    cluster_radius: float = 4
    #: Mode finding tries this many clusters.
    max_clusters: int = 32
    #: The cut-off of Tukey's biweight in each level's short gossip, in τ².
    tukey_cutoff: float = 16

    # Local search and model selection (`hypotheses`)

    #: The search between blocks ends after this many restarts in a row that close no cycle.
    max_idle_restarts: int = 3
    #: It also ends after this many restarts in all.
    max_restarts: int = 32
    #: All restarts together search half as many links as the mesh has, and this many more.
    extra_search_links: int = 1 << 17
    #: Outvoted hyperedges move in at most this many rounds.
    max_move_rounds: int = 8
    #: A hyperedge is in doubt if another rotation has this share of the votes that hold it.
    doubt_vote_ratio: float = 0.5
    #: Links agree only within this multiple of the measured noise, so that few agree by chance.
    max_inlier_noise_ratio: float = 128
    #: Whole hypotheses compete up to this many agents. Beyond, each errs somewhere.
    max_selection_agents: int = 512
    #: They also compete only up to this many links.
    max_selection_links: int = 8192
    #: After the closed loop, a pruned link starts the search at an agent that keeps fewer links.
    min_holding_links: int = 2
    #: The χ² test allows this multiple of the noise, which invented links let triangles understate.
    max_chi_square_ratio: float = 1.3
    #: A hypothesis raises doubt if it blames up to this many times the agents that the winner
    #: blames.
    max_blame_ratio: float = 1.5
    #: In a wide mesh, a hypothesis may prune this many times the votes that the gossip prunes.
    max_pruned_vote_ratio: float = 4

    # Least-squares refinement (`refinement`)

    #: The damping of the Jacobi smoother.
    jacobi_damping: float = 0.7
    #: Frames have *settled* if an iteration corrects them by less than this share of the residuals,
    #: both as root mean squares. A wide twist hardly shows in the residuals themselves.
    settled_step_ratio: float = 1 / 16
    #: In that test, residuals count as at least this sine of half an angle, about 0.1°.
    min_residual: float = 1 / 1024
    #: The most iterations of conjugate gradients.
    max_iterations: int = 32
    #: A coarse level gets a K-cycle beyond this many links. Among that many hyperedges, a few
    #: always overshoot, and would cost the whole mesh further iterations.
    min_k_cycle_links: int = 8192
    #: The caller's weights count up to this factor from their median. Rounding drowns lighter ones.
    max_weight_ratio: float = 1e6
    #: The most rounds of refinement and pruning.
    max_pruning_passes: int = 6
    #: A link loses weight beyond this many median squared residuals, which Gaussian noise seldom
    #: has.
    tail_scale: float = 6
    #: It must close this many triangles for that, or a sparse mesh would crack along such links.
    min_tail_triangles: int = 4
    #: A pruned link is readmitted within this many standard deviations of its cycle's noise.
    gate_deviations: float = 4
    #: Its other paths must have this multiple of its own variance. Stiffer ones have refuted it.
    min_path_variance: float = 0.4
    #: A readmitted gross residual makes the frames a guess if the noise exceeds this many τ².
    max_absorbing_noise: float = 1 / 4
    #: In the gate's estimate of the noise, `stated_noise` counts as this many cycles.
    noise_prior_cycles: int = 4
    #: A pruned link closes a *long* cycle if its other paths have this multiple of its variance.
    min_long_variance: float = 3
    #: Trusted links are refused if a cycle fails by this many τ² for each link. That is 3τ around a
    #: triangle, and seven deviations around any cycle.
    max_trusted_cycle_error: float = 3
    #: With trusted links, the most rounds of refinement and gating.
    max_gating_passes: int = 24
    #: Each round admits the links up to this multiple of the best one's score.
    gating_batch_ratio: float = 2
    #: It admits no squared chord beyond this, about 75°. Confused places often differ by 90°.
    max_gated_residual: float = 1.5
    #: An agent is *noisy* beyond this multiple of the median agent's mean squared residual.
    max_noise_ratio: float = 1.3
    #: A noisy agent's links lose weight by this power of the excess.
    noisy_weight_exponent: int = 8
    #: They keep at least this weight.
    min_noisy_weight: float = 1 / 256
    #: The passes of that reweighting.
    reweighting_passes: int = 2
    #: It needs this median degree.
    min_reweighting_degree: int = 6
    #: It also needs this share of the agents to be noisy beyond chance.
    min_noisy_share: float = 0.02
    #: Chance explains a relative excess up to this, divided by the root of the agent's degree.
    max_chance_excess: float = 3.5
    #: The bootstrap test resamples the residuals this often.
    bootstrap_draws: int = 8
    #: Noisy agents must exceed this multiple of their resampled number, by two deviations.
    min_bootstrap_ratio: float = 1.25

    # Review (`review`)

    #: The review needs this many links on short cycles for each agent. Odometry has fewer.
    min_confirmed_links: float = 1.5
    #: The residuals of a crack agree within this many τ².
    crack_radius: float = 2.25
    #: At each of its ends, a pruned link is compared with this many others.
    max_crack_comparisons: int = 16
    #: The most residuals that are reviewed.
    max_cracks: int = 8
    #: In separating the banks of a half turn, a link of the crack outweighs this many fitting ones.
    bank_repulsion: float = 4
    #: The rounds of that power iteration.
    bank_iterations: int = 100
    #: An explanation wins if it is cheaper by this factor.
    win_margin: float = 1.1
    #: An explanation splits the mesh unless it is dearer by this factor.
    dispute_margin: float = 1.5
    #: Either must turn a group of this many agents.
    min_group: int = 8
    #: The most explanations that win in one review.
    max_turns: int = 4
    #: Blaming a hub costs one agent more for each such multiple of the median degree.
    hub_degree_ratio: float = 3
    #: The integer cost of an agent with full weight. Costs round down, so agents that hardly close
    #: a cycle are free to blame. Their number alone would otherwise outweigh any cut.
    cost_resolution: int = 32
    #: All minimum cuts of a review together scan this many arcs for each link.
    cut_steps_per_link: int = 512
    #: They may scan this many more, which lets small meshes finish.
    extra_cut_steps: int = 1 << 23
    #: From this many gross outliers on, two false links may well close a long cycle by chance.
    min_chance_outliers: int = 8
    #: Beyond this share of agreeing pairs of outliers, any number of false links may close one.
    max_outlier_agreement: float = 0.025
    #: A group needs over this many loose links for each pruned one that opposes them, but the
    #: first.
    loose_links_per_outlier: int = 6
    #: A symmetry splits the mesh unless it cuts this many links for each one that it mends.
    symmetry_margin: Fraction = Fraction(5, 3)
    #: A symmetry must explain this share of its crack. Scattered lies would remain in any case.
    min_symmetric_share: float = 0.75
    #: Against a large group, the pruned links of a blamed agent together count as this many.
    max_blamed_votes: int = 2
    #: Each search for a disjoint path may scan this many links. These limits never break the
    #: promise.
    local_path_steps: int = 2048
    #: Longer searches share this many steps for each link, times (f + 1)².
    path_steps_per_link: int = 2
    #: They share this many more, which lets small meshes finish.
    extra_path_steps: int = 1 << 21

    # Collapse

    #: A mesh is *fragmented* beyond this product of its shares of pruned links and withheld frames.
    max_fragmentation: float = 0.1


THRESHOLDS = FrameThresholds()
