"""Gateware for a board's link to the host: reliable framing over any byte stream, and a UART."""

from .cobs import CobsDecoder, CobsEncoder
from .link import BoardLink
from .linked_engine import LinkedEngine, SerialEngine
from .queues import CommitQueue, ReplayQueue
from .receiver import FrameReceiver
from .sender import FrameSender
from .uart import UartReceiver, UartTransmitter

__all__ = [
    "BoardLink",
    "CobsDecoder",
    "CobsEncoder",
    "CommitQueue",
    "FrameReceiver",
    "FrameSender",
    "LinkedEngine",
    "ReplayQueue",
    "SerialEngine",
    "UartReceiver",
    "UartTransmitter",
]
