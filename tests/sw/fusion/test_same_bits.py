"""The bits of a value depend on the reports alone."""

import dataclasses
import json
from collections import Counter
from unittest.mock import Mock

import pytest
from scipy.spatial.transform import Rotation

from tests.sw.fusion.vectors import EVIDENCE, PATH
from tmesh import Frames, TensorEngine, fuse, open_core
from tmesh.core.config import CONFIGS
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.tensor.calls.golden_unit import GoldenUnit
from tmesh.fusion import Value, collapse, encode_evidence

#: The first bytes of the digests that release 0.13.0 gives. Swarms rely on these bits.
DIGESTS = {
    "choice": "845afe69a18f4243",
    "point": "79ba8e6fe45752fa",
    "direction": "011b0ba88cea4790",
    "attitude": "2c4a3a3755b78a50",
    "frames": "6c619cb1f7ce5d0d",
}


@pytest.mark.parametrize("config", ["ecpix5-trail", "ecpix5-map", "ecpix5-tensor"])
@pytest.mark.parametrize("name", EVIDENCE)
def test_the_published_vectors_keep_their_bits_in_any_order(name: str, config: str) -> None:
    vector = json.loads(PATH.read_bytes())[name]
    expected = {"value": vector["value"], "digest": vector["digest"]}
    reports = [(i, encode_evidence(entry, i)) for i, entry in enumerate(EVIDENCE[name])]
    assert [report.hex() for _, report in reports] == vector["reports"]
    assert expected["digest"].startswith(DIGESTS.get(name, ""))
    device = open_core("model", config)
    for arrivals in (reports, reports[::-1]):
        verdict = collapse(dict(arrivals), len(reports), 1, device).verdict
        assert {"value": verdict.encoded.hex(), "digest": verdict.digest.hex()} == expected
        assert {Value.decode(verdict.encoded)} == {verdict}
    assert fuse(EVIDENCE[name], 1, device).verdict == verdict


@pytest.mark.long_cases(config=["ecpix5-map"])
@pytest.mark.slow
@pytest.mark.parametrize("config", ["ecpix5-map", "ulx3s-25f-tensor"])
def test_the_verilated_core_gives_the_bits_of_the_model(config: str) -> None:
    one_sided = [Frames({1: Rotation.identity()}, one_sided=True), None]  # has an empty batch
    with open_core("verilator", config) as core, open_core("model", config) as model:
        cases = [case for name, case in EVIDENCE.items() if "map" not in name or "map" in config]
        for evidence in (*cases, one_sided):
            fused, expected = (fuse(evidence, device=each) for each in (core, model))
            is_foreign = fused.kind in ("transaction", "frames") and not core.config.tensor_interval
            if is_foreign:
                expected = dataclasses.replace(expected, host_operations=expected.operations)
            assert fused == expected


def test_operations_are_the_commands_that_reach_the_core() -> None:
    commands = Counter()

    class RecordingUnit(GoldenUnit):
        def execute(self, opcode, u, x):
            commands[opcode] += len(x)
            return super().execute(opcode, u, x)

    core = TensorEngine(RecordingUnit(CONFIGS["ecpix5-tensor"]), Mock())  # as if it had a chip
    fused = fuse(EVIDENCE["frames"], device=core, trace=True)
    spectra = sum(commands[opcode] for opcode in SPECTRAL)
    assert fused.operations == {
        "kronecker": commands[Opcode.EVOLVE] + commands[Opcode.KRON],
        "mac": commands[Opcode.EVOLVE] + commands[Opcode.CONJUGATE],
        "partial_trace": commands[Opcode.EVOLVE],
        "jacobi": spectra,
        "entropy": spectra,
    }
    assert all(fused.operations.values())
