"""Files that keep an agent's records through a crash."""

from tmesh.node.storage.journal import Journal

__all__ = ["Journal"]
