"""Runs a release beside the working tree, and fails if that loses right results, a tick or a key.

Each mission goes through the library or `tmesh fuse`, with default settings. The results are poses,
protection levels, covariances and named liars. A few lie at a threshold and change with any bit, so
1 % of each sort may be lost, and a fifth of one mission's. Wrong ones may grow by 1 % too.
False suspects are too rare for such a share alone, so their growth must also be beyond chance.

Each mesh goes through `fuse` and `find_frames`. It fails if it loses 5 % of its right, backed
frames, backs 1 % of new wrong ones, or errs 1.5 times as much. For the sum of a family,
these limits are 1 %, 0.1 % and 1.05.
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

from scipy.stats import binom

from tests.compat.beside.frame_losses import compare_frames
from tests.compat.beside.losses import SORTS, judge_outputs, list_missing
from tests.compat.beside.missions import draw_mission
from tests.sources import archive_sources
from tmesh.support.files import cache_folder

LAST_RELEASE = "e0526e03"

#: The folders with the packages that a release may have. Releases up to 0.12.0 have only the first.
HOST_FOLDERS = "sw", "extras/robots", "extras/legacy"

#: Further false suspects fail only if chance would give so many less often than this.
SIGNIFICANCE = 0.1

#: The module that runs each subject. The module named like the subject draws its inputs.
PROGRAMS = {"missions": "programs", "meshes": "mesh_programs"}

HERE = Path(__file__).parent
ROOT = HERE.parents[2]


def has_release(commit):
    command = ["git", "cat-file", "-e", f"{commit}^{{commit}}"]
    return subprocess.run(command, cwd=ROOT, capture_output=True).returncode == 0


def build_environment(tree):
    """Return an environment in which Python imports the packages of `tree`."""
    paths = os.pathsep.join(str(tree / folder) for folder in HOST_FOLDERS)
    return os.environ | {"PYTHONPATH": paths}


def run_programs(tree, subject, seeds):
    """Yield the output for each seed, from the packages of a release or a checkout in `tree`."""
    command = [sys.executable, "-m", f"tests.compat.beside.{PROGRAMS[subject]}", *map(str, seeds)]
    environment = build_environment(tree) | {"OPENBLAS_NUM_THREADS": "1"}
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, env=environment) as process:
        yield from map(json.loads, process.stdout)
    if process.returncode:
        raise RuntimeError(f"the programs failed with {tree}")


def unpack_release(commit):
    """Return a folder in the cache that holds the release's `HOST_FOLDERS`."""
    name = subprocess.check_output(["git", "rev-parse", commit], cwd=ROOT, text=True).strip()
    if not (folder := cache_folder() / f"release-{name[:12]}").exists():
        archive = archive_sources(commit, HOST_FOLDERS)
        with tarfile.open(fileobj=io.BytesIO(archive)) as files:
            files.extractall(partial := folder.with_suffix(f".{os.getpid()}"))
        partial.rename(folder)
    return folder


def run_release(commit, subject, seeds):
    """Return a release's output for each seed. The cache keeps its source and these outputs.

    Copies of CI's outputs lie beside this file, so that CI need not compile the release's kernels.
    """
    folder = unpack_release(commit)
    texts = b"".join((HERE / f"{name}.py").read_bytes() for name in (subject, PROGRAMS[subject]))
    paths = {s: folder / f"{hashlib.sha256(texts).hexdigest()[:12]}-{s}.json" for s in seeds}
    copies = {seed: HERE / folder.name / path.name for seed, path in paths.items()}
    paths |= {seed: copy for seed, copy in copies.items() if copy.exists()}
    wanted = [seed for seed in seeds if not paths[seed].exists()]
    for seed, output in zip(wanted, run_programs(folder, subject, wanted), strict=True):
        paths[seed].write_text(json.dumps(output), encoding="utf-8")
    return [json.loads(path.read_bytes()) for path in paths.values()]


def is_chance(before, now):
    """Tell whether two counts of rare events may have one rate, by a one-sided binomial test."""
    return binom.sf(now - 1, before + now, 0.5) >= SIGNIFICANCE


def compare_outputs(seeds, old, new):
    """Print the missions that break and the totals, and tell whether the `new` outputs pass."""
    losses, breaks = [], 0
    for seed, *outputs in zip(seeds, old, new, strict=True):
        losses.append(judge_outputs(mission := draw_mission(seed), *outputs))
        broken = [(sort, loss) for sort, loss in losses[-1].items() if loss.is_break]
        lacks = [f"{loss.lost} of {loss.right} {sort}" for sort, loss in broken]
        if lacks := lacks + list_missing(*outputs):
            traits = ", ".join(f"{key} {value}" for key, value in mission.traits.items() if value)
            print(f"  seed {seed} loses {', '.join(lacks)}: {traits}")
            breaks += 1
    shares, surpluses = [], []
    for sort in SORTS:
        right, wrong, lost, gained, now = map(sum, zip(*(own[sort] for own in losses), strict=True))
        shares.append(lost / max(right, 1))
        # A vague pose does no harm while its covariance covers it.
        is_excused = sort == "poses" or (sort == "suspects" and is_chance(wrong, now))
        surpluses.append(0 if is_excused else (now - wrong) / max(right, 1))
        print(
            f"  of {right:,} right {sort}, {lost:,} are lost ({shares[-1]:.2%}); "
            f"{gained:,} are new; {now:,} are wrong, against {wrong:,}"
        )
    print(f"  of {len(seeds):,} missions, {breaks:,} lose over a fifth, a tick or a key")
    return not breaks and max(shares + surpluses) < 0.01


def main(arguments=None):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "releases", nargs="*", default=[LAST_RELEASE], help="commits, in place of the last release"
    )
    parser.add_argument("--missions", type=int, default=100, help="0 judges frames alone")
    parser.add_argument("--meshes", type=int, default=240, help="0 judges poses alone")
    parser.add_argument("--seed", type=int, default=0, help="of the first mission and mesh")
    parser.add_argument("--tree", help="a commit to judge in place of the working tree")
    options = parser.parse_args(arguments)
    if min(options.missions, options.meshes, options.seed) < 0:
        parser.error("--missions, --meshes and --seed must be 0 or more")
    if not (options.missions or options.meshes):
        parser.error("--missions and --meshes cannot both be 0")
    for commit in filter(None, [*options.releases, options.tree]):
        if not has_release(commit):
            parser.error(f"the history lacks the commit {commit}")
    passes = []
    for subject, compare in ("meshes", compare_frames), ("missions", compare_outputs):
        if not (seeds := range(options.seed, options.seed + getattr(options, subject))):
            continue
        if options.tree:
            new = run_release(options.tree, subject, seeds)
        else:
            new = [*run_programs(ROOT, subject, seeds)]
        for commit in options.releases:
            print(f"{subject} beside {commit}:", flush=True)
            passes.append(compare(seeds, run_release(commit, subject, seeds), new))
    return int(not all(passes))


if __name__ == "__main__":
    sys.exit(main())
