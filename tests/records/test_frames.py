"""Meshes keep their frames, flags and reasons. Those of the present method keep their bits."""

import csv
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.records.checks.commands import check_keys, run_to_json
from tests.records.checks.core import SMALL_ENGINE
from tests.records.checks.frames import (
    MIN_SHARE,
    check_frames,
    list_evidence,
    read_frames,
    read_mesh,
    to_rotations,
)
from tests.records.checks.gluings import check_parts
from tests.records.checks.meshes import pin_value, read_meshes
from tests.records.checks.records import GROWTH, hash_values
from tests.records.releases import V6, V7, V8, V9, V10, each, inside

PINS = V10.read("pins")

#: CI checks every seventh mesh, and `make long` the others.
LONG_MESHES = [name for number, name in enumerate(PINS) if number % 7]

# Against the truth


@each("name", {record: record["frames"] for record in (V6, V7)})
def test_frames_prune_the_false_links_and_fit_the_truth(record, name, copy):
    released = record["frames"][name]
    for options in released.get("options", [{}]):
        check_frames(
            name, released, **{key: options[key] for key in options.keys() - {"arithmetic"}}
        )


@pytest.mark.parametrize("arguments", V7["files"])
@inside(V7)
def test_tables_of_frames_keep_their_keys_and_their_verdicts(arguments):
    name, output = V7["files"][arguments], run_to_json(f"fuse {arguments}")
    check_keys("fuse", output)
    (result,), (_, world) = output["results"], read_frames(name)
    assert (result["backed"], result["contested"]) == (True, True)
    assert len(result["value"]) == len(world["truth"])
    assert len(result["pruned"]) == len(world["false"])


def check_accuracy(name, agents, frames, released):
    gauges = frames.inv() * read_mesh(name, "truth")[agents]
    degrees = np.degrees((gauges * gauges.mean().inv()).magnitude())
    assert len(degrees) >= MIN_SHARE * released["frames"]
    assert np.sqrt(np.mean(degrees**2)) <= GROWTH * released["rms"]
    assert degrees.max() <= GROWTH * released["worst"]


def check_arrays(name, result, released):
    check_accuracy(name, result.granted, result.frames[result.granted], released)
    for flag in "backed", "settled", "ambiguous":
        assert getattr(result, flag) == released[flag]
    false = read_mesh(name, "false")
    assert np.delete(result.kept, false).sum() >= MIN_SHARE * released["true kept"]
    assert (~result.kept[false]).sum() >= MIN_SHARE * released["false pruned"]
    for agent, reason in released["reasons"].items():
        assert result.reasons[int(agent)] == reason
    assert released["blocks"].keys() <= result.operations.keys() & result.host_operations.keys()


def check_fused(name, fused, released):
    check_accuracy(name, [*fused.value], Rotation.concatenate([*fused.value.values()]), released)
    for flag in "backed", "settled":
        assert getattr(fused, flag) == released[flag]
    for agent, reason in released["withheld"].items():
        assert fused.withheld[int(agent)] == reason


@pytest.mark.parametrize("call", V8["find_frames"])
@inside(V8)
def test_arrays_of_links_keep_their_frames_flags_and_reasons(call):
    name, _, form = call.partition(", ")
    pairs = read_mesh(name, "pairs")
    links = read_mesh(name, "links")
    match form:
        case "":
            result = tmesh.find_frames(pairs, links)
        case "matrices":
            result = tmesh.find_frames(pairs.tolist(), links.as_matrix())
        case "reversed":
            result = tmesh.find_frames(pairs[:, ::-1], links.inv())
        case "weights":
            result = tmesh.find_frames(pairs, links, read_mesh(name, "weights"), 12)
        case "small engine":
            with tmesh.open_core("model", SMALL_ENGINE) as device:
                result = tmesh.find_frames(pairs, links, device=device)
    check_arrays(name, result, V8["find_frames"][call])


@pytest.mark.parametrize("call", V8["fuse"])
@inside(V8)
def test_evidence_keeps_its_frames_flags_and_reasons(call):
    name = call.partition(", ")[0]
    fused = tmesh.fuse(list_evidence(name))
    check_fused(name, fused, V8["fuse"][call])


@pytest.mark.parametrize("arguments", V8["tmesh fuse"])
@inside(V8)
def test_a_table_of_links_keeps_its_keys_and_its_frames(arguments):
    output = run_to_json(f"fuse {arguments} --output new.csv")
    check_keys("fuse", output)
    (result,) = output["results"]
    frames = Rotation.from_quat([*result["value"].values()], scalar_first=True)
    check_accuracy("uneven", [*map(int, result["value"])], frames, V8["tmesh fuse"][arguments])
    assert result["backed"]


