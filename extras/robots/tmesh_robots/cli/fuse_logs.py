"""Reads the files of `tmesh fuse` that may be logs or bags."""

from functools import partial
from pathlib import Path

from tmesh.cli.fuse_questions import FileContents
from tmesh.formats import ReadOptions, read_questions
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.bags.files import is_bag, list_files
from tmesh_robots.poses.bags.trails import list_bag_options
from tmesh_robots.poses.logs.files import find_trails, read_trails
from tmesh_robots.poses.logs.log import TrailLog
from tmesh_robots.poses.replay import read_log


def read_files(
    files: list[Path], options: ReadOptions, topics: list[str], refusal: InvalidInput | None
) -> FileContents:
    """Read questions or trails. `refusal` tells why the files are no plain table, if that is known.

    Without `--kind`, trails come last, so that a file which fits another kind keeps that kind.
    """
    has_bags = bool(topics) or any(map(is_bag, files))
    is_log = has_bags or options.every is not None
    read = partial(read_log, files, topics=topics) if is_log else partial(read_questions, files)
    given = list_bag_options(options) + ["--anchors"] * (options.anchors is not None)
    given += ["--radios"] * bool(options.radios) + ["--axes"] * bool(options.axes)
    if given and options.kind not in (None, "trail"):
        raise InvalidInput(f"{given[0]} is for trails; leave out that option, or --kind")
    log: TrailLog | None
    if options.kind == "trail" or given:
        log = read_trails(files, options, topics)
    else:
        try:
            if refusal and not is_log:
                raise refusal
            return FileContents(read(options), read, is_log, _list_inputs(files))
        except InvalidInput:
            can_reread = all(file.is_file() or file.is_dir() for file in files)  # unlike a pipe
            is_open = can_reread and not (options.kind or has_bags)
            if not (log := find_trails(files, options) if is_open else None):
                raise
    anchors = [Path(options.anchors)] if options.anchors else []
    return FileContents(log, read, is_log, _list_inputs(files + anchors))


def _list_inputs(paths: list[Path]) -> list[Path]:
    return [file for path in paths for file in list_files(path)]
