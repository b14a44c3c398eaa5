"""Accepts `far`, the old name of `long_wires` in `PauliLane`."""

from typing import Any

from tmesh.legacy.first_release.patches.tools import Function, add_attribute, wrap
from tmesh.support.deprecation import warn_deprecated
from tmesh_hw.legacy.resident import PauliLane


def _rename_far(current: Function, *arguments: Any, **options: Any) -> Any:
    if "far" in options:
        warn_deprecated("the argument `far` of PauliLane", "use `long_wires`")
        options["long_wires"] = options.pop("far")
    return current(*arguments, **options)


wrap("__init__", PauliLane)(_rename_far)
wrap("latency_of", PauliLane)(_rename_far)
add_attribute(PauliLane, "far", "use `long_wires`", lambda lane: lane.long_wires)
