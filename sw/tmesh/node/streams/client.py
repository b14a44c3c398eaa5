"""The handle that `Client.stream` returns."""

import contextlib
import json
import socket
import threading
import time as clock
import weakref
from collections.abc import Callable, Generator
from typing import Any, Self

from tmesh.consensus.streams import StreamName, TickCertificate
from tmesh.consensus.streams.items import encode_time
from tmesh.fusion.kinds import Evidence
from tmesh.fusion.plain import describe_evidence
from tmesh.node.streams.lines import parse_estimate
from tmesh.node.streams.recording import Recorder
from tmesh.node.streams.ticks import BaseTick, Unsettled
from tmesh.support.errors import InvalidInput, TMeshError

_Lines = Generator[dict[str, Any]]

#: Sends the command `track`, and yields its replies across the node's restarts. It passes each new
#: connection to its argument.
Replies = Callable[[Callable[[socket.socket], None]], _Lines]


class ClientTick(BaseTick[threading.Event]):
    """A tick of a `ClientStream`, with its `number`, `generation` and `estimate`."""

    def certificate(self) -> TickCertificate | None:
        """Wait for the tick's certificate. Return None if the tick was dropped."""
        self._ended.wait()
        return self._certificate


class ClientStream:
    """A running stream of a `tmesh.Client`: `update` feeds it, and ``for`` yields its ticks.

    It mirrors `tmesh.node.streams.stream.Stream`, and any thread may call it.
    """

    def __init__(
        self, name: StreamName, replies: Replies, recorder: Recorder | None, max_age: float = 0
    ) -> None:
        self.name, self._channel = name, _Channel(name, replies, recorder)
        self._max_age = max_age
        weakref.finalize(self, self._channel.abandon)

    @property
    def is_closed(self) -> bool:
        """Whether the stream has ended."""
        return self._channel.is_closed

    def update(self, evidence: Evidence | None, time: float | None = None) -> None:
        """Replace this robot's evidence for the next ticks, without blocking. None abstains.

        `time` is when the evidence was measured, in seconds; by default ``time.time()``. Evidence
        that only the node finds bad ends the stream, whose next call raises `InvalidInput`.
        """
        measured = clock.time() if time is None else encode_time(time) / 1e6
        fields = {"time": measured, **describe_evidence(evidence)}
        self._channel.put_line(json.dumps(fields).encode() + b"\n")
        self._channel.expiry = clock.monotonic() + (0 if evidence is None else self._max_age)

    def close(self) -> None:
        """End this handle. Without another one, the node then only relays the stream."""
        self._channel.close()

    def fail(self, error: Exception | None) -> None:
        """Close the stream, so that its calls raise `error`, unless that is None."""
        self._channel.close(error)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> ClientTick:
        tick = self._channel.take_tick()
        tick.keep_alive(self)
        return tick


class _Channel:
    """A stream's connection and its two threads, which must not keep the handle alive."""

    def __init__(self, name: StreamName, replies: Replies, recorder: Recorder | None) -> None:
        self._name, self.is_closed, self._unsettled = name, False, Unsettled(recorder)
        self._lock = threading.RLock()  # the garbage collector may call `close` at any point
        self._has_tick, self._has_line = (threading.Condition(self._lock) for _ in range(2))
        self._newest: ClientTick | None = None
        self._line = b""
        #: The monotonic time until which the last evidence counts.
        self.expiry, self._is_abandoned = 0.0, False
        self._error: Exception | None = None
        self._connection: socket.socket | None = None
        lines = replies(self._use_connection)
        next(lines)
        self._note_acceptance()
        threading.Thread(target=self._read, args=(lines,), name="ticks", daemon=True).start()
        threading.Thread(target=self._write, name="evidence", daemon=True).start()

    def put_line(self, line: bytes) -> None:
        with self._lock:
            if self.is_closed:
                raise self._error or InvalidInput("stream: it is closed")
            self._line = line
            self._has_line.notify()

    def take_tick(self) -> ClientTick:
        with self._lock:
            self._has_tick.wait_for(lambda: self._newest or self.is_closed)
            tick, self._newest = self._newest, None
        if tick is None:
            raise self._error or StopIteration
        return tick

    def abandon(self) -> None:
        """Close now, or else with the first tick after the evidence has expired."""
        self._is_abandoned = True
        if clock.monotonic() >= self.expiry:
            self.close()

    def close(self, error: Exception | None = None) -> None:
        with self._lock:
            if not self.is_closed:
                self.is_closed, self._error, self._newest = True, error, None
            self._has_tick.notify_all()
            self._has_line.notify_all()
            with contextlib.suppress(OSError):  # this wakes both threads
                if self._connection is not None:
                    self._connection.shutdown(socket.SHUT_RDWR)

    def _use_connection(self, connection: socket.socket) -> None:
        """Switch to a new connection. Unsent evidence may name the old members, so it is lost."""
        self._unsettled.drop_all()
        with self._lock:
            self._connection, self._line = connection, b""
        if self.is_closed:
            self.close()

    def _note_acceptance(self) -> None:
        """Let the client's timeout count from when a tick is due, which takes up to two periods."""
        if self._connection is not None and (timeout := self._connection.gettimeout()):
            self._connection.settimeout(timeout + 2 * self._name.period)

    def _read(self, lines: _Lines) -> None:
        try:
            for fields in lines:
                if self._is_abandoned:
                    self.abandon()
                if not fields:  # of a node that has restarted
                    self._note_acceptance()
                    continue
                if fields["final"]:
                    digits = fields["certificate"]
                    certificate = TickCertificate.decode(bytes.fromhex(digits)) if digits else None
                    self._unsettled.settle(fields["number"], fields["count"], certificate)
                    continue
                estimate = parse_estimate(self._name, fields)
                self._unsettled.add(
                    tick := ClientTick(fields["generation"], estimate, threading.Event())
                )
                with self._lock:
                    self._newest = None if self.is_closed else tick
                    self._has_tick.notify()
        except (TMeshError, OSError) as error:
            self.close(error)
        finally:
            self.close()
            self._unsettled.drop_all()
            lines.close()

    def _write(self) -> None:
        while True:
            with self._lock:
                self._has_line.wait_for(lambda: self._line or self.is_closed)
                connection, line, self._line = self._connection, self._line, b""
            if self.is_closed or connection is None:
                return
            with contextlib.suppress(OSError):  # the reader reconnects, or reports the cause
                connection.sendall(line)
