"""Two programs with default settings, which run with any release from 88a200c2 on.

As a script, this fuses the missions of the given seeds, and prints a line of JSON for each. That
has the `keys` of the output. For each tick, it has the robot whose `frame` is used, the `suspects`,
and by robot the `poses`, their `sigmas` and their `levels`, in metres and radians.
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
    return json.loads(json.dumps(call(mission)), parse_float=lambda text: round(float(text), 5))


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
        if time >= (10 if mission.traits["early"] else 30) and time % 5 == 0:
            fused = tmesh.fuse(trails, previous=fused)
            ticks[time] = describe_map(fused.value)
    return {"keys": [], "ticks": ticks}


def describe_map(value):
    tick = {"frame": None, "poses": {}, "sigmas": {}, "levels": {}, "suspects": []}
    if not value:
        return tick
    if value.poses and not value.anchored:
        tick["frame"] = min(value.poses)
        value = value.in_odometry_of(tick["frame"])
    for robot, pose in value.poses.items():
        tick["poses"][robot] = [*pose.translation, measure_yaw(pose.rotation)]
        tick["sigmas"][robot] = [*np.sqrt(value.covariances[robot].diagonal())]
    return tick | {"levels": value.protection, "suspects": value.suspects}


def describe_record(result):
    tick, value = describe_map(None), result["value"] or {}
    for name, (*metres, degrees) in result["deviations"].items():
        robot, pose = int(name[1:]), value["agents"][name]
        yaw = measure_yaw(Rotation.from_quat(pose[3:], scalar_first=True))
        tick["poses"][robot] = [*pose[:3], yaw]
        tick["sigmas"][robot] = [*metres, np.radians(degrees)]
        if level := value["protection"].get(name):
            tick["levels"][robot] = [level[key] for key in ("horizontal", "vertical", "heading")]
    tick["suspects"] = [int(name[1:]) for name in value.get("suspects", ())]
    return tick | {"frame": int(result["frame"][1:]) if result["frame"] else None}


def call_command(mission):
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        words = ["fuse", *write_tables(mission), "--every", str(EVERY), "--json", "out.json"]
        with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
            if main(words):
                return {"keys": [], "ticks": {}}
        document = json.loads(Path("out.json").read_bytes())
    keys, ticks = document.keys() - {"calibration"}, {}  # that one depends on the log
    for result in document["results"]:
        keys |= {*result, *(f"value.{key}" for key in result["value"] or ())}
        ticks[float(result["group"]["time"])] = describe_record(result)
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
