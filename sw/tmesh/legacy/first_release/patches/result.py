"""The old attributes, JSON keys and constructor of `Result`."""

import dataclasses
from typing import Any

import numpy as np

from tmesh.consensus.finality import tolerated
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import KeySet
from tmesh.core.numeric import FloatArray
from tmesh.core.numeric.states import bloch
from tmesh.legacy.first_release.patches.tools import Function, add_attribute, wrap
from tmesh.legacy.rounds.evaluator import Spent
from tmesh.legacy.rounds.swarm import metrics
from tmesh.legacy.rounds.swarm.result import Result
from tmesh.support.deprecation import warn_deprecated

#: The arguments of the old constructor, in order.
_OLD_FIELDS = (
    *("device", "seed", "states", "entropies", "members", "outcomes", "preferred", "lying"),
    *("certificates", "updates", "round_counts", "delays", "frames", "bytes", "seconds", "cycles"),
    *("clock_hz", "refused", "accused", "heals", "glued", "tombstones", "epochs", "history"),
)
_FIELDS = {field.name for field in dataclasses.fields(Result)}
_RENAMED = {"lying": "byzantine", "round_counts": "statements", "delays": "depths"}


def _compute_entropies(result: Result) -> FloatArray:
    f = result.fraction_bits
    units = np.rint(np.nan_to_num(result.opinions) * 2.0**f).astype(np.int64)
    entropies = metrics.entropies(units.ravel(), f).reshape(units.shape)
    return np.where(result.members, entropies, np.nan)


def _list_accused(result: Result) -> tuple[int, ...]:
    return tuple(proof.author for proof in result.proofs)


def _list_heals(result: Result) -> tuple[dict[str, float | None], ...]:
    """List how long a simulated swarm took to finish after each network partition ended.

    Each entry has the seconds and the rounds from the partition's end to the run's last
    certificate. The list is empty if the run did not decide.
    """
    last, heals = result.history[-1:], list[dict[str, float | None]]()
    for end in sorted(end for _, end in result.partitions):
        if last and last[0]["decided"] == 1 and end <= result.seconds:
            then = [row for row in result.history if row["time"] <= end or row is result.history[0]]
            rounds = last[0]["rounds"] - then[-1]["rounds"]
            # Nothing reconciles events any more, and the history counts no bytes.
            uncounted = {"bytes": None, "events": None}
            heals.append({"seconds": result.seconds - end, "rounds": rounds, **uncounted})
    return tuple(heals)


add_attribute(Result, "lying", "use `byzantine`", lambda self: self.byzantine)
add_attribute(Result, "updates", "use `statements`", lambda self: self.statements)
add_attribute(Result, "round_counts", "use `statements`", lambda self: self.statements)
add_attribute(Result, "entropies", "use `opinions`", _compute_entropies)
add_attribute(Result, "accused", "use `proofs`", _list_accused)
add_attribute(Result, "heals", "use `history` and `glued`", _list_heals)


@wrap("to_dict", Result)
def _add_old_keys(to_dict: Function, self: Result) -> Any:
    accused = vars(self).get("accused", _list_accused(self))
    heals = vars(self).get("heals", _list_heals(self))
    return to_dict(self) | {"accused": list(accused), "heals": list(heals)}


@wrap("__init__", Result)
def _make_result(make: Function, self: Result, *arguments: Any, **fields: Any) -> None:
    if len(arguments) + len(fields) == len(_OLD_FIELDS):  # today's constructor needs more
        arguments, fields = (), dict(zip(_OLD_FIELDS, arguments, strict=False)) | fields
    old = {name: fields.pop(name) for name in _OLD_FIELDS if name in fields.keys() - _FIELDS}
    if old:
        warn_deprecated(f"Result with `{next(iter(old))}`", "use the fields of today's Result")
        fields |= {new: old.pop(name) for name, new in _RENAMED.items() if name in old}
        if "states" in old:
            fields["opinions"] = bloch(np.nan_to_num(old.pop("states")))[..., 2]
        if isinstance(fields["refused"], dict):
            fields["refused"] = sum(fields["refused"].values())
        fields = _make_empty_fields(fields) | fields
    make(self, *arguments, **fields)
    vars(self).update(old)  # these have no field, and would else be computed


def _make_empty_fields(fields: dict[str, Any]) -> dict[str, Any]:
    """Return defaults for the fields of `Result` that first-release callers do not pass."""
    agents = len(fields["byzantine"])
    return {
        **dict.fromkeys(("suspects", "wrongly_excluded", "proofs", "hypergraph"), ()),
        **dict.fromkeys(("links", "partitions", "snapshots"), ()),
        **dict.fromkeys(("margin", "generations", "deliveries", "signed", "checked"), 0),
        "fraction_bits": 16,
        "decisions": tuple(dict.fromkeys(each.decision for each in fields["certificates"])),
        "stated": fields["preferred"],
        "failed": {},
        "genesis": Genesis(KeySet.simulated(agents, fields["seed"])[0], tolerated(agents)),
        "spent": Spent(),
        "positions": None,
    }
