"""The trial of each kind, which simulates its evidence. A run loads only those that it needs."""

from typing import TYPE_CHECKING

from tmesh.support.extensions import Registry

if TYPE_CHECKING:
    from tmesh.simulation.swarm.trials import Trial

_PLACES = {
    "choice": "tmesh.simulation.swarm.trials:ChoiceTrial",
    "point": "tmesh.simulation.swarm.trials:PointTrial",
    "direction": "tmesh.simulation.swarm.trials:DirectionTrial",
    "attitude": "tmesh.simulation.swarm.trials:AttitudeTrial",
    "frames": "tmesh.simulation.swarm.trials:FramesTrial",
    "transaction": "tmesh.simulation.swarm.trials:TransactionTrial",
}

TRIALS: "Registry[type[Trial]]" = Registry("tmesh.trials", places=_PLACES)
