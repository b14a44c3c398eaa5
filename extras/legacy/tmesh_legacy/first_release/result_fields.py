"""Translates the first release's arguments of `Result` into today's fields."""

from typing import Any

import numpy as np

from tmesh.consensus.finality import tolerated
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import KeySet
from tmesh.core.numeric.states import bloch
from tmesh.support.deprecation import warn_deprecated
from tmesh_legacy.rounds.evaluator import Spent

#: The arguments of the old constructor, in order.
_OLD_FIELDS = (
    *("device", "seed", "states", "entropies", "members", "outcomes", "preferred", "lying"),
    *("certificates", "updates", "round_counts", "delays", "frames", "bytes", "seconds", "cycles"),
    *("clock_hz", "refused", "accused", "heals", "glued", "tombstones", "epochs", "history"),
)
_RENAMED = {"lying": "byzantine", "round_counts": "statements", "delays": "depths"}

#: The old arguments that are no fields today.
_GONE = {*_RENAMED, "states", "entropies", "updates", "accused", "heals"}


def translate_fields(
    arguments: tuple[Any, ...], fields: dict[str, Any]
) -> tuple[tuple[Any, ...], dict[str, Any], dict[str, Any]]:
    """Return today's positional and keyword arguments, and the old values that have no field."""
    if len(arguments) + len(fields) == len(_OLD_FIELDS):  # today's constructor needs more
        arguments, fields = (), dict(zip(_OLD_FIELDS, arguments, strict=False)) | fields
    for name in _OLD_FIELDS:
        if name in fields and name in _GONE:
            warn_deprecated(f"Result with `{name}`", "use the fields of today's Result")
            return arguments, *upgrade_fields(fields)
    return arguments, fields, {}


def upgrade_fields(fields: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return today's fields for the first release's, and the old values that have no field."""
    old = {name: value for name, value in fields.items() if name in _GONE}
    fields = {name: value for name, value in fields.items() if name not in _GONE}
    fields |= {new: old.pop(name) for name, new in _RENAMED.items() if name in old}
    if "states" in old:
        fields["opinions"] = bloch(np.nan_to_num(old.pop("states")))[..., 2]
    if isinstance(fields["refused"], dict):
        fields["refused"] = sum(fields["refused"].values())
    return _make_empty_fields(fields) | fields, old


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
