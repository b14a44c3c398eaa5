"""The cache of builds: simulators, netlists, libraries of cells and bitstreams."""

import contextlib
import hashlib
import shutil
from collections.abc import Callable
from pathlib import Path

from tmesh.support.errors import FileError, ToolError
from tmesh.support.files import cache_folder, named, replacing
from tmesh.support.locks import hold_lock


def cached_build(
    name: str, inputs: object, make: Callable[[Path], Path], cache: Path | None = None
) -> Path:
    """Return the product of `make`, and call it only if the folder `cache` lacks that product.

    `make` gets an empty folder, and returns a file in it or the folder itself. The product is then
    renamed to `name` with a digest of ``repr(inputs)``, so an interrupted build leaves none. Builds
    of the same product wait for each other. `cache` defaults to the user's cache.

    After a `ToolError`, the folder stays for inspection until the next build. Raises `FileError` if
    a file operation fails.
    """
    digest = hashlib.sha256(repr(inputs).encode()).hexdigest()[:24]
    target = (cache or cache_folder()) / name
    target = target.with_stem(f"{target.stem}-{digest}")
    with named(target):
        if not target.exists():
            target.parent.mkdir(parents=True, exist_ok=True)
            # The lock's file stays, since a waiting process could lock one that is already deleted.
            with hold_lock(target.with_suffix(".lock")):
                if not target.exists():
                    _build(target, make)
    return target


def _build(target: Path, make: Callable[[Path], Path]) -> None:
    for stale in target.parent.glob("*.building"):
        # The folder of a running build stays, and so does that of another user.
        with contextlib.suppress(OSError), hold_lock(stale.with_suffix(".lock"), timeout=0):
            shutil.rmtree(stale)
    folder = target.with_suffix(".building")
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, folder, ignore_errors=True)
        try:
            product = make(folder)
        except ToolError:
            cleanup.pop_all()
            raise
        except FileNotFoundError as error:  # an input is missing, and not the product
            raise FileError.of(error, error.filename or target) from None
        with replacing(target) as new:
            product.rename(new)
