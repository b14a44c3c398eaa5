"""The stored data and results of 0.6.0 (88a200c2), the first with protection levels.

tests/released/88a200c2/README.md describes the record.
"""

from pathlib import Path

import numpy as np
import pytest

import tmesh
from tests.compat.checks.commands import check_keys, read_outputs, run_tmesh, run_to_json
from tests.compat.checks.core import call_matrices
from tests.compat.checks.frames import check_frames
from tests.compat.checks.nodes import check_stored_nodes, move_to_free_ports
from tests.compat.checks.poses import (
    check_map,
    check_socket_track,
    check_tick,
    collapse_reports,
    follow_track,
)
from tests.compat.checks.records import RELEASED, enter_release, read_record, select
from tests.compat.checks.relax import check_relax_reply, read_relax
from tests.compat.checks.values import (
    check_certificates,
    check_gossip_certificate,
    check_tracked_value,
)
from tmesh.fusion import Value
from tmesh_robots.units import find_units

RECORD = RELEASED / "88a200c2"
EXPECTED, REPORTS, VALUES = read_record(RECORD, "expected", "reports", "values")
TRUTH = EXPECTED["truth"]


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


# Results that stay


@pytest.mark.long
@pytest.mark.parametrize("world", EXPECTED["times"])
def test_trails_keep_one_track_within_their_levels(world: str) -> None:
    assert len(follow_track(world, EXPECTED["times"][world], TRUTH)) == 1


@pytest.mark.slow
@pytest.mark.parametrize("arguments", EXPECTED["files"], ids=lambda words: words.split()[0])
def test_released_logs_fuse_to_the_truth_under_the_released_titles(arguments: str) -> None:
    run_tmesh(f"fuse {arguments} --json fused.json --output fused.csv")
    outputs, released = read_outputs("fused.json", "fused.csv"), EXPECTED["files"][arguments]
    check_keys("fuse", outputs)
    assert list(outputs["csv"][0])[: len(EXPECTED["titles"])] == EXPECTED["titles"]
    last = outputs["json"]["results"][-1]
    assert select(last, released) == released
    check_map(last["value"], TRUTH[f"mission {last['value']['times']['0']:.0f}"])


@pytest.mark.parametrize("name", EXPECTED["frames"])
def test_frames_prune_the_false_links_and_fit_the_truth(name: str) -> None:
    check_frames(name, EXPECTED["frames"][name])


@pytest.mark.slow
@pytest.mark.parametrize("arguments", EXPECTED["gossip"])
def test_the_gossip_gives_its_released_results(arguments: str) -> None:
    result, released = run_to_json(f"run {arguments}"), EXPECTED["gossip"][arguments]
    check_keys("run gossip", result)
    assert select(result, released["figures"]) == released["figures"]
    assert result["answers"][0]["worst_error"] <= released["most degrees"]


@pytest.mark.slow
def test_the_mission_has_its_released_keys_and_breaks_no_level() -> None:
    result = run_to_json(f"run {EXPECTED['mission']}")
    check_keys("run mission", result)
    assert (result["disagreements"], result["logbook"]["protection"]["broken"]) == (0, 0)


@pytest.mark.slow
def test_the_socket_tracks_under_its_released_keys(folders: list[Path]) -> None:
    check_socket_track(folders, TRUTH["mission 1029"])


@pytest.mark.long_cases(name=["verilator"])
@pytest.mark.parametrize("name", ["model", "verilator"])
def test_matrix_calls_keep_their_bits(name: str) -> None:
    with np.load("matrices.npz") as archive:
        stored = dict(archive)
    operands = [stored.pop(operand) for operand in ("u", "k", "x", "a", "b", "rho")]
    with tmesh.open_core(name) as device:
        calls = call_matrices(device, *operands)
    for key, released in stored.items():
        call, index = key.split()
        is_retired = call in ("eigh", "eigvalsh", "entropy")  # that eigensolver rounded otherwise
        result = calls[call][int(index)]
        if not is_retired:
            np.testing.assert_array_equal(result, released, key, strict=True)
        elif not np.iscomplexobj(released):
            np.testing.assert_allclose(result, released, atol=1e-3)


def test_relax_keeps_its_bits_in_a_batch() -> None:
    calls, results = zip(*map(read_relax, EXPECTED["relax"]), strict=True)
    with tmesh.open_core("model") as device:
        for reply, released in zip(find_units(device).run_relax_batch(calls), results, strict=True):
            check_relax_reply(reply, released)


# Stored data


@pytest.mark.parametrize("file", EXPECTED["checkpoints"])
def test_released_checkpoints_continue_their_tracks_under_their_names(file: str) -> None:
    world, name, *times = EXPECTED["checkpoints"][file]
    verdict = Value.decode(bytes.fromhex(next(VALUES[n] for n in VALUES if world in n)["encoded"]))
    witnesses = len(verdict.result.poses)
    previous = tmesh.Fused(verdict, witnesses, {}, checkpoint=Path(file).read_bytes())
    assert follow_track(world, times, TRUTH, previous) == {name}


@pytest.mark.parametrize("name", REPORTS)
def test_released_checkpoints_and_reports_continue_a_track_together(name: str) -> None:
    in_value = bytes.fromhex(VALUES["mission 1044"]["checkpoint"])
    for checkpoint in {Path("checkpoints/mission.bin").read_bytes(), in_value}:
        fused = collapse_reports(REPORTS[name], checkpoint)
        check_tick(fused, TRUTH[name])
        assert fused.value.track == VALUES["mission 1044"]["track"]


@pytest.mark.parametrize("name", VALUES)
def test_released_values_keep_their_meaning(name: str) -> None:
    check_tracked_value(dict(VALUES[name]))


@pytest.mark.parametrize("file", EXPECTED["certificates"])
def test_released_certificates_and_recordings_verify_whole(file: str) -> None:
    check_certificates(file, EXPECTED["certificates"][file])


def test_the_certificate_of_the_gossip_verifies_under_its_genesis() -> None:
    check_gossip_certificate(EXPECTED["digest of the run"])


@pytest.mark.slow_cases(slot=["site"])
@pytest.mark.parametrize("slot", ["frames", "site"])
def test_each_released_node_has_its_values_and_bounds_without_help_from_others(
    folders: list[Path], slot: str
) -> None:
    (certificate,) = EXPECTED["certificates"][f"certificates/{slot}.cert"]
    check_stored_nodes(folders, EXPECTED, certificate, [], {"where": 2}, exact=False)
