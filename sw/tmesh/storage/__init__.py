"""Files that keep an agent's records through a crash."""

from tmesh.storage.journal import Journal

__all__ = ["Journal"]
