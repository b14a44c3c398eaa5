"""The record of finished stages, by which a layout resumes after an interruption."""

import hashlib
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from tmesh.support.errors import InvalidInput
from tmesh.support.files import write_text


def refuse_replacement(folder: Path, cause: str) -> InvalidInput:
    """Return the error for a job that would replace a signed-off layout."""
    return InvalidInput(
        f"{folder}: its layout is signed off, and {cause}; give another --folder, or --force"
    )


class StageRunner:
    """Runs stages in `folder` one after the other, and skips those that are up to date.

    A finished stage leaves a digest of its own inputs and of those of all earlier stages. Once a
    stage runs, so do all later ones. `show` gets the lines that tell a user of the progress.
    In a folder that `is_protected`, a stage that is not up to date raises `InvalidInput`.
    """

    def __init__(
        self, folder: Path, show: Callable[[str], None], is_protected: bool = False
    ) -> None:
        self._folder = folder
        self._is_protected = is_protected
        self._show = show
        self._digest = hashlib.sha256()
        self._has_run = False

    def start_over(self, inputs: bytes) -> None:
        """Let the later stages depend only on `inputs`, and not on the stages so far."""
        self._digest = hashlib.sha256(inputs)
        self._has_run = False

    def run(self, name: str, inputs: str, outputs: Sequence[str], work: Callable[[], None]) -> None:
        """Call `work`, unless the stage `name` has made the files `outputs` from these `inputs`."""
        self._digest.update(inputs.encode())
        stamp = self._folder / f"{name}.done"
        files = [stamp, *(self._folder / output for output in outputs)]
        is_whole = all(path.exists() for path in files)
        if is_whole and not self._has_run and stamp.read_bytes() == self._format_digest().encode():
            self._show(f"{name}: up to date")
            return
        if self._is_protected:
            raise refuse_replacement(self._folder, f"its stage {name} would run again")
        self._has_run = True
        for path in files:
            path.unlink(missing_ok=True)
        self._show(f"{name} ...")
        start = time.monotonic()
        work()
        write_text(stamp, self._format_digest())
        self._show(f"{name}: done in {time.monotonic() - start:,.0f} s")

    def _format_digest(self) -> str:
        return f"{self._digest.hexdigest()}\n"
