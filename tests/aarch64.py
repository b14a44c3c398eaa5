"""`make arm`: checks that an emulated ARM processor computes the same digests as this one.

It needs the programs qemu-aarch64 and micromamba. It unpacks conda-forge's
arm64 Python and its wheels in build/aarch64, without root. With `--kernel`, it checks only RELAX
and the matrix operations. With `--block`, it checks only a full block of the ledger.
"""

import dataclasses
import functools
import hashlib
import itertools
import json
import math
import os
import platform
import shutil
import subprocess
import sys
import sysconfig
from importlib.metadata import version
from pathlib import Path

import numpy as np

from tmesh import Drift, Transaction, density, open_core, plan_interference
from tmesh.core.devices import TensorEngine
from tmesh.core.isa.opcodes import SPECTRAL
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands.matrices import integers
from tmesh.core.tensor.twin.unit import DATAPATH
from tmesh.fusion import collapse, encode_evidence
from tmesh_robots.relax.golden.relax import relax as golden_relax
from tmesh_robots.relax.tuned.relax import relax as tuned_relax
from tmesh_robots.sim.relax_operands import draw_operands
from tmesh_robots.units import find_units, open_golden_poses

ROOT = Path(__file__).resolve().parents[1]
BUILD = ROOT / "build" / "aarch64"
PREFIX = BUILD / "python"

#: The packages that a collapse imports. The emulated side gets the versions of this side.
PACKAGES = ("numpy", "scipy", "numba", "llvmlite", "cbor2", "cobs", "pyserial")

#: The processor of a Raspberry Pi 4.
EMULATOR = ("qemu-aarch64", "-cpu", "cortex-a72")


def emulate_python(*arguments: object) -> list[str]:
    """Return the command that runs the arm64 Python."""
    libraries = PREFIX / "aarch64-conda-linux-gnu/sysroot"
    return list(map(str, [*EMULATOR, "-L", libraries, PREFIX / "bin/python3", *arguments]))


def install_python() -> None:
    """Download this side's version of Python for arm64, with a C library, into `PREFIX`."""
    options = ["--quiet", "--yes", "--platform=linux-aarch64", "--override-channels"]
    packages = [f"python={sysconfig.get_python_version()}", "libstdcxx", "sysroot_linux-aarch64"]
    command = ["micromamba", "create", *options, "--channel=conda-forge", f"--prefix={PREFIX}"]
    subprocess.run([*command, *packages], check=True)


def install_wheels() -> None:
    """Install `PACKAGES` for the arm64 Python in BUILD/wheels."""
    ask = emulate_python("-c", "import platform; print(platform.python_version())")
    python = subprocess.run(ask, check=True, capture_output=True, text=True).stdout.strip()
    platforms = [f"--platform=manylinux{tag}_aarch64" for tag in ("2014", "_2_27", "_2_28")]
    options = ["--quiet", "--no-deps", "--no-compile", "--upgrade", f"--python-version={python}"]
    pins = [f"{name}=={version(name)}" for name in PACKAGES]
    pip = [sys.executable, "-m", "pip", "install", *options, *platforms]
    subprocess.run([*pip, "--target", BUILD / "wheels", *pins], check=True)


