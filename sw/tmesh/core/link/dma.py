"""The link to an engine in the host's own SoC, through Xilinx's AXI DMA and PYNQ's driver."""

import asyncio
import contextlib
import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np

from tmesh.core.link.framing import Bools, Words
from tmesh.core.link.ownership import OwnedLink
from tmesh.support.errors import LinkError, WrongWordSize
from tmesh.support.extras import require_package
from tmesh.support.locks import lock_file, unlock_file

#: A transfer ends with the packet that exceeds so many words, since contiguous memory is scarce.
TRANSFER_WORDS = 1 << 19

#: The seconds between two looks at a busy DMA, in which other threads may run.
POLL = 50e-6

#: The lock of the SoC's one FPGA, for all users and bitstreams. It is a folder, since Linux may
#: refuse to open another user's file there with O_CREAT, even for root.
FPGA_LOCK = Path("/run/lock/tmesh-fpga")

#: The register MM2S_DMACR, and its bit that resets both channels (Xilinx PG021).
_DMA_CONTROL, _RESET = 0x00, 1 << 2

#: The engine's register that counts its replies.
_REPLIES = 0x34


def prefix_lengths(words: Words, last: Bools) -> Words:
    """Insert a word with its length before each packet; see `tmesh_hw.ip.dma_framing`."""
    ends = np.flatnonzero(last) + 1
    lengths = np.zeros((len(ends), words.shape[1]), np.uint32)
    lengths[:, 0] = np.diff(ends, prepend=0)
    return np.insert(words, ends - lengths[:, 0], lengths, axis=0)


