"""The work of `tmesh fuse` for the kind *trail*: replay a log, and track its robots."""

import statistics
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from tmesh.cli.fuse_calibration import apply_settings, calibrate_log
from tmesh.cli.fuse_replay import track_log
from tmesh.cli.options import console, print_file_notes, write_json
from tmesh.cli.outputs import check_files
from tmesh.cli.report.corrected_odometry import format_odometry
from tmesh.cli.report.fused_calibration import describe_calibration, format_calibration
from tmesh.cli.report.fused_records import Record
from tmesh.cli.report.fused_trails import COMPONENTS, FusedTick, build_record, format_csv
from tmesh.cli.report.fused_trails_summary import format_summary, state_result
from tmesh.cli.report.host_work import note_host
from tmesh.cli.report.trajectories import plan_folder
from tmesh.core.devices import open_device
from tmesh.formats import TrailLog
from tmesh.formats.messages import list_names, quote_cell
from tmesh.fusion.calibration.graph import MIN_PAIRS
from tmesh.fusion.offline import choose_config
from tmesh.fusion.section import check_swarm
from tmesh.support.errors import InvalidInput
from tmesh.support.files import write_text

#: Above this median loss of the edges, in squared σ, the residuals contradict the stated noise.
_MAX_MISFIT = 1.2

#: So they do if this share of the edges are outliers in any tick. A wrong scale spoils only the
#: long edges, and those vanish once the tracker has given up their anchors.
_MAX_OUTLIERS = 0.2


class Job(NamedTuple):
    """The options of `tmesh fuse` that apply to trails once they are read."""

    files: Sequence[Path]
    every: float | None
    faults: int | None
    frame: str | None
    device: str
    config: str | None
    arithmetic: int | None
    outputs: Mapping[str, Path | None]  #: by their options
    calibrate: bool
    step: float | None  #: if the user states it


def fuse_trails(log: TrailLog, job: Job, notes: Sequence[str]) -> None:
    """Track through a log, and print and write the result at its end, or those of all ticks."""
    names, outputs, notes = log.names, job.outputs, [*log.notes, *notes]
    if job.frame is not None and job.frame not in names:
        cause = f"--frame {quote_cell(job.frame)} names no robot"
        raise InvalidInput(f"{cause}; choose among {list_names(names)}")
    tum, picture, every = outputs["--tum"], outputs["--picture"], job.every
    trajectories = plan_folder(tum, names) if tum else {}
    wanted = {f"--tum {name}": path for name, path in trajectories.items()}
    check_files({**outputs, "--tum": None, **wanted}, job.files)
    print_file_notes(notes)

    faults = (len(names) - 1) // 3 if job.faults is None else job.faults
    check_swarm(len(names), faults)
    document: Record = {"kind": "trail", "components": COMPONENTS}
    core = choose_config("trail", job.config, job.arithmetic, job.device)
    with open_device(job.device, core) as device:
        if job.calibrate:
            log, document["calibration"] = _apply_calibration(log, faults, job.step)
        times = {*log.list_ticks(log.step if tum and every is None else every)}
        replay, misfits, outliers = [], [], []
        for time, _, fused in track_log(log, times, device, faults, "ticks"):
            misfits.append(fused.misfit)
            outliers.append(len(fused.pruned))
            if picture or time in times:
                replay.append(FusedTick(time, fused, faults))
    ticks = [tick for tick in replay if tick.time in times]
    frame = names.index(job.frame) if job.frame else _choose_frame(ticks)
    records = [build_record(names, tick, frame) for tick in ticks]
    texts, remarks = format_odometry(log, ticks, frame) if tum else ({}, [])
    if tum and every is None:
        remarks.append(
            f"--tum replays the log with a tick each {log.step:g} s; --every changes that"
        )
    if not job.calibrate:
        remarks += _note_misfit(log, misfits, outliers)
    elif not document["calibration"]:
        remarks.append("--calibrate found too few poses to fit, so the noise stays as stated")
    if strays := sum(tick.fused.value is not None and not tick.has_frame(frame) for tick in ticks):
        remarks.append(f"results in another frame, as their key 'frame' tells: {strays:,}")
    remarks += _note_old_poses(log, ticks[-1])
    remarks += note_host([tick.fused for tick in ticks], job.device, device.fallbacks)
    print_file_notes(remarks)
    write_json(outputs["--json"], document | {"notes": notes + remarks, "results": records})
    if table := outputs["--output"]:
        write_text(table, format_csv(records))
    for name, path in trajectories.items():
        write_text(path, texts[name])
    if picture:
        from tmesh.cli.report.fused_trails_picture import save_trails

        save_trails(log, replay, frame, state_result(records[-1]), picture)
    if calibration := document.get("calibration"):
        console.out(format_calibration(calibration))
    console.out(format_summary(records, log, job.calibrate))


def _apply_calibration(
    log: TrailLog, faults: int, step: float | None
) -> tuple[TrailLog, Record | None]:
    if not (calibration := calibrate_log(log, faults, step)):
        return log, None
    return apply_settings(log, calibration), describe_calibration(calibration, log)


def _note_misfit(log: TrailLog, misfits: Sequence[float], outliers: Sequence[int]) -> list[str]:
    pairs = {frozenset((e.robot, e.target)) for e in log.entries if e.sort == "range"}
    if statistics.median([misfit for misfit in misfits if misfit] or [0]) > _MAX_MISFIT:
        cause = "the residuals exceed the stated noise"
    elif pairs and max(outliers) > _MAX_OUTLIERS * len(pairs):
        cause = "many edges were outliers"
    elif 0 < len(pairs) < MIN_PAIRS and not (log.sensor or log.drift):  # the fit absorbs all errors
        cause = "so few radios cannot check the default noise"
    else:
        return []
    doubt = f"{cause}, so the deviations may be too small"
    return [f"{doubt}; --calibrate estimates the noise from the log"]


def _note_old_poses(log: TrailLog, tick: FusedTick) -> list[str]:
    times = tick.fused.value.times if tick.fused.value else {}
    return [
        f"the pose of {quote_cell(log.names[agent])} is {age:,.1f} s old: its odometry ends then"
        for agent, time in times.items()
        if (age := tick.time - time) > 2 * log.step
    ]


def _choose_frame(ticks: Sequence[FusedTick]) -> int | None:
    """Return None if most maps are anchored, and else the agent that has a pose most often."""
    maps = [tick.fused.value for tick in ticks if tick.fused.value and tick.fused.value.poses]
    if maps and 2 * sum(value.anchored for value in maps) > len(maps):
        return None
    return min(statistics.multimode(agent for value in maps for agent in value.poses), default=0)
