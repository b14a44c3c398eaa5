"""Parameter sweeps: run a function for every parameter set (*cell*) and seed, on all cores.

Results are saved to a file every few seconds. If a sweep is interrupted, even by a power failure,
starting it again performs only the missing runs.
"""

from tmesh.simulation.campaigns.campaign import Campaign, Effort
from tmesh.simulation.campaigns.chunks import Run
from tmesh.simulation.campaigns.code import sources_digest
from tmesh.simulation.campaigns.seeds import spawn_seeds
from tmesh.simulation.campaigns.store import Store

__all__ = ["Campaign", "Effort", "Run", "Store", "sources_digest", "spawn_seeds"]
