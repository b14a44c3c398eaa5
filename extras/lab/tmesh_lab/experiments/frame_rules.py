"""The rules of the solver of frames, and how an ablation switches each of them off."""

import contextlib
import math
from collections.abc import Iterator
from typing import Any
from unittest import mock

import numpy as np

from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.gossip import closed_loop
from tmesh.fusion.density.hypotheses.selection import ModelSelection
from tmesh.fusion.density.thresholds import THRESHOLDS

_SCORER = "hypotheses.selection.HypothesisScorer"

#: For each rule, a threshold or a function of `tmesh.fusion.density`, and the stand-in that
#: switches the rule off.
RULES: dict[str, tuple[str, Any]] = {
    "trust by triangles": ("trust_exponents", ()),
    "powers of the trust": ("trust_exponents", 8 * (1,)),
    "rescaling": ("gossip.sweeps.rescale_qubits", lambda qubits, _: qubits),
    "a strong link for each agent": ("gossip.sweeps.balance_weights", lambda _, given, __: given),
    "interference": ("loss_scales", ()),
    "repeating the last gossip": ("max_gossip_passes", 1),
    "soft weights": ("cauchy_scale", math.inf),
    "rivals": (
        f"{_SCORER}.select_hypothesis",
        lambda _, own, *__, **___: ModelSelection(own, [], True),
    ),
    "strain": ("max_chi_square_ratio", math.inf),
    "counting agents first": (f"{_SCORER}.rank_links", lambda _, kept: (0, np.sum(~kept))),
    "doubt by equal rivals": (
        f"{_SCORER}.find_doubts",
        lambda scorer, _: (np.zeros(scorer.links.agents, bool), False),
    ),
    "doubt by disputed bridges": (
        "protocol.mark_firm",
        lambda links, kept, doubtful: links.mark_largest_part(kept) & ~doubtful,
    ),
}

#: The same for the rules of meshes with over 64 agents.
WIDE_RULES: dict[str, tuple[str, Any]] = {
    "squares": ("max_squares", 0),
    "standing": ("consistency_exponent", 0),
    "less standing for many links": ("max_degree_ratio", math.inf),
    "ending at a narrow level": ("max_unmerged_trust", 2),
    "gossip in the gluing": ("gluing.levels.smooth_frames", lambda _, __, frames, ___: frames),
    "any short gossip": ("smoother_couplings", (0, 0)),
    "rejoining blocks": ("max_restarts", 0),
    "moving outvoted hyperedges": ("max_move_rounds", 0),
    "agreeing within the noise": ("max_inlier_noise_ratio", math.inf),
    "polish": (
        "refinement.multigrid.Hierarchy.refine_frames",
        lambda _, __, frames, ___: (frames, True),
    ),
    "second visits": ("min_k_cycle_links", math.inf),
    "soft weights in the polish": ("tail_scale", 1e99),
    "discounting noisy agents": ("reweighting_passes", 0),
    "readmitting": ("gate_deviations", 1e-9),
    "rivals for the whole mesh": ("max_selection_agents", 0),
    "barring rivals by votes": ("max_pruned_vote_ratio", 1e99),
    "doubt by local rivals": ("doubt_vote_ratio", 1e99),
    "doubt of loose links": ("min_chance_outliers", math.inf),
    "doubt of alike links": ("max_outlier_agreement", 1),
    "doubt of suspects": ("protocol.drop_weak_links", lambda _, usable, __: usable),
    "least blame": ("min_confirmed_links", math.inf),
    "doubt of symmetries": ("min_symmetric_share", 1),
}

#: The same for the closed loop, which solves meshes of up to 64 agents.
LOOP_RULES: dict[str, tuple[str, Any]] = {
    "the loop's interference": ("gossip.closed_loop.loop.interfere", lambda *_: []),
    "repeating the refinement": ("max_settled_noise_ratio", math.inf),
    "purifying more often against contradictions": ("max_contradiction", 1e9),
    "the search": ("protocol._raises_doubt", lambda *_: False),
    "searching for shared residuals": ("protocol.has_shared_residual", lambda *_: False),
    "searching for loose agents": ("min_holding_links", 0),
    "the fit of weak joints": ("protocol.has_weak_joint", lambda *_: False),
}


@contextlib.contextmanager
def switch_off(rule: str | None) -> Iterator[None]:
    """Let the solver lack one of its rules, or none."""
    with contextlib.ExitStack() as stack:
        if rule is not None:
            name, stand_in = (RULES | WIDE_RULES | LOOP_RULES)[rule]
            if name in vars(THRESHOLDS):
                stack.enter_context(mock.patch.dict(vars(THRESHOLDS), {name: stand_in}))
            else:
                stack.enter_context(mock.patch(f"tmesh.fusion.density.{name}", stand_in))
        closed_loop.plan_programs.cache_clear()
        stack.callback(closed_loop.plan_programs.cache_clear)
        yield


def skip_sweeps() -> contextlib.AbstractContextManager[Any]:
    """Return a context in which the solver runs no sweep, as if each U were the identity."""
    return mock.patch.object(FusionCore, "run_plan", lambda _, __, qubits, ___: qubits)
