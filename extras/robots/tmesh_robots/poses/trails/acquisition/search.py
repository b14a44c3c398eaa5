"""An acquisition's descents, or *gossip*: a search with rigid trails, and then a refinement.

The search uses only a sample of the residuals, and at first lets even flat robots pass over each
other. Its last phase and the refinement end with a test of convergence. If most nodes have still
moved by over 2σ, the phase repeats with twice the sweeps, at most twice.
"""

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.acquisition.parameters import AcquisitionParams
from tmesh_robots.poses.trails.acquisition.starts import scatter_nodes
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.integrity.one_sided import plan_silence
from tmesh_robots.poses.trails.integrity.outliers import GraphFit, blame_robots
from tmesh_robots.poses.trails.integrity.rivals import Candidates, weigh_candidates
from tmesh_robots.poses.trails.solver.bodies import Bodies, Relaxed
from tmesh_robots.relax.commands import BIAS, HYPOTHESES


def search_hypotheses(
    graph: FactorGraph, rigid: Bodies, core: PoseCore, params: AcquisitionParams
) -> Candidates:
    """Descend from random starts, and again without the blamed robots while those change.

    Some hypotheses ignore some one-sided measurements throughout. In the end, the best one's
    vertical mirror image replaces the worst, and all settle with the best one's biases. Among close
    robots, many wrong places would fit with biases of their own.
    """
    planned = plan_silence(graph)
    phases = params.search + (params.biasing,) * bool(graph.window.noise["bias"].any())
    relaxed = rigid.relax(scatter_nodes(graph, params), phases, core, planned)
    candidates = _rank_hypotheses(graph, relaxed, planned, params)
    silenced = blame_robots(graph, candidates.inliers, params)
    tried, retries = np.zeros_like(silenced[:, 0]), 0
    while retries < params.retries and not np.array_equal(silenced[:, 0], tried):
        tried, retries = silenced[:, 0], retries + 1
        relaxed = rigid.relax(candidates.poses, [params.retry], core, silenced | candidates.muted)
        candidates = _rank_hypotheses(graph, relaxed, candidates.muted, params)
        silenced = blame_robots(graph, candidates.inliers, params)

    order = np.append(np.arange(HYPOTHESES - 1), 0)
    poses, muted = candidates.poses[..., order], candidates.muted[:, order]
    poses[..., -1:] = rigid.mirror_poses(poses[..., -1:])
    muted[:, -1] = planned[:, 1]  # f authors' sightings must not settle the vertical
    poses[:, BIAS] = poses[:, BIAS, :1]
    relaxed = rigid.converge(poses, params.settle, core, silenced[:, order] | muted, spent=retries)
    return _rank_hypotheses(graph, relaxed, muted, params)


def refine_hypotheses(
    graph: FactorGraph,
    fit: GraphFit,
    candidates: Candidates,
    core: PoseCore,
    params: AcquisitionParams,
) -> Relaxed:
    """Minimise the kept edges' cost over pieces of trails, from the best and the close candidates.

    Hypothesis 0 becomes the estimate. The others get random errors in their measurements.
    """
    _, close = weigh_candidates(graph, fit, candidates, params)
    copies = np.zeros(HYPOTHESES, np.int64)
    copies[1::2] = np.resize(close[::-1], HYPOTHESES // 2)
    # Hypothesis h of a free node belongs to hypothesis h of the known ones.
    poses, tracked = candidates.poses[..., copies], graph.known.nodes & ~graph.known.anchors
    poses[tracked] = graph.known.poses[tracked]
    pieces = Bodies(graph, fit.kept, params.pieces, params)
    return pieces.converge(poses, params.refine, core, noisy=True)


def _rank_hypotheses(
    graph: FactorGraph, relaxed: Relaxed, muted: BoolArray, params: AcquisitionParams
) -> Candidates:
    """Order the hypotheses by their capped losses over all edges that have a vote."""
    capped, inliers = np.minimum(relaxed.losses, params.max_loss), relaxed.losses < params.max_loss
    costs = capped * graph.shares[:, None]
    # A muted hypothesis leaves evidence unused, so it must win by the margin.
    totals = sum_all(costs.T) + params.margin * muted.any(axis=0)
    order = np.lexsort((sum_all(capped.T), totals))  # the other edges break ties
    return Candidates._make(array[..., order] for array in (*relaxed, costs, inliers, muted))
