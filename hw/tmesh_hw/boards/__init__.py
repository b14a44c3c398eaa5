"""Top-level designs for FPGA boards, which connect the engine to a clock and a link to the host."""

from .board import BOARDS, Board, BoardTop
from .recipe import build_engine

__all__ = ["BOARDS", "Board", "BoardTop", "build_engine"]
