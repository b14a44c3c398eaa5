"""Reads the files of `tmesh fuse` that may be logs or bags, and has them fused."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from tmesh.cli.fuse_extensions import FuseJob, note_idle
from tmesh.cli.options import split_commas
from tmesh.formats import EvidenceTable, ReadOptions, read_questions
from tmesh.support.errors import InvalidInput
from tmesh_robots.cli.fuse_poses import PoseFusion, check_picture
from tmesh_robots.poses.bags.files import is_bag, list_files
from tmesh_robots.poses.bags.trails import list_bag_options
from tmesh_robots.poses.logs.files import find_trails, read_trails
from tmesh_robots.poses.logs.log import TrailLog
from tmesh_robots.poses.replay import read_log

if TYPE_CHECKING:
    from tmesh_robots.cli.fuse_options import PoseOptions


class FileContents(NamedTuple):
    """What the files of `tmesh fuse` hold. The other fields are as in `PoseFusion`."""

    questions: list[EvidenceTable] | TrailLog
    read: Callable[[ReadOptions], list[EvidenceTable]]
    is_log: bool
    inputs: list[Path]


def fuse_files(job: FuseJob, own: "PoseOptions", refusal: InvalidInput | None) -> None:
    """Fuse the questions or the trails in a job's files, with the robots' `own` options."""
    topics = split_commas(own.topics)
    questions, read, is_log, inputs = _read_files(job.files, job.options, topics, refusal)
    if isinstance(questions, list):
        fusion = PoseFusion(
            questions, job, read=read, inputs=inputs, frame=own.frame, is_log=is_log
        )
        return fusion.run(own.list_idle(fusion.kind))
    from tmesh_robots.cli.fuse_trails import Job, fuse_trails  # it loads RELAX

    job.check_frame_options("trail")
    check_picture(own.picture, [], is_log)
    trail_job = Job(
        files=inputs,
        every=own.every,
        faults=job.faults,
        frame=own.frame,
        device=job.device,
        config=job.config,
        outputs=job.outputs,
        calibrate=own.calibrate,
        step=own.step,
        radios=job.options.radios,
    )
    idle = [*job.list_idle("trail"), *own.list_idle("trail")]
    fuse_trails(questions, trail_job, note_idle(idle, "trail"))


def _read_files(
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
