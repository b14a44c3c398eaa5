"""The pipeline for UPDATE and similar commands, which compute a Bloch vector from others.

Its stages read the agents' states, combine them, divide, and store the result.
"""

from .auditor import Auditor
from .rounds import Rounds

__all__ = ["Auditor", "Rounds"]
