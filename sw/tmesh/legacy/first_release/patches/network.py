"""Restores two old forms: constructing `Channel` directly, and the argument `k` of `Mesh`."""

from typing import Any

from tmesh.legacy.first_release.patches.tools import Function, wrap
from tmesh.simulation.network import Channel, GilbertElliott, Mesh
from tmesh.support.deprecation import warn_deprecated
from tmesh.support.errors import InvalidInput


def _create_channel(cls: type, /, *arguments: Any, **fields: Any) -> Any:
    if cls is Channel:
        warn_deprecated("Channel(...)", "use tmesh.simulation.network.GilbertElliott")
        cls = GilbertElliott
    return object.__new__(cls)


Channel.__new__ = staticmethod(_create_channel)  # type: ignore[assignment]


@wrap("__init__", Mesh)
def _make_mesh(
    make: Function,
    self: Mesh,
    topology: Any,
    agents: int,
    rng: Any,
    edges: Any = None,
    k: int | None = None,
    **options: Any,
) -> None:
    """Wrap the constructor of `Mesh`, to accept its removed argument `k`.

    `k` is the minimum number of neighbours that each agent must have in `edges`.
    """
    make(self, topology, agents, rng, edges, **options)
    if k is not None:
        warn_deprecated("the argument `k` of Mesh", "agents draw among the neighbours they have")
        for agent, neighbours in enumerate(self.neighbours if edges is not None else ()):
            if len(neighbours) < k:
                raise InvalidInput(f"k: {k} neighbours, but agent {agent} has {len(neighbours)}")
