"""The bytes of reports and values, and the refusal of bad evidence."""

import subprocess
import sys
from collections.abc import Callable

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh import Attitude, Choice, Direction, Frames, InvalidInput, Point, fuse, open_core
from tmesh.fusion import Value, check_report, collapse, encode_evidence
from tmesh.fusion.reports import count_supporters, decode_report

LEVEL = Rotation.identity()
LEVEL_RAY = "7fff 0000 0000 0000"


@pytest.mark.parametrize(
    ("evidence", "expected"),
    [
        (None, ""),
        ({"1": 0.2, "0": 1, "2": 0}, "01 02 0130 ffff 0131 3333"),
        ({"0": 0.999999, "1": 1, "2": 2e-5}, "01 03 0130 fffe 0131 ffff 0132 0001"),
        ("é" * 32, f"01 01 40 {'c3a9' * 32} ffff"),
        (Point([0] * 8), f"02 08 {'8000000000000000' * 8}"),
        (Direction([1, 0, 0], 0.01), "03 00 0001 7fff 0000 0000"),
        (Frames({0xFFFF: LEVEL}, 180, True), f"05 01 4650 01 ffff03 {LEVEL_RAY}"),
        (Frames({127: LEVEL, 128: LEVEL}), f"05 00 0320 02 7f {LEVEL_RAY} 8001 {LEVEL_RAY}"),
        (Point([1, -1]), "02 02 bff0000000000000 4010000000000000"),
        (Direction([0, 0, -2]), "03 00 0320 0000 0000 8001"),
        (Attitude(Rotation.from_quat([0, 0, 0, -1]), 1), f"04 00 0064 {LEVEL_RAY}"),
        (Frames({300: LEVEL, 3: LEVEL}), f"05 00 0320 02 03 {LEVEL_RAY} ac02 {LEVEL_RAY}"),
    ],
)
def test_reports_have_the_specified_bytes(evidence: object, expected: str) -> None:
    assert encode_evidence(evidence, 0) == bytes.fromhex(expected)


@pytest.mark.parametrize(
    ("report", "reason"),
    [
        ("ff", "no kind has the code 255"),
        ("01 00", "number of labels"),
        ("01 8100 0130 ffff", "padded"),
        ("01 ffffffff01", "longer than 4 bytes"),
        ("01 02 0130 ffff 0130 ffff", "must ascend"),
        ("01 01 0130 fffe", "greatest weight must be 65535, not 65534"),
        ("01 81", "number of labels is cut short"),
        ("01 808080", "number of labels is cut short"),
        ("01 01 0130 0000", "a weight must be from 1"),
        ("01 01 01ff ffff", "not UTF-8"),
        ("01 01 0130 ff", "a weight is cut short"),
        ("01 01 0130 ffff 00", "follow the last field"),
        ("02 01 fff0000000000000", "a coordinate"),
        ("03 00 0320 0000 0000 0000", "canonical"),
        ("03 00 0320 7fff 8000 0000", "canonical"),
        ("04 00 0320 8001 7fff 0000 0000", "canonical"),
        (f"04 00 0000 {LEVEL_RAY}", "the tolerance"),
        ("05 02 0320 00", "one_sided"),
        ("05 00 0320 21", "number of rotations"),
        (f"05 00 0320 01 00 {LEVEL_RAY}", "its own neighbour"),
        (f"05 00 0320 01 04 {LEVEL_RAY}", "a neighbour must be from 0 to 3"),
        (f"05 00 0320 02 01 {LEVEL_RAY} 01 {LEVEL_RAY}", "the next agent"),
    ],
)
def test_a_hostile_report_is_refused_and_abstains(report: str, reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        check_report(bytes.fromhex(report), 0, 4)
    fused = collapse({0: bytes.fromhex(report)}, 4, 1, open_core("model"))
    assert (fused.kind, fused.value, fused.backed, fused.witnesses) == ("", None, False, 0)


@pytest.mark.parametrize(
    "value",
    ["", "0000", "01 02 0130", "01 01 0130 00", "05 00 00 01 0100", "05 00 00 02 0001 0001"],
)
def test_a_value_that_is_not_canonical_is_refused(value: str) -> None:
    with pytest.raises(InvalidInput):
        Value.decode(bytes.fromhex(value))


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: fuse([]), "is empty"),
        (lambda: fuse("east"), "evidence must"),
        (lambda: fuse(["a"], faults=-1), "faults .* not -1"),
        (lambda: fuse(["a", "a"], faults=2), "faults must be from 0 to 1"),
        (lambda: collapse({}, 0, 0, open_core("model")), "agents must be from 1 to 65536"),
        (lambda: encode_evidence(None, 65536), "author must be from 0 to 65535"),
        (lambda: check_report(encode_evidence("a", 0), 4, 4), "author must be from 0 to 3"),
        (lambda: fuse([7]), "weights by label, Choice, Point"),
        (lambda: Choice({}), "number of labels must be from 1 to 1024"),
        (lambda: Frames({-1: LEVEL}), "a neighbour must be from 0 to 65535"),
        (lambda: fuse(["a"], device="abacus"), "abacus"),
        (lambda: fuse(["a", 7]), "agent 1: .* not 7"),
        (lambda: fuse(["a", np.eye(2)]), "agent 1: .* not array"),
        (lambda: fuse(["a", {"b": np.nan}]), "agent 1: .*'b'.*nan"),
        (lambda: fuse([{"b": -1}]), "agent 0: .*'b'.*-1"),
        (lambda: fuse([Frames({5: LEVEL})]), "agent 0: a neighbour .* not 5"),
        (lambda: fuse([{f"{i:064}": 1 for i in range(1000)}]), "at most 60000 bytes"),
        (lambda: Choice({"a": 0}), "positive sum"),
        (lambda: Choice({"a": "1"}), "the weight of 'a'"),
        (lambda: Choice({3: 1}), "must be text, not 3"),
        (lambda: Choice(""), "1 to 64 bytes"),
        (lambda: Choice("\ud800"), "no UTF-8"),
        (lambda: Choice({"e\u0301": 1, "\u00e9": 1}), "twice"),
        (lambda: Point([1, np.inf]), "inf"),
        (lambda: Point(range(9)), "1 to 8"),
        (lambda: Direction([0, 0, 0]), "above zero"),
        (lambda: Direction([1, 0]), "shape"),
        (lambda: Direction([1, 0, 0], 0), "tolerance_degrees"),
        (lambda: Direction([1, 0, 0], frames={0: LEVEL}), "Fused.verdict, not dict"),
        (lambda: Attitude(LEVEL, frames=fuse(["a"]).verdict), "not 'choice'"),
        (lambda: Attitude([0, 0, 0, 1]), "SciPy Rotation, not list"),
        (lambda: Attitude(Rotation.identity(2)), "stack of 2"),
        (lambda: Attitude(Rotation.from_rotvec([np.nan, 0, 0])), "nan"),
        (lambda: encode_evidence(Frames(dict.fromkeys(range(33), LEVEL)), 40), "32, not 33"),
        (lambda: Frames({1.5: LEVEL}), "not 1.5"),
    ],
)
def test_bad_input_gets_one_line_that_names_it(call: Callable[[], object], message: str) -> None:
    with pytest.raises(InvalidInput, match=message) as refusal:
        call()
    assert "\n" not in str(refusal.value)


