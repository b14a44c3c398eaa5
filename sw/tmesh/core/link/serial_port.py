"""Transports, such as a serial port, that carry bytes between a computer and an FPGA board."""

import contextlib
import os
import select
import socket
import sys
import time
from typing import Protocol

import serial
from serial.urlhandler import protocol_socket

from tmesh.core.isa.frames import BAUD
from tmesh.support.errors import InvalidInput
from tmesh.support.locks import unlock_file

#: Seconds that a read waits for the first byte.
MOMENT = 0.02

#: The most bytes of one read.
CHUNK = 1 << 16

#: The most seconds that `poll` accepts.
_LONGEST_POLL = 2e6

#: The valid baud rates.
RATES = range(1, 1 << 31)


class Transport(Protocol):
    """A channel of bytes to and from a board. It keeps order, but may lose, change or add bytes.

    Its methods raise ``OSError`` when the board is gone. It may have a method ``abandon``, which
    closes only this process's copy after a fork.
    """

    def read(self) -> bytes:
        """Return the bytes that have arrived, or no bytes after a short timeout."""

    def write(self, data: bytes) -> None:
        """Send `data` to the board; the transport may buffer it briefly."""

    def close(self) -> None:
        """Release the connection. Closing twice is harmless."""


class _SocketPort(protocol_socket.Serial):  # type: ignore[misc]  # pyserial has no types
    """A ``socket://`` port that a process does not shut down for all others when it exits."""

    is_open: bool

    def close(self) -> None:
        if self.is_open:
            self._socket.close()
        self.is_open = False

    def reset_input_buffer(self) -> None:
        """Do nothing. A new connection has no stale bytes, and pyserial would call `select`."""

    def shut_down(self) -> None:
        super().close()


class SerialTransport:
    """A `Transport` over a serial port, or a pyserial URL such as ``socket://host:port``.

    `path` names the port, and ``PATH?baud=N`` sets its baud rate. A blocked write fails after
    `timeout` seconds.
    """

    def __init__(self, path: str, timeout: float) -> None:
        name, _, option = path.partition("?baud=")
        rate = int(option) if option.isdecimal() else 0
        if not option:
            rate = BAUD
        if not name or rate not in RATES:
            raise InvalidInput(f"serial port must be PATH or PATH?baud=N, not {path!r}")
        self._is_socket = name.lower().startswith("socket://")
        open_port = _SocketPort if self._is_socket else serial.serial_for_url
        try:
            # No other process may use the port meanwhile.
            self._port = open_port(
                name, rate, timeout=MOMENT, write_timeout=timeout, exclusive=True
            )
        except (ValueError, OverflowError) as error:  # a scheme or a rate that pyserial lacks
            raise InvalidInput(f"serial port {path!r}: {error}") from None
        if self._is_socket:
            with socket.fromfd(self._port.fileno(), socket.AF_INET, socket.SOCK_STREAM) as copy:
                copy.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # pyserial waits by `select`, which fails once a program has over 1,024 open files. Only
        # Linux can `poll` a terminal.
        is_terminal = type(self._port) is serial.Serial and sys.platform == "linux"
        self._is_polled = hasattr(select, "poll") and (self._is_socket or is_terminal)
        self._timeout = timeout
        # An FTDI bridge holds a short reply for 16 ms. Linux lowers that to 1 ms for this flag,
        # which needs no root. Other ports and systems refuse it, and work without it.
        with contextlib.suppress(AttributeError, NotImplementedError, ValueError):
            self._port.set_low_latency_mode(True)

    def read(self) -> bytes:
        """Return the bytes that have arrived, waiting up to `MOMENT` seconds for the first."""
        if not self._is_polled:
            first = bytes(self._port.read(1))
            return first + bytes(self._port.read(self._port.in_waiting)) if first else first
        with contextlib.suppress(BlockingIOError):
            if self._poll(select.POLLIN, MOMENT):
                if data := os.read(self._port.fileno(), CHUNK):
                    return data
                raise serial.SerialException("the port is disconnected")
        return b""

    def write(self, data: bytes) -> None:
        """Write `data` to the port."""
        if not self._is_polled:
            self._port.write(data)
            return
        rest, deadline = memoryview(data), time.monotonic() + self._timeout
        while rest:
            if not self._poll(select.POLLOUT, deadline - time.monotonic()):
                raise serial.SerialTimeoutException("Write timeout")
            with contextlib.suppress(BlockingIOError):
                rest = rest[os.write(self._port.fileno(), rest) :]

    def _poll(self, event: int, seconds: float) -> bool:
        if not self._port.is_open:
            raise serial.PortNotOpenError
        poller = select.poll()
        poller.register(self._port.fileno(), event)
        return seconds > 0 and bool(poller.poll(1000 * min(seconds, _LONGEST_POLL)))

    def close(self) -> None:
        """Close the port, and release its lock, which a forked process would otherwise keep."""
        if (descriptor := getattr(self._port, "fd", None)) is not None:
            with contextlib.suppress(OSError):
                unlock_file(descriptor)
        if self._is_socket:
            self._port.shut_down()
        self._port.close()

    def abandon(self) -> None:
        """Close this process's copy of the port, which stays open and locked for the others."""
        self._port.close()