def encode_cases() -> dict[str, list[str]]:
    """Encode the test vectors, and larger swarms with liars, as reports in hexadecimal.

    Only this side encodes, as evidence that is computed with libm may differ between processors.
    """
    from tests.sw.fusion.builders import state_links
    from tests.sw.fusion.vectors import EVIDENCE
    from tmesh_lab.experiments.colluders import ColluderMesh
    from tmesh_lab.experiments.meshes import draw_mesh
    from tmesh_lab.experiments.poses.worlds import draw_world
    from tmesh_lab.experiments.wide_meshes import draw_wide_mesh
    from tmesh_robots.simulation.false_ranges import falsify
    from tmesh_robots.simulation.flights import draw_flight

    measures = ("up", "position", "orientations")
    anchored = draw_flight(16, 1, blocked=0.2, heights=True, gps=0.75)
    wide = draw_wide_mesh("square", 1000, "deceive", 0.14, 7)
    wormhole = ColluderMesh("strip", "wormhole", 8).draw_mesh(13)
    cases = {
        **EVIDENCE,
        "close vote of 63": [Transaction("pay", 0.21 + i / 100) for i in range(63)],
        "frames of 64": draw_mesh(64, 0, liars=9, lie="turn").to_evidence(),
        "frames with a rival": draw_mesh(64, 0, liars=21, lie="invent-turned").to_evidence(),
        "frames of 1,000": state_links(wide.pairs, wide.rotations),
        "frames that the review turns": state_links(wormhole.pairs, wormhole.rotations),
        "map of 64": draw_world(64, 0, "camera", 9, "turn", 0.03).evidence,
        "anchored map of 64": draw_world(64, 1, "radio", 9, "fold", measures=measures).evidence,
        "trails of 8": falsify(draw_flight(8, 0, bias=0.3), [1], "mirror", 0).to_trails(),
        "anchored trails of 16": falsify(anchored, [2, 5], "spoof", 1).to_trails(),
    }
    return {
        name: [encode_evidence(entry, author).hex() for author, entry in enumerate(evidence)]
        for name, evidence in cases.items()
    }


def encode_mission(*, anchored: bool) -> list[list[str]]:
    """Encode each tick's reports of a mission with a newcomer, a liar, and scales."""
    from tmesh_robots.simulation.false_ranges import falsify
    from tmesh_robots.simulation.flights import draw_flight
    from tmesh_robots.simulation.mishaps import reboot

    flight = draw_flight(7, 2, mission="formation", seconds=80, bias=0.1, heights=True)
    flight = reboot(falsify(flight, [6], "sudden-shift", 2, start=60), 0, 0, 35)
    odometry, drift = flight.odometry * [1.05, 1.05, 1.05, 1], Drift(scale=0.1)
    anchors = {"A": (0, -10, 0), "B": (40, 30, 1), "C": (70, -5, 9)} if anchored else {}
    ticks = []
    for now, trails in enumerate(
        dataclasses.replace(flight, odometry=odometry, drift=drift).replay()
    ):
        for trail, pose in zip(trails, flight.truth[:, now], strict=True):
            for name, point in anchors.items() if trail else ():
                trail.add_anchor(name, point)
                trail.add_range(now, name, math.dist(pose[:3], point))
        if now >= 30 and now % 3 == 0:
            ticks.append([encode_evidence(own, author).hex() for author, own in enumerate(trails)])
    return ticks


def track_missions(missions: dict[str, list[list[str]]]) -> dict[str, str]:
    """Track each mission, and return the digest of each tick."""
    digests, device = {}, open_core("model", "ecpix5-trail")
    for name, ticks in missions.items():
        checkpoint = b""
        for tick, encoded in enumerate(ticks):
            reports = dict(enumerate(map(bytes.fromhex, encoded)))
            fused = collapse(reports, len(reports), 1, device, checkpoint=checkpoint)
            checkpoint = fused.checkpoint
            digests[f"{name}, tick {tick}"] = fused.verdict.digest.hex()
        assert fused.value.tracked
        assert 0 in fused.value.poses, f"{name} lacks its newcomer"
        assert fused.value.anchored == ("anchored" in name)
    return digests


