"""Runs a release beside the working tree, and fails if that loses right poses, a tick or a key.

Each mission goes through the library or `tmesh fuse`, with default settings. A few poses lie at a
threshold and change with any bit, so 1 % of all may be lost, and a fifth of one mission's.
"""

import argparse
import hashlib
import io
import json
import os
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import NamedTuple

import numpy as np

from tests.compat.beside.missions import draw_mission
from tmesh.support.files import cache_folder

LAST_RELEASE = "88a200c2"

HERE = Path(__file__).parent
ROOT = HERE.parents[2]

#: A pose is right within these metres and radians. It is lost if absent, or twice as far off.
METRES, RADIANS = 0.3, np.radians(10)


class Loss(NamedTuple):
    """The release's right poses in one mission, and what the working tree lacks and adds."""

    right: int
    wrong: int  #: the other poses of the release
    lost: int
    gained: int
    missing: list  #: ticks and keys

    @property
    def is_break(self):
        """Whether the mission loses too much. A few right poses among wrong ones were luck."""
        return bool(self.missing) or 5 * self.lost > self.right >= self.wrong


def has_release(commit):
    command = ["git", "cat-file", "-e", f"{commit}^{{commit}}"]
    return subprocess.run(command, cwd=ROOT, capture_output=True).returncode == 0


def run_programs(source, seeds):
    """Yield the output for each seed, from the package in the folder `source`."""
    command = [sys.executable, "-m", "tests.compat.beside.programs", *map(str, seeds)]
    environment = os.environ | {"PYTHONPATH": str(source), "OPENBLAS_NUM_THREADS": "1"}
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, env=environment) as process:
        yield from map(json.loads, process.stdout)
    if process.returncode:
        raise RuntimeError(f"the programs failed with {source}")


def run_release(commit, seeds):
    """Return a release's output for each seed. The cache keeps its source and these outputs.

    Copies of CI's outputs lie beside this file, so that CI need not compile the release's kernels.
    """
    name = subprocess.check_output(["git", "rev-parse", commit], cwd=ROOT, text=True).strip()
    if not (folder := cache_folder() / f"release-{name[:12]}").exists():
        archive = subprocess.check_output(["git", "archive", commit, "sw"], cwd=ROOT)
        with tarfile.open(fileobj=io.BytesIO(archive)) as files:
            files.extractall(partial := folder.with_suffix(f".{os.getpid()}"), filter="data")
        partial.rename(folder)
    texts = b"".join((HERE / name).read_bytes() for name in ("missions.py", "programs.py"))
    paths = {s: folder / f"{hashlib.sha256(texts).hexdigest()[:12]}-{s}.json" for s in seeds}
    copies = {seed: HERE / folder.name / path.name for seed, path in paths.items()}
    paths |= {seed: copy for seed, copy in copies.items() if copy.exists()}
    wanted = [seed for seed in seeds if not paths[seed].exists()]
    for seed, output in zip(wanted, run_programs(folder / "sw", wanted), strict=True):
        paths[seed].write_text(json.dumps(output), encoding="utf-8")
    return [json.loads(path.read_bytes()) for path in paths.values()]


def measure_errors(mission, output):
    """Return each honest pose's error by tick and robot, in multiples of what is right."""
    errors = {}
    for time, tick in output["ticks"].items():
        poses = {int(robot): np.array(pose) for robot, pose in tick["poses"].items()}
        robots, frame = [robot for robot in poses if robot in mission.honest], tick["frame"]
        if len(robots) < (1 if frame is None else 2):
            continue
        estimated = np.array([poses[robot] for robot in robots])
        true = mission.look_up(mission.truth, float(time))[robots]
        if frame is not None:
            # A robot's odometry drifts, so only its own pose tells whether that frame is meant.
            own = mission.look_up(mission.odometry, float(time))[frame]
            if (
                frame in poses
                and np.linalg.norm(poses[frame][:2] - own[:2] / mission.traits["scale"]) > 1
            ):
                continue
            estimated = align_poses(estimated, true)
        metres = np.linalg.norm((estimated - true)[:, :3], axis=1)
        radians = abs(np.angle(np.exp(1j * (estimated - true)[:, 3])))
        for robot, error in zip(
            robots, np.maximum(metres / METRES, radians / RADIANS), strict=True
        ):
            errors[time, robot] = error
    return errors


