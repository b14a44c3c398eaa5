"""The trial of each kind, which simulates its evidence. A run loads only those that it needs."""

from typing import TYPE_CHECKING

from tmesh.support.extensions import Registry

if TYPE_CHECKING:
    from tmesh.simulation.swarm.trials import Trial

_BUILT_IN = "choice", "point", "direction", "attitude", "frames", "transaction"

TRIALS: "Registry[type[Trial]]" = Registry(
    "tmesh.trials",
    places={kind: f"tmesh.simulation.swarm.trials:{kind.title()}Trial" for kind in _BUILT_IN},
)
