"""The microcoded engine, which executes all commands on stored states with one multiplier."""

from .engine import MicrocodedEngine

__all__ = ["MicrocodedEngine"]
