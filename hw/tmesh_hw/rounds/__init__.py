"""The unit for commands such as UPDATE: fetch states, combine them, divide, write the result."""

from .auditor import Auditor
from .rounds import Rounds

__all__ = ["Auditor", "Rounds"]
