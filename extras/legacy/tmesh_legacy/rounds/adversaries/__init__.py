"""Byzantine agents for simulations and tests. Each kind of attack is one small class."""

from tmesh_legacy.rounds.adversaries import lies, silence, votes, wire
from tmesh_legacy.rounds.adversaries.byzantine import Byzantine, Plot, kind, names

__all__ = ["Byzantine", "Plot", "kind", "lies", "names", "silence", "votes", "wire"]
