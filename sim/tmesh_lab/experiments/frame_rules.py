"""The rules of arithmetic 4, and how an ablation switches each of them off."""

import contextlib
import math
from typing import Any
from unittest import mock

import numpy as np

from tmesh.fusion.density.rivals import Contest

#: For each rule, a name in `tmesh.fusion.density` and the stand-in that switches the rule off.
RULES: dict[str, tuple[str, Any]] = {
    "trust by triangles": ("triangles.POWERS", ()),
    "powers of the trust": ("triangles.POWERS", 8 * (1,)),
    "rescaling": ("gossip.rescale_qubits", lambda qubits, _: qubits),
    "a strong link for each agent": ("gossip.balance_weights", lambda _, given, __: given),
    "interference": ("interference.WIDTHS", ()),
    "repeating the last gossip": ("interference.MAX_PASSES", 1),
    "soft weights": ("interference.SOFTNESS", math.inf),
    "rivals": ("rivals.Jury.hold_contest", lambda _, own, *__: Contest(own, [], True)),
    "strain": ("rivals.MAX_STRAIN", math.inf),
    "counting agents first": ("rivals.Jury.rank_links", lambda _, kept: (0, np.sum(~kept))),
    "doubt by equal rivals": (
        "rivals.Jury.weigh_rivals",
        lambda jury, _: (np.zeros(jury.links.agents, bool), False),
    ),
    "doubt by disputed bridges": (
        "collapse.mark_firm",
        lambda links, kept, doubtful: links.mark_largest_part(kept) & ~doubtful,
    ),
}

#: The same for the rules of meshes with over 64 agents.
WIDE_RULES: dict[str, tuple[str, Any]] = {
    "squares": ("squares.MAX_SQUARES", 0),
    "standing": ("standing.POWER", 0),
    "less standing for many links": ("standing.BUSY", math.inf),
    "ending at a narrow level": ("gluing.NARROW", 2),
    "gossip in the gluing": ("gluing.fade_misses", lambda _, __, frames, ___: frames),
    "any short gossip": ("short_gossip.STRENGTHS", (0, 0)),
    "rejoining blocks": ("mending.MAX_ATTEMPTS", 0),
    "moving outvoted hyperedges": ("mending.MAX_ROUNDS", 0),
    "agreeing within the noise": ("mending.NOISES", math.inf),
    "polish": ("polish.Hierarchy.polish_frames", lambda _, __, frames, ___: (frames, True)),
    "second visits": ("polish.REVISITED", math.inf),
    "soft weights in the polish": ("pruning.TAIL", 1e99),
    "discounting noisy agents": ("pruning.DISCOUNTS", 0),
    "readmitting": ("pruning.DEVIATIONS", 1e-9),
    "rivals for the whole mesh": ("protocol.MAX_CONTEST", (0, 0)),
    "barring rivals by votes": ("rivals.MAX_VOTES", 1e99),
    "doubt by local rivals": ("mending.DOUBT", 1e99),
    "doubt of loose links": ("holding.MANY_FALSE", math.inf),
    "doubt of alike links": ("holding.ALIKE", 1),
    "doubt of suspects": ("holding.SUSPECT", math.inf),
}


def switch_off(rule: str | None) -> contextlib.AbstractContextManager[Any]:
    """Return a context in which arithmetic 4 lacks one of its rules, or none."""
    if rule is None:
        return contextlib.nullcontext()
    name, stand_in = (RULES | WIDE_RULES)[rule]
    return mock.patch(f"tmesh.fusion.density.{name}", stand_in)
