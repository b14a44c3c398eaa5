"""The hardware pipeline for UPDATE and similar commands, which compute an agent's new state.

Its stages read the Bloch vectors of several agents, combine them, normalise the result by a
division, and store it.
"""

from .auditor import Auditor
from .rounds import Rounds

__all__ = ["Auditor", "Rounds"]