def test_the_question_of_most_witnesses_wins_and_a_tie_ignores_the_order() -> None:
    assert fuse(["a", Point([1]), Point([2])]).kind == "point"
    assert fuse(["a", Point([1])]).kind == fuse([Point([1]), "a"]).kind == "choice"


def test_evidence_may_reach_each_limit() -> None:
    assert len(fuse([Point(range(8))]).value) == 8
    assert fuse(["é" * 32]).value == "é" * 32
    assert list(Frames(dict.fromkeys(range(65504, 65536), LEVEL)).links.values()) == [LEVEL] * 32
    assert encode_evidence("a", 65535) == encode_evidence("a", 0)


def test_a_report_may_take_60000_bytes_and_no_more() -> None:
    weights = {f"{i:064}": 1 for i in range(895)}
    assert len(encode_evidence(weights | {"a" * 29: 1}, 0)) == 60_000
    with pytest.raises(InvalidInput, match="not 60001"):
        encode_evidence(weights | {"a" * 30: 1}, 0)


@pytest.mark.parametrize("labels", [1, 200], ids=["short", "long"])
def test_supporters_are_the_reports_with_the_most_common_favourite(labels: int) -> None:
    undecided = dict.fromkeys(map(str, range(labels + 1)), 1)
    others = [encode_evidence(entry, 0) for entry in [undecided, Point([1])] * 3]
    choices = [encode_evidence(entry, 0) for entry in ("a", "b", undecided | {"b": 2})]
    assert [count_supporters(reports) for reports in ([], others, others + choices)] == [0, 0, 2]


@pytest.mark.parametrize(("size", "cached"), [(384, True), (385, False)])
def test_long_reports_stay_out_of_the_cache(size: int, cached: bool) -> None:
    """A liar could otherwise fill the memory."""
    report = encode_evidence({f"{i:035}": 1 for i in range(9)} | {"c" * (size - 347): 1}, 0)
    (_, first), (_, second) = (decode_report(report, 0, 1) for _ in range(2))
    assert (len(report), first is second) == (size, cached)


def test_the_package_loads_no_device_scipy_or_numba() -> None:
    heavy = {"scipy", "numba", "tmesh.core.devices"}
    program = f"import sys, tmesh.fusion; assert not {heavy} & set(sys.modules)"
    subprocess.run([sys.executable, "-c", program], check=True)