def compute_digests(cases: dict[str, list[str]]) -> dict[str, str]:
    """Collapse each case, and return the values' digests."""
    digests = {}
    device = open_core("model", "ecpix5-tensor")
    for name, encoded in cases.items():
        reports = dict(enumerate(map(bytes.fromhex, encoded)))
        fused = collapse(reports, len(reports), max(1, len(reports) // 7), device)
        assert fused.value is not None, f"{name} has no value"
        digests[name] = fused.verdict.digest.hex()
        if fused.kind == "transaction":  # its verdict hides most bits
            digests[f"{name}, entropy"] = fused.entropy.hex()
    return digests


def encode_block() -> dict[str, list[str]]:
    """Encode the reports of a full block with distinct beliefs in hexadecimal, for each version."""
    from tests.sw.fusion.blocks.full_block import encode_reports

    return {
        f"full block of version {version}": [own.hex() for own in encode_reports(version).values()]
        for version in (1, 2)
    }


def hash_block(blocks: dict[str, list[str]]) -> dict[str, str]:
    """Collapse the reports of each block on `model`, and return the digests."""
    digests = {}
    for name, encoded in blocks.items():
        reports = dict(enumerate(map(bytes.fromhex, encoded)))
        fused = collapse(reports, len(reports), 1, open_core("model", "ecpix5-tensor"))
        assert fused.backed
        digests[name] = fused.verdict.digest.hex()
    return digests


def hash_relaxations(*, tuned: bool) -> dict[str, str]:
    """Return digests of RELAX on usual and extreme operands, in each width of NEON's blocks."""
    digests = {}
    for threads in (1, 4):
        relax = functools.partial(tuned_relax, threads=threads) if tuned else golden_relax
        digest = hashlib.sha256()
        for seed in range(200):
            operands = draw_operands(np.random.default_rng(seed), extreme=seed % 2 == 1)
            for result in vars(relax(*operands, seed % 4 > 1, seed)).values():
                digest.update(result.astype(np.int64).tobytes())
        digests[f"RELAX, threads: {threads}"] = digest.hexdigest()
    return digests


def hash_matrix_operations(device: TensorEngine) -> dict[str, str]:
    """Return digests of the core's commands on any integers, and of its calls on states."""
    rng, f = np.random.default_rng(0), device.config.f
    u, x = rng.integers(-2 << f, 2 << f, (2, 999, 4, 4, 2)) >> rng.integers(6, size=(999, 1, 1, 1))
    codes = *DATAPATH, *SPECTRAL
    results = {code.name: vars(device.run_command(code, u, x)).values() for code in codes}
    results["COMPOSE"] = [find_units(device).run_compose(u[:, 0, :, 0], x[:, 0, :, 0])]
    # These operands are exact in float64, and so the same on both sides.
    a, b = density(rng.integers(-1 << 19, 1 << 19, (2, 999, 3)) / 2**20)
    operator, joint = (np.eye(4) + 1j * np.eye(4)[[0, 2, 1, 3]]) * 0.7, device.kron(a, b)
    results["matrices"] = [
        *device.evolve(operator, a, b, weight=True),
        device.partial_trace(device.conjugate(operator, joint)),
    ]
    results["spectra"] = [*device.eigh(joint), device.entropy(joint), *device.eigh(a)]
    results["qubits"] = [
        device.eigvalsh(a),
        device.entropy(a),
        device.purity(a),
        device.purify(a, 4),
    ]
    results["few spectra"] = [*device.eigh(joint[:3])]
    patterns = operator * (3 + 4j) / 5.0625, operator[[0, 1, 3, 2]]
    results["sweeps of each pattern"] = [
        device.evolve_pairs(operators, states, np.arange(332).reshape(-1, 2), repeats)
        for u in (operator, *patterns)
        for operators, states in [(u, a), ([u] * 166, density(np.eye(3).repeat(333, 0))[::-1])]
        for repeats in (1, 7)
    ]
    pairs, turns = np.arange(332).reshape(-1, 2), rng.integers(-1 << f - 1, 1 << f - 1, (166, 4))
    couplings, poles = np.array([[4, 3], [3, 4]]) * 2**f // 5, density(np.eye(3).repeat(333, 0))
    for name, states, gain in ("mixed", a, 1), ("pure", poles[::-1], 1), ("overflowing", a, 2):
        qubits = gain * integers(states, device.config.q).reshape(-1, 3, 2, 2, 2)
        links = ColouredLinks(pairs, gain * turns, np.zeros(166, int))
        results[f"steps on {name} states"] = [
            device.evolve_pairs(operator, states, pairs, 3),
            device.run_sweeps(qubits, links, couplings),
            np.array(device.saturations),
        ]
    results["joint states"] = apply_circuits(device, operator, [a, poles[::-1]])
    return {
        name: hashlib.sha256(b"".join(array.tobytes() for array in arrays)).hexdigest()
        for name, arrays in results.items()
    }


def apply_circuits(device: TensorEngine, operator: np.ndarray, swarms: list) -> list[np.ndarray]:
    """Apply gates to two to six of the qubits of each swarm, as joint states and in hyperedges."""
    results = []
    for k, states in itertools.product(range(2, 7), swarms):
        gates = [(operator, (k - 1, 0)), (np.diag([1, 1j]), (1,)), *plan_interference(k)]
        x = device.apply_gates(gates, functools.reduce(device.kron, states[:k]))
        hyperedges = np.arange(11 * k).reshape(-1, k) % 40
        results += [x, device.partial_trace(x), device.evolve_hyperedges(gates, states, hyperedges)]
    return results


def compute_all(inputs: dict, *, tuned: bool) -> dict[str, str]:
    """Return the digests of those parts that `inputs` has."""
    digests = compute_digests(inputs.get("cases", {})) | track_missions(inputs.get("missions", {}))
    if "block" in inputs:
        digests |= hash_block(inputs["block"])
    if "kernel" in inputs:
        # The check runs the shadow's kernels too, and raises if they disagree with the core.
        device = (
            open_core("model", "ecpix5-tensor") if tuned else open_golden_poses("ecpix5-tensor")
        )
        digests |= hash_relaxations(tuned=tuned) | hash_matrix_operations(device)
    return digests


def encode_inputs(options: list[str]) -> dict:
    """Return the inputs of the parts that the command's `options` select."""
    if options == ["--block"]:
        return {"block": encode_block()}
    if options == ["--kernel"]:
        return {"kernel": True}
    missions = {
        "mission": encode_mission(anchored=False),
        "anchored mission": encode_mission(anchored=True),
    }
    return {"kernel": True, "block": encode_block(), "cases": encode_cases(), "missions": missions}


def compare_processors(options: list[str]) -> int:
    """Print each digest with its verdict, and return the exit status."""
    if missing := [tool for tool in (EMULATOR[0], "micromamba") if not shutil.which(tool)]:
        sys.exit(f"tmesh: {missing[0]} not found; it takes micromamba and Debian's qemu-user")
    if not PREFIX.exists():
        install_python()
    install_wheels()
    inputs = encode_inputs(options)
    ours = compute_all(inputs, tuned=False)
    sources = (ROOT / top for top in ("sw", "sim", "extras/robots"))
    folders = ":".join(map(str, (*sources, BUILD / "wheels")))
    paths = {"PYTHONPATH": folders, "TMESH_CACHE": str(BUILD / "cache")}
    answer = subprocess.check_output(
        emulate_python("-S", __file__, "--emulated"),
        input=json.dumps(inputs).encode(),
        env={"PATH": os.environ["PATH"], **paths},
    )
    machine, theirs = json.loads(answer)
    for name, digest in ours.items():
        print(f"{digest[:16]} {'equal' if theirs[name] == digest else 'DIFFERS'}: {name}")
    equal = sum(theirs[name] == digest for name, digest in ours.items())
    print(f"{equal} of {len(ours)} digests are equal on {platform.machine()} and {machine}.")
    return int(equal < len(ours))


if __name__ == "__main__":
    if sys.argv[1:] != ["--emulated"]:
        sys.exit(compare_processors(sys.argv[1:]))
    digests = compute_all(json.load(sys.stdin), tuned=True)
    json.dump([platform.machine(), digests], sys.stdout)
