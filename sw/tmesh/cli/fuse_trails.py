"""The work of `tmesh fuse` for the kind *trail*: replay a log, and track its robots."""

import statistics
from collections.abc import Iterator, Mapping, Sequence, Set
from pathlib import Path
from typing import NamedTuple

from tmesh.cli.options import console, print_file_notes, write_json
from tmesh.cli.outputs import check_files
from tmesh.cli.report.corrected_odometry import format_odometry
from tmesh.cli.report.fused_trails import COMPONENTS, FusedTick, build_record, format_csv
from tmesh.cli.report.fused_trails_summary import format_summary, state_result
from tmesh.cli.report.host_work import note_host
from tmesh.cli.report.trajectories import plan_folder
from tmesh.cli.report.watch import watched
from tmesh.core.devices import Device, open_device
from tmesh.formats import TrailLog
from tmesh.formats.messages import list_names, quote_cell
from tmesh.fusion.offline import choose_config, fuse
from tmesh.fusion.trails.odometry import KEPT_INSTANTS
from tmesh.support.errors import InvalidInput
from tmesh.support.files import write_text

#: The most keyframes between two ticks of the tracker, whatever the rate of the output.
_KEYFRAMES_PER_TICK = 5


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


def fuse_trails(log: TrailLog, job: Job, notes: Sequence[str]) -> None:
    """Track through a log, and print and write the result at its end, or those of all ticks."""
    names, outputs, notes = log.names, job.outputs, [*log.notes, *notes]
    if job.frame is not None and job.frame not in names:
        cause = f"--frame {quote_cell(job.frame)} names no robot"
        raise InvalidInput(f"{cause}; choose among {list_names(names)}")
    tum, picture, every = outputs["--tum"], outputs["--picture"], job.every
    if tum and every is None:
        every = log.step
        notes.append(f"--tum replays the log with a tick each {every:g} s; --every changes that")
    trajectories = plan_folder(tum, names) if tum else {}
    wanted = {f"--tum {name}": path for name, path in trajectories.items()}
    check_files({**outputs, "--tum": None, **wanted}, job.files)
    print_file_notes(notes)

    core = choose_config("trail", job.config, job.arithmetic, job.device)
    with open_device(job.device, core) as device:
        ticks = list(_fuse_ticks(log, {*log.list_ticks(every)}, device, job.faults))
    frame = names.index(job.frame) if job.frame else _choose_frame(ticks)
    records = [build_record(names, tick, frame) for tick in ticks]
    texts, remarks = format_odometry(log, ticks, frame) if tum else ({}, [])
    if strays := sum(tick.fused.value is not None and not tick.has_frame(frame) for tick in ticks):
        remarks.append(f"results in another frame, as their key 'frame' tells: {strays:,}")
    remarks += _note_old_poses(log, ticks[-1])
    remarks += note_host([tick.fused for tick in ticks], job.device, device.fallbacks)
    print_file_notes(remarks)
    document = {"kind": "trail", "components": COMPONENTS, "notes": notes + remarks}
    write_json(outputs["--json"], document | {"results": records})
    if table := outputs["--output"]:
        write_text(table, format_csv(records))
    for name, path in trajectories.items():
        write_text(path, texts[name])
    if picture:
        from tmesh.cli.report.fused_trails_picture import save_trails

        save_trails(log, ticks[-1], frame, state_result(records[-1]), picture)
    console.out(format_summary(records, log))


def _fuse_ticks(
    log: TrailLog, wanted: Set[float], device: Device, faults: int | None
) -> Iterator[FusedTick]:
    """Track through the log, and yield the ticks at the `wanted` times."""
    faults = (len(log.names) - 1) // 3 if faults is None else faults
    times, fused = list(_plan_ticks(log, wanted)), None
    with watched("ticks", len(times)) as show:
        for done, (time, trails) in enumerate(zip(times, log.replay(times), strict=True), 1):
            fused = fuse(trails, faults, device, previous=fused)
            if time in wanted:
                starts = {n: t.to_report().times[0] / 1000 for n, t in enumerate(trails) if t}
                yield FusedTick(time, fused, faults, starts)
            show(done, f"{done:,} of {len(times):,}")


def _plan_ticks(log: TrailLog, wanted: Set[float]) -> Iterator[float]:
    """Yield the `wanted` times, and those between them that the tracker needs.

    The first extra tick waits for a full window. A pause of all odometry gets none.
    """
    stamps = {entry.time for entry in log.entries if entry.sort == "odometry"}
    due = min(stamps) + KEPT_INSTANTS * log.step
    for time in sorted(stamps | wanted):
        if time in wanted or time >= due:
            yield time
            due = time + _KEYFRAMES_PER_TICK * log.step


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
