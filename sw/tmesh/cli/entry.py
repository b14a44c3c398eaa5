"""The wrapper around every command, which handles errors, Ctrl-C and a broken standard output.

Bad input ends with one line and status 2, Ctrl-C with one line and status 130. Any other exception
is a bug: its traceback goes to a file, one line asks for a report, and the status is 1. If standard
output cannot be written, the command drops the text, finishes its work and writes its files.

A command that prints JSON also prints each such line as an object with the key `error`.
"""

import atexit
import contextlib
import errno
import io
import os
import signal
import sys
import tempfile
import traceback
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, TextIO

from tmesh.support.errors import TMeshError
from tmesh.support.extras import explain_missing_module
from tmesh.support.plugins import blame_plugin, list_loaded_plugins
from tmesh.support.progress import announce_compilation
from tmesh.support.text import escape_controls, format_json

#: Exit statuses: bad input, a bug, Ctrl-C (128 + SIGINT) and a closed pipe (128 + SIGPIPE).
BAD_INPUT, BUG, INTERRUPTED, CLOSED = 2, 1, 130, 141

#: The exit status of a genuine result on which a script must not act, such as an abort.
UNMET = 1

#: The most characters of an error message, which may quote long input.
LONGEST = 500

#: Errors of the operating system that mean a lack of space, of permission or of a usable path.
_MACHINE_ERRORS = (
    *(errno.ENOSPC, errno.EDQUOT, errno.ENOMEM, errno.EMFILE, errno.EACCES, errno.EROFS),
    *(errno.ENAMETOOLONG, errno.ELOOP, errno.ENOTDIR, errno.EEXIST),
    *(errno.EPERM, errno.ENFILE, errno.EFBIG, errno.EIO, errno.ESTALE),
)


class Interrupted(Exception):
    """Raised after Ctrl-C, with a message that says which results were kept and how to resume."""


class Unmet(Exception):
    """Ends a command that has not got what its user wanted. Its JSON also has the `fields`."""

    def __init__(self, message: str, fields: Mapping[str, Any] = {}, status: int = UNMET) -> None:
        super().__init__(message)
        self.fields = fields
        self.status = status


def guarded(work: Callable[[], int | None], as_json: bool = False) -> int:
    """Run a command and return its exit status. An error becomes one line on standard error."""
    output = _Output(sys.stdout)
    replaced, sys.stdout = sys.stdout, output  # a writer is enough
    _replace_unencodable(sys.stderr)
    try:
        with announce_compilation(_explain_wait):
            try:
                status = _run_for_status(work)
            except Unmet as end:
                status = end.status
                if output.has_succeeded:
                    cause = "Ctrl-C" if status == INTERRUPTED else end
                    _complain(f"it has committed, but its output may be incomplete: {cause}")
                else:
                    line = _complain(str(end))
                    # Ctrl-C is the ordinary end of a stream of results.
                    if as_json and not (status == INTERRUPTED and output.is_used):
                        print(format_json({"error": line, **end.fields}))
        output.flush()
    except KeyboardInterrupt:
        if not output.has_succeeded:
            raise
    finally:
        sys.stdout = replaced
    if output.has_succeeded:
        if output.error is not None and not isinstance(output.error, BrokenPipeError):
            _complain(f"it has committed, but standard output failed: {output.error.strerror}")
        status = 0
    _Output(sys.stderr).flush()  # a failure at the interpreter's exit would give the status 120
    if output.error is None or status or output.has_succeeded:
        return status
    if isinstance(output.error, BrokenPipeError):  # its reader has seen enough
        return CLOSED
    _complain(f"standard output: {output.error.strerror}")
    return BAD_INPUT


def keep_success() -> None:
    """Make the command exit with 0, whatever fails from now on, since its payment has committed."""
    if isinstance(sys.stdout, _Output):
        sys.stdout.has_succeeded = True
        atexit.register(signal.signal, signal.SIGINT, signal.SIG_IGN)


def is_output_lost() -> bool:
    """Tell whether standard output has failed. A command that prints without end must then stop."""
    return isinstance(sys.stdout, _Output) and sys.stdout.error is not None


def _explain_wait() -> None:
    # A script that reads standard error expects only the line of an error there.
    if sys.stderr is not None and sys.stderr.isatty():
        _complain("compiling kernels for this processor; that happens once, and can take a minute")