def check_parts_and_links(name, result, released):
    liars = read_mesh(name, "liars") if name == "wall" else []
    check_parts(result.parts, result.local_frames, read_mesh(name, "truth"), liars, released)
    assert result.backed == released["backed"]
    assert (result.granted == (result.parts == 0)).all()
    assert result.frames[result.granted].approx_equal(result.local_frames[result.granted]).all()
    false = read_mesh(name, "false")
    assert result.kept[~false].sum() >= MIN_SHARE * released["true kept"]
    assert (~result.kept[false]).sum() >= MIN_SHARE * released["false pruned"]
    for field in released.keys() & {"parts", "reasons"}:  # only small meshes have them
        assert getattr(result, field).tolist() == released[field]


@pytest.mark.parametrize("call", V9["find_frames"])
@inside(V9)
def test_arrays_of_links_keep_their_parts_flags_and_reasons(call):
    name, *words = call.split(", ")
    options = {}
    for word in words:
        option, _, number = word.partition("=")
        options[option] = int(number) if number else read_mesh(name, option)
    result = tmesh.find_frames(read_mesh(name, "pairs"), read_mesh(name, "links"), **options)
    check_parts_and_links(name, result, V9["find_frames"][call])


@pytest.mark.parametrize("arguments", V9["tmesh fuse"])
@inside(V9)
def test_files_of_links_keep_their_keys_parts_and_frames(arguments):
    released = V9["tmesh fuse"][arguments]
    output = run_to_json(f"fuse {arguments} --output new.csv")
    (result,) = output["results"]
    assert result["backed"] == released["backed"]
    truth = read_mesh(Path(arguments.split()[0]).stem, "truth")
    agents = [*map(str, range(len(truth)))]
    parts = dict.fromkeys(result["value"], 0)
    frames = result["value"]
    if "resilience" in released:
        rows = [*csv.DictReader(Path("new.csv").read_text("utf-8").splitlines())]
        check_keys("fuse", {"json": output, "csv": rows})
        assert [row["part"] for row in rows] == released["part in the CSV"]
        for key in "resilience", "parts", "withheld":
            assert result[key] == released[key]
        parts = {agent: part for agent, part in result["parts"].items() if part is not None}
        frames = result["local_frames"]
    rotations = to_rotations([frames.get(agent) or [1, 0, 0, 0] for agent in agents])
    check_parts(
        np.array([parts.get(agent, -1) for agent in agents]), rotations, truth, [], released
    )


# Against the pins


@pytest.mark.slow_cases(name=["square"])
@each("name", {record: record["pinned frames"] for record in (V8, V9)})
def test_frames_of_wide_meshes_keep_their_bits(record, name, copy):
    evidence = list_evidence(name)
    for config in None, SMALL_ENGINE:
        digest = tmesh.fuse(evidence, config=config).verdict.digest
        assert digest.hex() == record["pinned frames"][name]


def pin_fusion(mesh):
    fused = tmesh.fuse(mesh.list_evidence())
    # That release also called the frames backed that only lack a check.
    was_backed = fused.backed or (fused.verdict.unchecked and not fused.ambiguous)
    findings = hash_values(sorted(fused.pruned), sorted(fused.withheld.items()), was_backed)
    return [pin_value(fused.verdict), findings]


def pin_arrays(mesh, option=None):
    """Return the first two pins of `find_frames`. The third depends on SciPy's version."""
    values = {
        "weights": mesh.rows[:, 3],
        "resilience": 1,
        "trusted": np.arange(len(mesh.rows)) == 0,
    }
    result = tmesh.find_frames(
        mesh.rows[:, :2],
        mesh.rotations,
        tolerance_degrees=mesh.tolerance,
        **({option: values[option]} if option else {}),
    )
    frames = [each.as_quat(scalar_first=True) for each in (result.frames, result.local_frames)]
    rounded = np.rint(np.vstack(frames) * 2**20).astype(int)
    return [
        hash_values(result.parts, result.kept, result.reasons, result.ambiguous, result.settled),
        hash_values([max(row.tolist(), (-row).tolist()) for row in rounded]),
    ]


@pytest.mark.long_cases(name=LONG_MESHES)
@pytest.mark.parametrize("name", PINS)
def test_frames_keep_their_bits(name):
    for call, pins in PINS[name].items():
        function, arithmetic, *option = call.split()
        if arithmetic == "5":  # the present method
            compute_pins = pin_fusion if function == "fuse" else pin_arrays
            assert compute_pins(read_meshes()[name], *option) == pins[:2], call


@pytest.mark.parametrize("arguments", V10["tmesh fuse"])
@inside(V10)
def test_a_file_of_links_keeps_its_digest(arguments):
    (result,) = run_to_json(f"fuse {arguments}")["results"]
    assert result["digest"] == V10["tmesh fuse"][arguments]
