"""The bits of a value depend on the reports and the format alone."""

import itertools
from collections import Counter

import pytest
from scipy.spatial.transform import Rotation
from tmesh import Attitude, Device, Direction, Frames, NotSupported, Point, fuse, open_device
from tmesh.config import ARITHMETICS, CoreConfig
from tmesh.devices.model import ModelDevice
from tmesh.fusion import ARITHMETIC, Value, check_device, collapse, encode_evidence
from tmesh.isa.opcodes import SPECTRAL, Opcode


def state_links() -> list[Frames]:
    """Return a complete mesh of five with small errors, in which agents 1 and 3 lie."""
    bodies = [Rotation.from_quat([i, 2 - i, i * i, 3]) for i in range(5)]
    links = [{} for _ in bodies]
    for i, j in itertools.permutations(range(5), 2):
        links[i][j] = Rotation.from_quat([i, -j, 1, 300]) * bodies[i] * bodies[j].inv()
    links[1][3] = links[3][1] = Rotation.identity()
    return [Frames(stated) for stated in links]


EVIDENCE = {
    "choice": ["a", {"a": 1, "b": 2}, "b", None],
    "point": [Point([i / 3, -i]) for i in range(4)],
    "direction": [Direction([50, i**3, -20]) for i in range(4)],
    "attitude": [Attitude(Rotation.from_quat([90, i**3, -40, 70])) for i in range(4)],
    "frames": state_links(),
}

#: The first bytes of each digest, by version of the arithmetic. Swarms rely on these bits.
DIGESTS = {
    1: {
        "choice": "845afe69a18f4243",
        "point": "79ba8e6fe45752fa",
        "direction": "011b0ba88cea4790",
        "attitude": "7186d95fc3359568",
        "frames": "2b17fcdcb24a8bbf",
    },
    2: {
        "choice": "845afe69a18f4243",
        "point": "79ba8e6fe45752fa",
        "direction": "011b0ba88cea4790",
        "attitude": "2c4a3a3755b78a50",
        "frames": "dc5d3d312f313a57",
    },
}


@pytest.mark.parametrize("version", ARITHMETICS)
@pytest.mark.parametrize("kind", EVIDENCE)
def test_a_version_of_the_arithmetic_keeps_its_bits_in_any_order(kind: str, version: int) -> None:
    config = "default" if version == ARITHMETIC else CoreConfig(arithmetic=version)
    reports = [(i, encode_evidence(entry, i)) for i, entry in enumerate(EVIDENCE[kind])]
    for arrivals in (reports, reports[::-1]):
        verdict = collapse(dict(arrivals), len(reports), 1, open_device("model", config)).verdict
        assert verdict.digest.hex()[:16] == DIGESTS[version][kind]
        assert {Value.decode(verdict.encoded)} == {verdict}


@pytest.mark.long_cases(config=["narrow"])
@pytest.mark.slow
@pytest.mark.parametrize("config", ["default", "narrow"])
def test_the_verilated_core_gives_the_bits_of_the_model(config: str) -> None:
    one_sided = [Frames({1: Rotation.identity()}, one_sided=True), None]  # has an empty batch
    with open_device("verilator", config) as core, open_device("model", config) as model:
        for evidence in (*EVIDENCE.values(), one_sided):
            assert fuse(evidence, device=core) == fuse(evidence, device=model)


def test_operations_are_the_commands_that_reach_the_core() -> None:
    commands = Counter()

    class RecordingDevice(ModelDevice):
        _run_sweeps = Device._run_sweeps

        def run_command(self, opcode, u, x):
            commands[opcode] += len(x)
            return super().run_command(opcode, u, x)

    fused = fuse(EVIDENCE["frames"], device=RecordingDevice(), trace=True)
    spectra = sum(commands[opcode] for opcode in SPECTRAL)
    assert fused.operations == {
        "kronecker": commands[Opcode.EVOLVE] + commands[Opcode.KRON],
        "mac": commands[Opcode.EVOLVE] + commands[Opcode.CONJUGATE],
        "partial_trace": commands[Opcode.EVOLVE],
        "jacobi": spectra,
        "entropy": spectra,
    }
    assert all(fused.operations.values())


@pytest.mark.parametrize(
    ("name", "config"), [("reference", "default"), ("model", "icebreaker"), ("model", "sim-eigen")]
)
def test_only_choices_and_points_run_without_exact_eigenvectors(name: str, config: str) -> None:
    device = open_device(name, config)
    for kind in ("choice", "point"):
        assert fuse(EVIDENCE[kind], device=device) == fuse(EVIDENCE[kind])
    for kind in ("direction", "attitude", "frames"):
        with pytest.raises(NotSupported, match=f"the kind {kind} needs"):
            check_device(kind, device)
        with pytest.raises(NotSupported, match=f"the kind {kind} needs"):
            fuse(EVIDENCE[kind], device=device)