def _run_for_status(work: Callable[[], int | None]) -> int:
    """Return the status of a command's `work`. Raises `Unmet` in place of any other exception."""
    try:
        return work() or 0
    except Unmet:
        raise
    except TMeshError as error:
        message, status = str(error), BAD_INPUT
    except Interrupted as interruption:
        message, status = f"interrupted: {interruption}", INTERRUPTED
    except KeyboardInterrupt:
        message = "interrupted: nothing was written; the same command starts again"
        status = INTERRUPTED
    except SystemExit as error:
        if not (blame := blame_plugin(error)):
            raise
        message, status = blame, BAD_INPUT
    except Exception as error:
        reason = _find_outside_cause(error)
        message, status = (reason, BAD_INPUT) if reason else (_report_bug(error), BUG)
    raise Unmet(message, status=status)


def _find_outside_cause(error: Exception) -> str | None:
    """Return a message for an error that is not T-MESH's fault, or None if it is a T-MESH bug.

    Outside causes include a user's plug-in, a missing module, and a lack of memory.
    """
    if isinstance(error, MemoryError):
        return "out of memory: make the job smaller, or give it more memory"
    if reason := blame_plugin(error):
        return reason
    if isinstance(error, ModuleNotFoundError) and not (error.name or "tmesh").startswith("tmesh"):
        return explain_missing_module(str(error.name))
    if isinstance(error, ModuleNotFoundError) and "." not in (error.name or "."):
        return f"this needs {error.name}, but this copy of T-MESH lacks that extra"
    if isinstance(error, OSError) and error.errno in _MACHINE_ERRORS:
        return f"{error.filename}: {error.strerror}" if error.filename else error.strerror
    return None


def _complain(message: str) -> str:
    """Print a message as one line on standard error, if there is such a stream, and return it."""
    line = escape_controls(" ".join(filter(None, map(str.strip, message.splitlines()))))
    line = line if len(line) <= LONGEST else line[: LONGEST - 1] + "…"
    if sys.stderr is not None:
        with contextlib.suppress(OSError):
            print(f"tmesh: {line}", file=sys.stderr)
    return line


def _report_bug(error: Exception) -> str:
    """Write a bug's traceback to a file, and return a line that asks the user to report it."""
    frames = traceback.extract_tb(error.__traceback__)
    place = f" at {Path(frames[-1].filename).name}:{frames[-1].lineno}" if frames else ""
    # A plug-in that returns a wrong value raises nothing itself.
    suspects = ", ".join(list_loaded_plugins())
    culprit = f" of T-MESH or of the plug-in {suspects}" if suspects else ""
    line = f"this is a bug{culprit}: {type(error).__name__}: {error}{place}"
    try:
        handle, name = tempfile.mkstemp(prefix="tmesh-bug-", suffix=".txt")
        os.close(handle)
        text = f"{sys.argv}\n{''.join(traceback.format_exception(error))}"
        Path(name).write_text(text, encoding="utf-8", errors="replace")
    except OSError:
        return f"{line[: LONGEST // 2]}; please report it with the command"
    return f"{line[: LONGEST // 2]}; please report it with {name}"


def _replace_unencodable(stream: TextIO | None) -> None:
    """Make a stream write question marks for characters that its encoding lacks."""
    if isinstance(stream, io.TextIOWrapper):
        stream.reconfigure(errors="replace")


class _Output:
    """Standard output that never raises: it drops what cannot be written, and `error` says why."""

    def __init__(self, stream: TextIO | None) -> None:
        self.error: OSError | None = None
        self.is_used = False
        self.has_succeeded = False
        # A process may have been started without a standard output.
        self._stream = stream or io.StringIO()
        _replace_unencodable(self._stream)

    def write(self, text: str) -> int:
        """Write text, or drop it if the stream has failed."""
        self.is_used |= bool(text)
        self._attempt(lambda: self._stream.write(text))
        return len(text)

    def flush(self) -> None:
        """Flush the stream, unless it has failed."""
        self._attempt(self._stream.flush)

    def _attempt(self, action: Callable[[], object]) -> None:
        if self.error is not None:
            return
        try:
            action()
        except OSError as error:
            self.error = error
            # The interpreter flushes the buffer in the end, and would fail again.
            with contextlib.suppress(OSError, ValueError):
                number, nowhere = self._stream.fileno(), os.open(os.devnull, os.O_WRONLY)
                os.dup2(nowhere, number)
                os.close(nowhere)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)
