"""Every error that T-MESH raises on purpose: one ``except TMeshError`` catches them all.

::

    TMeshError
    ├── InvalidInput (ValueError)       an argument, file or received bytes break a rule
    │   ├── InvalidMessage              a malformed message between agents that sync records
    │   ├── InvalidCertificate          a certificate that proves nothing
    │   ├── UnknownVersion              stored data in a format that this release does not know
    │   └── CorruptJournal              damage to a journal that no interrupted write explains
    ├── FileError (OSError)             a result, journal or cache that cannot be read or written
    ├── NotSupported (RuntimeError)     a block that this configuration lacks
    │   └── ToleranceExceeded           a core's result that is too far from that of float64
    ├── EngineError (RuntimeError)      a core that refuses a command, or has the wrong build
    │   └── WrongBits                   a device whose result differs from that of `model`
    ├── LinkError (ConnectionError)     a board that is gone or does not answer
    │   ├── TakenOver                   a board that another host now uses
    │   └── WrongWordSize               a board whose words are not those of the configuration
    ├── SimulationError (RuntimeError)  a simulation that stops making progress
    └── ToolError (RuntimeError)        a compiler, simulator or synthesis tool that fails

Most also derive from the built-in exception in parentheses, so code that knows only that one still
works. The ledger's `tmesh.payments.Refused` and `tmesh.payments.MayStillCommit` are further
subclasses of `TMeshError`. Any other exception is a bug in T-MESH.
"""

from typing import Any


class TMeshError(Exception):
    """The base class of every error that T-MESH raises on purpose."""


class InvalidInput(TMeshError, ValueError):
    """An argument, a user's file or received bytes break a rule.

    The message names the argument or file, the rule and the value that breaks it.
    """


class InvalidMessage(InvalidInput):
    """A malformed or non-canonical message in a set reconciliation.

    That is the exchange in which two agents find the records that only one of them holds.
    """


class InvalidCertificate(InvalidInput):
    """A certificate that is malformed, or lacks the valid signatures of a quorum."""


class UnknownVersion(InvalidInput):
    """Stored data in a format that this release does not know; the file is left untouched."""

    @classmethod
    def of(cls, what: str, version: object) -> "UnknownVersion":
        """Build the error for stored data `what`, such as a journal, with an unknown `version`."""
        return cls(f"{what} of unknown version {version}: use the T-MESH that wrote it")


class CorruptJournal(InvalidInput):
    """A journal file is damaged, and not just by a crash during a write. It is left untouched."""


class FileError(TMeshError, OSError):
    """A result, journal or cache cannot be read or written; the message says which, and why."""

    @classmethod
    def of(cls, error: OSError, path: object) -> "FileError":
        """Wrap an ``OSError`` in an error that names `path` and keeps the `errno`."""
        wrapped = cls(f"{path}: {error.strerror or error}")
        wrapped.errno = error.errno
        return wrapped


class NotSupported(TMeshError, RuntimeError):
    """A core, a node or the installation lacks what a call needs, such as a unit or a package."""


class ToleranceExceeded(NotSupported):
    """A result is further from that of float64 than the `tolerance` of `tmesh.open_core` allows.

    `result` is what the call would have returned in float64.
    """

    result: Any


class EngineError(TMeshError, RuntimeError):
    """The engine refused a command, or its build or configuration is not the expected one."""


class WrongBits(EngineError):
    """A device's result differs from that of `model`."""


class LinkError(TMeshError, ConnectionError):
    """A board or a node is unreachable or answers wrongly. Open a core again to reset it."""


class TakenOver(LinkError):
    """Another host has begun a session with the Ethernet board."""


class WrongWordSize(LinkError):
    """The board's words have another size than the host expects. `bits` is the board's size."""

    bits: int


class SimulationError(TMeshError, RuntimeError):
    """A simulation stopped making progress, or cannot continue."""


class ToolError(TMeshError, RuntimeError):
    """A compiler, simulator or synthesis tool is missing or failed; the message has the remedy."""