def align_poses(estimated, true):
    """Rotate the `estimated` poses about z and shift them onto the `true` positions."""
    a, b = ((poses - poses.mean(axis=0))[:, :2] @ [1, 1j] for poses in (estimated, true))
    angle = np.angle(b @ a.conj())
    level = a * np.exp(1j * angle)
    moved = np.column_stack([level.real, level.imag, estimated[:, 2] - estimated[:, 2].mean()])
    return np.column_stack([moved + true[:, :3].mean(axis=0), estimated[:, 3] + angle])


def judge_outputs(mission, old, new):
    before, after = measure_errors(mission, old), measure_errors(mission, new)

    def count_lost(before, after):
        return sum(error < 1 and after.get(key, np.inf) > 2 for key, error in before.items())

    missing = [key for part in ("ticks", "keys") for key in old[part] if key not in new[part]]
    if not any(tick["poses"] for tick in new["ticks"].values()):  # those count as lost poses
        missing = [key for key in missing if not key.startswith("value.")]
    right = sum(error < 1 for error in before.values())
    lost, gained = count_lost(before, after), count_lost(after, before)
    return Loss(right, len(before) - right, lost, gained, missing)


def compare_outputs(seeds, old, new):
    """Print the missions that break and the totals, and tell whether the `new` outputs pass."""
    missions = [draw_mission(seed) for seed in seeds]
    losses = [judge_outputs(*each) for each in zip(missions, old, new, strict=True)]
    for seed, mission, loss in zip(seeds, missions, losses, strict=True):
        if loss.is_break:
            traits = ", ".join(f"{key} {value}" for key, value in mission.traits.items() if value)
            lacks = f", and lacks {', '.join(loss.missing)}" * bool(loss.missing)
            print(f"  seed {seed} loses {loss.lost} of {loss.right} poses{lacks}: {traits}")
    right, _, lost, gained = (sum(loss[n] for loss in losses) for n in range(4))
    breaks, share = sum(loss.is_break for loss in losses), lost / max(right, 1)
    print(f"  of {right:,} right poses, {lost:,} are lost ({share:.2%}); {gained:,} are new")
    wrong = [
        sum(
            error > 2
            for each in zip(missions, outputs, strict=True)
            for error in measure_errors(*each).values()
        )
        for outputs in (old, new)
    ]
    print(f"  {wrong[1]:,} poses are twice as far off as a right one, against {wrong[0]:,}")
    print(f"  of {len(seeds):,} missions, {breaks:,} lose over a fifth, a tick or a key")
    return not breaks and share < 0.01


def main(arguments=None):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("releases", nargs="*", default=[LAST_RELEASE], help="commits")
    parser.add_argument("--missions", type=int, default=100)
    parser.add_argument("--seed", type=int, default=0, help="of the first mission")
    parser.add_argument("--tree", help="a commit to judge in place of the working tree")
    options = parser.parse_args(arguments)
    for commit in filter(None, [*options.releases, options.tree]):
        if not has_release(commit):
            parser.error(f"the history lacks the commit {commit}")
    seeds, passes = range(options.seed, options.seed + options.missions), []
    new = run_release(options.tree, seeds) if options.tree else [*run_programs(ROOT / "sw", seeds)]
    for commit in options.releases:
        print(f"beside {commit}:", flush=True)
        passes.append(compare_outputs(seeds, run_release(commit, seeds), new))
    return int(not all(passes))


if __name__ == "__main__":
    sys.exit(main())
