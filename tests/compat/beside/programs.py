"""Two programs with default settings, which run with any release from a4464efa on.

As a script, this fuses the missions of the given seeds, and prints a line of JSON for each. That
has the `keys` of the output, and for each tick the robot whose `frame` it uses, and the `poses`.
"""

import contextlib
import io
import json
import sys
import tempfile
from pathlib import Path

import numpy as np
from scipy.spatial.transform import Rotation

import tmesh
from tests.compat.beside.missions import EVERY, draw_mission
from tmesh.cli.main import main


def run_program(mission):
    """Return the output of the mission's program, as JSON has it."""
    call = call_command if mission.traits["command"] else call_library
    return json.loads(json.dumps(call(mission)))


def call_library(mission):
    trails = [tmesh.Trail(flat=not mission.traits["flies"]) for _ in mission.truth[0]]
    for trail in trails:
        for name, point in mission.anchors.items():
            trail.add_anchor(name, point)
    ticks, fused = {}, None
    for time, odometry in zip(mission.times, mission.odometry, strict=True):
        for trail, pose in zip(trails, odometry, strict=True):
            trail.add_odometry(time, pose)
        for _, robot, target, numbers in (row for row in mission.measurements if row[0] == time):
            if target is None:
                trails[robot].add_height(time, *numbers)
            elif len(numbers) == 1:
                trails[robot].add_range(time, target, *numbers)
            else:
                trails[robot].add_sighting(time, target, numbers)
        if time >= 30 and time % 5 == 0:
            fused, frame = tmesh.fuse(trails, previous=fused), None
            if (value := fused.value) and value.poses and not value.anchored:
                value = value.in_odometry_of(frame := min(value.poses))
            poses = {
                robot: [*pose.translation, measure_yaw(pose.rotation)]
                for robot, pose in (value.poses if value else {}).items()
            }
            ticks[time] = {"frame": frame, "poses": poses}
    return {"keys": [], "ticks": ticks}


def call_command(mission):
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        words = ["fuse", *write_tables(mission), "--every", str(EVERY), "--json", "out.json"]
        with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
            if main(words):
                return {"keys": [], "ticks": {}}
        document = json.loads(Path("out.json").read_bytes())
    keys, ticks = document.keys() - {"calibration"}, {}  # that one depends on the log
    for result in document["results"]:
        agents, poses = (result["value"] or {}).get("agents", {}), {}
        keys |= {*result, *(f"value.{key}" for key in result["value"] or ())}
        for name, pose in agents.items():
            if len(pose or ()) == 7:
                yaw = measure_yaw(Rotation.from_quat(pose[3:], scalar_first=True))
                poses[int(name[1:])] = [*pose[:3], yaw]
        frame = int(result["frame"][1:]) if result["frame"] else None
        ticks[float(result["group"]["time"])] = {"frame": frame, "poses": poses}
    return {"keys": sorted(keys), "ticks": ticks}


def write_tables(mission):
    """Write the log into the working folder, and return the arguments that name it."""
    tables = {
        "odometry": ["time,agent,frame_id,x,y,z,yaw_rad"],
        "height": ["time,agent,height"],
        "range": ["time,agent,target,range"],
        "sighting": ["time,agent,target,x,y,z"],
        "anchors": ["id,x,y,z"],
    }

    def add_row(table, labels, numbers):
        tables[table].append(",".join([*map(str, labels), *(f"{x:.4f}" for x in numbers)]))

    for time, poses in zip(mission.times, mission.odometry, strict=True):
        for robot, pose in enumerate(poses):
            add_row("odometry", [time, f"r{robot}", mission.traits["frame"]], pose)
    for time, robot, target, numbers in mission.measurements:
        if target is None:
            add_row("height", [time, f"r{robot}"], numbers)
        else:
            ends = f"r{robot}", target if target in mission.anchors else f"r{target}"
            add_row("range" if len(numbers) == 1 else "sighting", [time, *ends], numbers)
    for name, point in mission.anchors.items():
        add_row("anchors", [name], point)
    for name, lines in tables.items():
        if lines[1:]:
            Path(f"{name}.csv").write_text("\n".join(lines) + "\n", encoding="utf-8")
            yield from ["--anchors"] * (name == "anchors") + [f"{name}.csv"]


def measure_yaw(rotation):
    x, y, _ = rotation.apply([1, 0, 0])
    return np.arctan2(y, x)


if __name__ == "__main__":
    for seed in map(int, sys.argv[1:]):
        print(json.dumps(run_program(draw_mission(seed))), flush=True)
