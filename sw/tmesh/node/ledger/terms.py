"""A holder's side of its leases, in a node and in its client: the arguments, and the terms."""

import contextlib
import dataclasses
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping

from tmesh.fusion.encoding import MAX_LABEL_BYTES
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.transfers import (
    MAX_ENDS,
    NEVER,
    PAD_PREFIX,
    Transfer,
    encode_text,
    normalise_text,
)
from tmesh.support.errors import InvalidInput

#: The monotonic clock of Linux stands still during a suspend, and that of macOS does not.
_CLOCK = time.CLOCK_BOOTTIME if hasattr(time, "CLOCK_BOOTTIME") else time.CLOCK_MONOTONIC


def read_clock() -> float:
    """Return the seconds of this machine's clock that also runs during a suspend."""
    return time.clock_gettime(_CLOCK)


def name_pads(pads: object) -> list[str]:
    """Return the assets of one pad's name, or of several. Raises `InvalidInput`."""
    names = list(pads) if isinstance(pads, Iterable) and not isinstance(pads, str) else [pads]
    assets = []
    for name in names:
        name = normalise_text(name) if isinstance(name, str) else name
        encode_text("a pad's name", name, 1, MAX_LABEL_BYTES - len(PAD_PREFIX))
        assets.append(f"{PAD_PREFIX}{name}")
    if not 0 < len(assets) < MAX_ENDS or len(set(assets)) < len(assets):
        raise InvalidInput(f"pads: give 1 to {MAX_ENDS - 1} different names")
    return assets


def check_payment(payment: object) -> Transfer:
    """Return the `payment` of a lease. Raises `InvalidInput` for a bad one."""
    if not isinstance(payment, Transfer) or payment.memo or payment.expiry != NEVER:
        raise InvalidInput("payment must be a Transfer without a memo or an expiry")
    payment.encode()
    return payment


@dataclasses.dataclass
class Lease:
    """A node's right to some pads, for the shortest of their terms. Never store it."""

    #: It proves the grant, but not that the term still runs.
    receipt: Receipt
    #: The end of the term, by Linux's ``CLOCK_BOOTTIME``, or else by ``CLOCK_MONOTONIC``.
    ends: float
    _clock: Callable[[], float] = dataclasses.field(default=read_clock, repr=False)

    @property
    def remaining(self) -> float:
        """The seconds for which the node still holds the pads. It is 0 once a release has begun."""
        return max(self.ends - self._clock(), 0.0)


class Terms:
    """The running leases of one caller, which a release must end before it signs.

    Any value can name a pad, and any thread may call the methods.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._leases: list[tuple[set[Hashable], Lease]] = []
        #: The releases of each pad that have begun, and those that have ended.
        self._begun = Counter[Hashable]()
        self._ended = Counter[Hashable]()

    def count_releases(self, pads: Iterable[Hashable]) -> dict[Hashable, int]:
        """Return the counts that `grant` needs. Call it before asking for a lease."""
        return {pad: self._ended[pad] for pad in pads}

    def has_release(self, counts: Mapping[Hashable, int]) -> bool:
        """Tell whether a release of some pads has run at any time since `count_releases`."""
        return any(self._begun[pad] != count for pad, count in counts.items())

    def grant(self, counts: Mapping[Hashable, int], lease: Lease) -> Lease:
        """Keep and return a new lease. Raises `Refused` if it has ended already."""
        with self._lock:
            if self.has_release(counts) or not lease.remaining:
                raise Refused(Cause.LAPSED, committed=True)
            self._leases = [each for each in self._leases if each[1].remaining]
            self._leases.append((set(counts), lease))
        return lease

    @contextlib.contextmanager
    def releasing(self, pads: Collection[Hashable]) -> Iterator[None]:
        """End the leases of some pads, and grant none of them during the ``with`` block."""
        with self._lock:
            self._begun.update(pads)
        self.end(pads)
        try:
            yield
        finally:
            with self._lock:
                self._ended.update(pads)

    def end(self, pads: Collection[Hashable] | None = None) -> None:
        """End each lease with one of the `pads`, or all leases."""
        for held, lease in self._leases:
            if pads is None or not held.isdisjoint(pads):
                lease.ends = min(lease.ends, lease._clock())
