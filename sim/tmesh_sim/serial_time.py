"""An estimate of the time that a device call would take on a real board with a serial line."""

import contextlib
import time
from collections.abc import Callable

from tmesh.core.devices import Device
from tmesh.core.devices.link import PATIENCE, LinkDevice
from tmesh_hw.boards import BOARDS
from tmesh_sim.board import SimulatedBoard, VerilatedBytes

#: The seconds of a frame of USB at full speed. An FTDI bridge's latency timer has as many in the
#: low-latency mode, which `tmesh.core.link.SerialTransport` asks for.
FRAME = 1e-3

#: A simulated second takes a minute, so a board that is stuck must be given up early.
TIMEOUT = 0.05


def time_serial_call(name: str, call: Callable[[Device], object]) -> float:
    """Return the seconds of `call` on the board `name`, with its line, USB bridge and host.

    The board and its UART are simulated cycle by cycle. The host takes its processor time between
    two accesses to the line, although the simulator has emptied its caches by then.
    """
    board = BOARDS[name]
    with contextlib.closing(SimulatedBoard(board.config, board.divisor)) as simulated:
        line = BridgedLine(simulated.core, board.config.clock_hz)
        with LinkDevice(
            name, lambda: line, board.config, TIMEOUT, PATIENCE, lambda: line.now
        ) as device:
            start = line.catch_up()
            call(device)
            return line.catch_up() - start


class BridgedLine:
    """A `tmesh.core.link.Transport` to a simulated `board` behind a USB bridge.

    Bytes for the board leave with the next frame. Bytes from the board wait until their frame ends,
    and for one more. `now` is the simulated time in seconds.
    """

    def __init__(self, board: VerilatedBytes, hertz: float) -> None:
        self._board, self._cycles = board, round(FRAME * hertz)
        self._written = self._outward = self._held = self._inward = b""
        self.now, self._frames, self._mark = 0.0, 0, time.thread_time()

    def write(self, data: bytes) -> None:
        """Queue `data` for the board."""
        self.catch_up()
        self._written += data

    def read(self) -> bytes:
        """Return the bytes that have arrived. Without any, wait for the end of the frame."""
        self.catch_up()
        if not self._inward:
            self._run_frame()
            self.now, self._mark = self._frames * FRAME, time.thread_time()
        data, self._inward = self._inward, b""
        return data

    def close(self) -> None:
        """Do nothing: the caller owns the board."""

    def catch_up(self) -> float:
        """Let the host's processor time since the last access pass on the board; return `now`."""
        self.now += time.thread_time() - self._mark
        while (self._frames + 1) * FRAME <= self.now:
            self._run_frame()
        self._mark = time.thread_time()
        return self.now

    def _run_frame(self) -> None:
        self._frames, sent = self._frames + 1, b""
        while (left := self._frames * self._cycles - self._board.cycles) > 0:
            taken, came = self._board.clock(self._outward, left)
            self._outward, sent = self._outward[taken:], sent + came
        self._outward, self._written = self._outward + self._written, b""
        self._inward, self._held = self._inward + self._held, sent
