"""Switches rules of the solver of frames off, so that a table or a test can show their use."""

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
    "rivals": (
        f"{_SCORER}.select_hypothesis",
        lambda _, own, *__, **___: ModelSelection(own, [], True),
    ),
    "strain": ("max_chi_square_ratio", math.inf),
    "counting agents first": (f"{_SCORER}.rank_links", lambda _, kept: (0, np.sum(~kept))),
    # These serve meshes of over 64 agents.
    "rejoining blocks": ("max_restarts", 0),
    "moving outvoted hyperedges": ("max_move_rounds", 0),
    "discounting noisy agents": ("reweighting_passes", 0),
    "least blame": ("min_confirmed_links", math.inf),
    # These serve the closed loop, which solves the smaller meshes.
    "repeating the refinement": ("max_settled_noise_ratio", math.inf),
    "the search": ("protocol._raises_doubt", lambda *_: False),
    "the fit of weak joints": ("protocol.has_weak_joint", lambda *_: False),
}


@contextlib.contextmanager
def switch_off(rule: str) -> Iterator[None]:
    """Let the solver lack one of its rules."""
    with contextlib.ExitStack() as stack:
        name, stand_in = RULES[rule]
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
