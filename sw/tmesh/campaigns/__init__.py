"""Parameter sweeps: run a function for every parameter set (*cell*) and seed, on all cores.

Workers hand in their results every few seconds, and a file keeps them. After Ctrl-C, a kill or a
power failure the same campaign measures only the missing runs.
"""

from tmesh.campaigns.campaign import Campaign, Effort
from tmesh.campaigns.chunks import Run
from tmesh.campaigns.code import sources_digest
from tmesh.campaigns.seeds import spawn_seeds
from tmesh.campaigns.store import Store

__all__ = ["Campaign", "Effort", "Run", "Store", "sources_digest", "spawn_seeds"]
