"""Each piece of advice of `tmesh fuse` works when a user follows it, or is not given."""

import itertools
import json
import os
import re
from pathlib import Path

import numpy as np
import pytest

from tmesh.cli import fuse_advice, main

_ADVICE = re.compile(r"Give (--\S+)(?: ([\d\w,.=+-]*\d))?.*, to get (\d+) (\w+ ?\w*) in place")

#: Exact poses whose stated noise is 57°.
VAGUE = "\n".join(
    f"EDGE_SE3:QUAT {i} {j} {4 * (j - i)} 0 0 0 0 0 1 1 0 0 0 0 0 1 0 0 0 0 1 0 0 0 4 0 0 4 0 4"
    for i, j in itertools.combinations(range(6), 2)
)


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def sight(marks: int, noise: float = 0) -> str:
    """Return a table in which three level robots see the same landmarks."""
    rng = np.random.default_rng(1)
    robots, points = rng.uniform(-3, 3, (3, 3)), rng.uniform(-30, 30, (marks, 3))
    rows = [
        f"r{i},mark{j},{','.join(map(str, rng.normal(point - robot, noise)))}"
        for i, robot in enumerate(robots)
        for j, point in enumerate(points)
    ]
    return "\n".join(["observer,target,x,y,z", *rows])


def join_poses(count: int, reach: int) -> str:
    pairs = [(i, j) for i, j in itertools.combinations(range(count), 2) if j - i <= reach]
    return "\n".join(f"EDGE_SE2 {i} {j} {j - i} 0 0 400 0 0 400 0 900" for i, j in pairs)


def fuse(capsys, options: dict[str, str | None], file: str = "in.txt") -> tuple[dict, list]:
    """Return what the results count, and the parts of each printed piece of advice."""
    words = [word for pair in options.items() for word in pair if word]
    assert main(["fuse", file, *words, "--json", "out.json"]) == 0
    document, shown = json.loads(Path("out.json").read_bytes()), capsys.readouterr().out
    assert [
        line for line in shown.splitlines() if re.search("--(?!output|json)", line)
    ] == document["advice"]
    results = [result for result in document["results"] if result["value"]]
    counts = {"result": len(results), "backed result": sum(r["backed"] for r in results)}
    if document["kind"] == "map":
        places = [place for r in results for place in r["value"]["agents"].values()]
        counts["pose"] = sum(len(place or ()) == 7 for place in places)
    if document["kind"] == "frames":
        counts["frame"] = sum(bool(frame) for r in results for frame in r["value"].values())
    return counts, [_ADVICE.match(line).groups() for line in document["advice"]]


LINKS = "source,target,yaw_deg\n"

#: A file, its options, the option that helps, and what that must give.
TROUBLES = {
    "vague poses": (VAGUE, {"--kind": "map"}, "--sensor", {"pose": 6}),
    "understated noise": (sight(6, 2), {}, "--sensor", {"pose": 3}),
    "overstated noise": (sight(6), {"--sensor": "metres=30,max_range=90"}, "--sensor", {"pose": 3}),
    "two common points": (sight(2), {}, "--up", {"pose": 3}),
    "a chain of poses": (join_poses(7, 1), {"--kind": "map"}, "--faults", {"backed result": 1}),
    "scattered attitudes": ("yaw_deg\n0\n20\n45", {}, "--tolerance", {"result": 1}),
    "one scattered group": (
        "day,yaw_deg\n1,0\n1,1\n2,0\n2,20",
        {"--by": "day"},
        "--tolerance",
        {"result": 2},
    ),
    "ends that differ": (f"{LINKS}a,b,10\nb,a,10", {}, "--tolerance", {"frame": 2}),
    "a silent end": (f"{LINKS}a,b,10\nb,a,-10\nb,c,5", {}, "--one-sided", {"frame": 3}),
    "few points": ("agent,x,y\na,1,2\nb,,\nc,,\nd,,", {}, "--faults", {"backed result": 1}),
    "a split choice": ("label\na\na\nb\nc\nd\ne\nf", {}, "--faults", {"backed result": 1}),
}


@pytest.mark.parametrize("trouble", TROUBLES)
def test_following_the_advice_gives_what_it_promises(capsys, trouble: str) -> None:
    text, options, helpful, wanted = TROUBLES[trouble]
    Path("in.txt").write_text(text)
    before, advice = fuse(capsys, options)
    assert all(before[noun] < count for noun, count in wanted.items())
    outcomes = {}
    for option, value, count, noun in advice:
        outcomes[option], _ = fuse(capsys, options | {option: value})
        assert outcomes[option][noun.removesuffix("s")] == int(count)
    assert outcomes[helpful].items() >= wanted.items()


@pytest.mark.parametrize("reach", [1, 2, 3])
def test_the_advised_faults_are_the_most_that_a_strip_of_poses_withstands(capsys, reach) -> None:
    """Poses that each see the next `reach` fall apart without as many neighbours."""
    Path("in.txt").write_text(join_poses(19, reach))
    _, [advice] = fuse(capsys, {"--kind": "map"})
    assert advice[:2] == ("--faults", str(reach - 1))


@pytest.mark.parametrize(
    "text",
    [
        "observer,target,x,y,z\na,pad,1,0,0\nb,mast,0,1,0",
        "dx,dy,dz\n1,0,0\n-1,0,0",
        f"{LINKS}a,b,90\nb,a,90",
        sight(6),
    ],
    ids=["no overlap", "opposite directions", "opposite links", "no trouble"],
)
def test_no_option_is_named_where_none_helps(capsys, text: str) -> None:
    Path("in.txt").write_text(text)
    assert fuse(capsys, {})[1] == []


def test_a_pipe_is_not_read_again_for_advice(capsys) -> None:
    source, sink = os.pipe()
    with os.fdopen(source), os.fdopen(sink, "w") as writer:
        writer.write("yaw_deg\n0\n20\n45")
        writer.close()
        assert fuse(capsys, {}, f"/dev/fd/{source}") == ({"result": 0, "backed result": 0}, [])


def test_a_large_input_gets_advice_only_if_it_has_no_result(capsys, monkeypatch) -> None:
    monkeypatch.setattr(fuse_advice, "MAX_WORK", 10)
    Path("in.txt").write_text(VAGUE)
    [(option, _, count, noun)] = fuse(capsys, {"--kind": "map"})[1]
    assert (option, count, noun) == ("--sensor", "6", "poses")
    Path("in.txt").write_text(join_poses(7, 1))
    assert fuse(capsys, {"--kind": "map"})[1] == []
