"""File helpers: the cache folder, atomic writes, and bounded reads of users' files."""

import contextlib
import errno
import io
import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Protocol

from tmesh.support.errors import FileError, InvalidInput, TMeshError

SAVE_AS_UTF8 = 'save the file in UTF-8, which a spreadsheet calls "CSV UTF-8"'


def locate_cache() -> Path:
    """Return the absolute path of the folder that caches builds. It may not exist.

    ``TMESH_CACHE`` names it, else it is ``tmesh`` in ``XDG_CACHE_HOME``, else in ``.cache`` of the
    home folder. An empty variable counts as unset, and so does a relative ``XDG_CACHE_HOME`` (XDG
    Base Directory Specification 0.8).

    Raises `FileError` if the path needs a home folder that is unknown.
    """
    chosen, shared = os.environ.get("TMESH_CACHE"), Path(os.environ.get("XDG_CACHE_HOME") or ".")
    try:
        if chosen:
            folder = Path(chosen).expanduser()
        elif shared.is_absolute():
            folder = shared / "tmesh"
        else:
            folder = Path(os.environ.get("HOME") or _find_home(), ".cache/tmesh")
    except RuntimeError, KeyError:
        what = f"{chosen}: no such user" if chosen else "this user has no home folder"
        raise FileError(f"cache folder: {what}: set TMESH_CACHE to a folder") from None
    return folder.absolute()


def _find_home() -> Path:
    """Return the user's home folder. On Unix, `Path.home` would take an empty HOME for the root."""
    try:
        import pwd
    except ImportError:  # Windows
        return Path.home()
    return Path(pwd.getpwuid(os.getuid()).pw_dir)


def cache_folder() -> Path:
    """Create and return the folder of `locate_cache`. Raises `FileError` unless it is writable."""
    folder = locate_cache()
    try:
        folder.mkdir(parents=True, exist_ok=True)
        reason = "" if os.access(folder, os.W_OK | os.X_OK) else "it cannot be written"
    except OSError as error:
        reason = str(error.strerror)
    if reason:
        raise FileError(f"cache folder {folder}: {reason}: set TMESH_CACHE to another folder")
    return folder


@contextlib.contextmanager
def replacing(path: Path) -> Iterator[Path]:
    """Yield a temporary path to write to, which replaces `path` if the ``with`` block succeeds.

    The replacement is atomic, and synced to survive a power failure. It keeps the old file's
    permissions, follows symbolic links, and creates missing folders.

    Devices, pipes and files that cannot be replaced, such as mount points, are overwritten in place
    instead. Raises `FileError`, naming `path`.
    """
    with named(path):
        special = path.exists() and not path.is_file()
        target = path if special else path.resolve()
        _make_folders(target.parent)
        beside = None if special else target.parent
        with tempfile.TemporaryDirectory(dir=beside, prefix=".tmesh-") as folder:
            new = Path(folder, path.name)
            yield new
            if special:
                target.write_bytes(new.read_bytes())
                return
            # Without this, a power failure could leave the new name on an empty file.
            _sync_if_possible(new)
            if target.exists():
                shutil.copymode(target, new)
            try:
                new.replace(target)
            except OSError:
                shutil.copyfile(new, target)
                _sync_if_possible(target)
        _sync_if_possible(target.parent)


def _make_folders(folder: Path) -> None:
    """Create a folder and its missing parents, and sync them to survive a power failure."""
    missing = [path for path in (folder, *folder.parents) if not path.exists()]
    folder.mkdir(parents=True, exist_ok=True)
    for path in missing:
        _sync_if_possible(path.parent)


def _sync_if_possible(path: Path) -> None:
    """Sync a file or folder, unless it is write-only or its file system cannot sync it."""
    try:
        _sync_path(path)
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EINVAL, errno.ENOTSUP):
            raise


def check_writable(path: Path) -> None:
    """Raise `FileError` if `path` cannot be written, so that a long command fails early."""
    with named(path):
        _make_folders(path.parent)
        if path.is_dir():
            raise FileError(f"{path}: it is a folder")
        if path.is_file():
            os.close(os.open(path, os.O_WRONLY))
        elif not path.exists():
            with contextlib.suppress(FileNotFoundError):
                path.stat()  # raises for a loop of links, which `exists` hides
            with tempfile.TemporaryFile(dir=path.parent):
                pass


@contextlib.contextmanager
def named(path: Path) -> Iterator[None]:
    """Turn an ``OSError`` in the block into a `FileError` that names `path`."""
    try:
        yield
    except TMeshError:  # some of which are OSErrors
        raise
    except OSError as error:
        raise FileError.of(error, path) from None


def sync_folder(folder: Path) -> None:
    """Sync a folder, so that files created or renamed in it survive a power failure."""
    _sync_path(folder)


def _sync_path(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def read_at_most(path: Path, most: int) -> bytes:
    """Read a user's file or pipe. Raises `InvalidInput` if unreadable or over `most` bytes."""
    data = bytearray()
    try:
        with path.open("rb") as file:
            while part := file.read(1 << 16):  # a long read takes its memory before it begins
                data += part
                if len(data) > most:
                    raise InvalidInput(f"{path}: over {most:,} bytes")
    except OSError as error:
        raise InvalidInput(f"{path}: {error.strerror or error}") from None
    return bytes(data)


def decode_text(path: Path, data: bytes) -> str:
    """Decode a user's file as UTF-8, to text with Unix line ends and without a byte-order mark.

    Raises `InvalidInput`, with `path` and the line, for any other encoding. No reader guesses one,
    because a wrong code page garbles names without an error.
    """
    try:
        text = io.TextIOWrapper(io.BytesIO(data), "utf-8-sig").read()
    except UnicodeDecodeError as error:
        line = len(error.object[: error.start + 1].splitlines())
        cause = f"byte {error.object[error.start]:#04x} is not UTF-8"
    else:
        if "\0" not in text:
            return text
        line = text.count("\n", 0, text.index("\0")) + 1
        cause = "the text holds a NUL character, so it is damaged or not UTF-8"
    raise InvalidInput(f"{path}: line {line}: {cause}; {SAVE_AS_UTF8}")


def peek_bytes(path: Path) -> bytes:
    """Return the first bytes of a file, or those that its first hexadecimal digits stand for.

    The digits count in any encoding, so that the file's own reader gets to refuse a wrong one. A
    pipe gives nothing, since it cannot be rewound. Raises `FileError`.
    """
    if not path.is_file():
        return b""
    with named(path), path.open("rb") as file:
        head = file.read(512)
    digits = re.match(rb"(?:[0-9a-fA-F]{2})+", re.sub(rb"[\s\0\xbb-\xff]", b"", head))
    return bytes.fromhex(digits[0].decode()) if digits else head


def write_text(path: str | Path, text: str) -> None:
    """Write `text` to a file in UTF-8, and sync it to survive a power failure.

    The file is replaced atomically where possible; a pipe or device is written in place. Raises
    `FileError` if `path` cannot be written.
    """
    with replacing(Path(path)) as new:
        # The text may quote a file name that is no UTF-8.
        new.write_text(text, encoding="utf-8", errors="backslashreplace")


class Digest(Protocol):
    """The part of a `hashlib` hash object that `digest_sources` needs."""

    def update(self, data: bytes, /) -> None:
        """Feed more bytes into the hash."""


def digest_sources(digest: Digest, source: Path) -> None:
    """Feed `digest` the name and content of a Python file, or of every Python file in a folder."""
    for path in sorted(source.rglob("*.py")) if source.is_dir() else [source]:
        digest.update(path.relative_to(source.parent).as_posix().encode())
        digest.update(path.read_bytes())