class DmaLink(OwnedLink):
    """A connection to the engine in `bitstream`, with the methods of a `Link`.

    `bits` is the word size. The link gives up after `timeout` seconds without a reply.
    """

    def __init__(self, bitstream: str, bits: int, timeout: float) -> None:
        require_package("pynq", "pynq", "the engine in a SoC")
        super().__init__(f"pynq:{bitstream}")
        self._path = Path(bitstream).absolute()
        self.bits, self._timeout = bits, timeout
        self._lock = contextlib.ExitStack()
        self._dma: Any = None
        self._buffers: dict[str, Any] = {}

    def connect(self) -> None:
        """Load the bitstream.

        Raises `LinkError` if that fails, if it holds no engine, or if another link has the FPGA.
        """
        with self._hold_link():
            self._disconnect()
            try:
                self._path.open("rb").close()
                self._lock.enter_context(self._lock_fpga())
                # PYNQ asks for its thread's event loop, which a node's worker thread lacks.
                with ThreadPoolExecutor(1) as thread:
                    thread.submit(asyncio.run, self._load_bitstream()).result()
            except Exception as error:  # PYNQ has no exception class of its own
                self._disconnect()
                if isinstance(error, LinkError):
                    raise
                raise self._explain(error) from error

    def exchange(self, words: Words, last: Bools, answers: int) -> Words:
        """Send `words` (n, bits/32), and return the `answers` words of their replies.

        `last` (n,) marks the words that end a packet. Raises `LinkError` if a transfer fails, hangs
        or is short. The DMA and the engine are then reset, so the next exchange starts afresh.
        """
        if self._dma is None:
            raise LinkError(f"{self.name}: not connected; open the core again")
        with self._hold_link():
            try:
                return self._exchange(words, last, answers)
            except BaseException as error:
                self._reset()
                if isinstance(error, Exception) and not isinstance(error, LinkError):
                    raise self._explain(error) from error
                raise

    def close(self) -> None:
        """Free the buffers and the FPGA, unless another process owns the link."""
        if self._is_owner():
            # A DMA has no sessions, so no forked copy may use it once the lock is gone.
            with contextlib.suppress(LinkError), self._hold_link():
                self._disconnect()
        self._lock.close()
        self._dma = None

    def _disconnect(self) -> None:
        self._lock.close()
        self._dma = None
        self._buffers.clear()

    @contextlib.contextmanager
    def _lock_fpga(self) -> Iterator[None]:
        """Keep a second program from reloading the FPGA while this link is open."""
        with contextlib.suppress(FileExistsError):  # the program `flock` may have made a file
            FPGA_LOCK.mkdir(parents=True)
        descriptor = os.open(FPGA_LOCK, os.O_RDONLY)
        try:
            try:
                lock_file(descriptor, timeout=0)
            except BlockingIOError:
                raise LinkError(f"{self.name}: the FPGA is already in use") from None
            yield
        finally:
            # A forked child shares the lock, so closing the descriptor would not release it.
            if self._is_owner():
                unlock_file(descriptor)
            os.close(descriptor)

    async def _load_bitstream(self) -> None:
        import pynq

        # PYNQ's buffers set an attribute `device`, which the arrays of NumPy 2 have read-only.
        pynq.buffer.PynqBuffer.device = None
        overlay = pynq.Overlay(str(self._path), download=False)
        if not {"dma", "engine"} <= overlay.ip_dict.keys():
            raise LinkError(f"{self.name}: the block design lacks the cells `dma` and `engine`")
        bits = int(overlay.ip_dict["dma"]["parameters"]["c_m_axis_mm2s_tdata_width"])
        if bits != self.bits:
            error = WrongWordSize(f"{self.name}: words have {bits} bits, not {self.bits}")
            error.bits = bits
            raise error
        overlay.download()
        self._dma, self._engine, self._allocate = overlay.dma, overlay.engine, pynq.allocate

    def _exchange(self, words: Words, last: Bools, answers: int) -> Words:
        replies = np.empty((answers, words.shape[1]), np.uint32)
        sent = received = 0
        while sent < len(words) and received < answers:
            limit = min(sent + TRANSFER_WORDS, len(words) - 1)
            end = limit + int(last[limit:].argmax()) + 1
            commands = prefix_lengths(words[sent:end], last[sent:end])
            sent, received = end, received + self._transfer(commands, replies[received:])
        if (sent, received) != (len(words), answers):
            raise LinkError(f"{self.name}: the replies ended after {received} of {answers} words")
        return replies

    def _transfer(self, commands: Words, replies: Words) -> int:
        """Send `commands`, fill the start of `replies`, and return the number of received words."""
        sender, receiver, word_bytes = self._dma.sendchannel, self._dma.recvchannel, self.bits // 8
        room = min(len(replies), self._dma.buffer_max_size // word_bytes)
        source, target = self._reserve("commands", len(commands)), self._reserve("replies", room)
        source[:] = commands
        receiver.transfer(target)
        sender.transfer(source)
        # The driver's own `wait` has no timeout. The last reply follows the last command.
        self._poll(lambda: receiver.idle or receiver.error or sender.error)
        if sender.error or receiver.error:
            raise LinkError(f"{self.name}: the DMA cannot reach its buffers, or overran one")
        self._poll(lambda: sender.idle)
        sender.wait()
        receiver.wait()
        received: int = receiver.transferred // word_bytes
        replies[:received] = target[:received]
        return received

    def _reserve(self, purpose: str, words: int) -> Any:
        """Return `words` words of contiguous memory. Allocation is slow, so buffers only grow."""
        if len(self._buffers.get(purpose, ())) < words:
            shape = 1 << (words - 1).bit_length(), self.bits // 32
            self._buffers[purpose] = self._allocate(shape, np.uint32)
        return self._buffers[purpose][:words]

    def _poll(self, is_done: Callable[[], bool]) -> None:
        """Wait until `is_done`, for as long as the engine keeps replying."""
        replies, deadline = None, 0.0
        while not is_done():
            now = time.monotonic()
            if (latest := self._engine.read(_REPLIES)) != replies:
                replies, deadline = latest, now + self._timeout
            elif now > deadline and not is_done():
                raise LinkError(f"{self.name}: the transfer hung for {self._timeout:g} s")
            time.sleep(POLL)

    def _reset(self) -> None:
        """Reset the DMA, whose reset output resets the engine. Disconnect if even that hangs."""
        dma, self._dma = self._dma, None
        dma.write(_DMA_CONTROL, _RESET)
        deadline = time.monotonic() + self._timeout
        # An engine in reset would stall the processor's bus, so this reads none of its registers.
        while dma.read(_DMA_CONTROL) & _RESET:
            if time.monotonic() > deadline:
                return
            time.sleep(POLL)
        dma.sendchannel.start()
        dma.recvchannel.start()
        self._dma = dma

    def _explain(self, error: Exception) -> LinkError:
        """Describe an error of PYNQ in one line, with any file other than the bitstream."""
        reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
        if (file := getattr(error, "filename", None)) and str(file) != str(self._path):
            reason = f"{file}: {reason}"
        return LinkError(f"{self.name}: {' '.join(reason.split())}")
