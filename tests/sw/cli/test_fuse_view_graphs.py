"""`tmesh fuse` takes dense view graphs, and names the convention of links that it misreads."""

import itertools
import json
import re
import shlex
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.poses.bags.recordings import make_transforms, write_bag
from tmesh import InvalidInput
from tmesh.cli import fuse_advice, main
from tmesh.formats import read_evidence
from tmesh.formats.evidence import g2o, links
from tmesh.fusion import frames

#: The rotation from the world into each camera.
TRUTH = Rotation.random(72, random_state=2)
INFORMATION = " ".join("100" if a == b else "0" for a in range(6) for b in range(a, 6))
GRID = [(i, j) for i in range(16) for j in (i + 1, i + 4) if j < 16 and (j % 4 or j - i == 4)]


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def join_all(cameras: int) -> list[tuple[int, int]]:
    return [*itertools.combinations(range(cameras), 2)]


def write(name: str, pairs, *, is_inverse=False, shift=0, false_share=0.0) -> str:
    """Write links with 0.5° of noise. Without a `shift`, a quaternion is x, y, z, w."""
    rng, (first, second) = np.random.default_rng(1), np.transpose(pairs)
    noise = Rotation.from_rotvec(rng.normal(0, 0.3, (len(pairs), 3)), degrees=True)
    stated = noise * TRUTH[first] * TRUTH[second].inv()
    quaternions = np.roll((stated.inv() if is_inverse else stated).as_quat(), shift, axis=1)
    is_false = rng.random(len(pairs)) < false_share
    quaternions[is_false] = Rotation.random(len(pairs), rng).as_quat()[is_false]
    rows = [[i, j, *q] for (i, j), q in zip(pairs, quaternions.tolist(), strict=True)]
    titles = ["i", "j", "qx", "qy", "qz", "qw"]
    if name.endswith("json"):
        lines = [json.dumps(dict(zip(titles, row, strict=True))) for row in rows]
    elif name.endswith("g2o"):
        lines = [f"EDGE_SE3:QUAT {{}} {{}} 0 0 0{' {}' * 4} {INFORMATION}".format(*r) for r in rows]
    else:
        lines = [",".join(map(str, row)) for row in [titles, *rows]]
    Path(name).write_text("\n".join([*lines, ""]))
    return name


def fuse(name: str, *options: str) -> tuple[dict, dict]:
    """Return the result, and the whole document."""
    assert main(["fuse", name, "--one-sided", *options, "--json", "out.json"]) == 0
    document = json.loads(Path("out.json").read_bytes())
    return document["results"][0], document


def measure_error(result: dict) -> float:
    """Return the worst error in degrees. Each camera must have a frame."""
    fused = Rotation.from_quat([*result["value"].values()], scalar_first=True)
    common = TRUTH[: len(fused)].inv() * fused
    return np.degrees((common.mean().inv() * common).magnitude().max())


@pytest.mark.slow
@pytest.mark.parametrize("name", ["in.csv", "in.json", "in.g2o"])
def test_a_dense_view_graph_passes(name: str) -> None:
    result, document = fuse(write(name, join_all(72), false_share=0.2))
    assert result["backed"]
    assert measure_error(result) < 0.5
    assert document["advice"] == []


def test_a_bag_may_have_over_32_transforms_from_one_frame() -> None:
    turns = {f"c{j}": RigidTransform.from_rotation(TRUTH[0] * TRUTH[j].inv()) for j in range(1, 40)}
    messages = [make_transforms("/tf", 0, "c0", turns)]
    messages += [make_transforms("/tf", 0, c, {"c0": turn.inv()}) for c, turn in turns.items()]
    bag = write_bag(Path("tf.bag"), messages, "ros1")
    assert measure_error(fuse(str(bag), "--kind", "frames")[0]) < 1.5


def test_the_direction_of_the_edges_does_not_decide_whether_a_graph_passes() -> None:
    pairs = [(i, j) for i, j in join_all(40) if i == 0 or j - i < 3]
    for edges in (pairs, [(j, i) for i, j in pairs]):
        assert measure_error(fuse(write("in.g2o", edges))[0]) < 1


@pytest.mark.parametrize("name", ["in.csv", "in.g2o"])
def test_too_many_links_are_refused_before_any_rotation_is_read(name: str, monkeypatch) -> None:
    for module in (frames, g2o, links):
        monkeypatch.setattr(module, "MAX_ROTATIONS", 2500)
    text = Path(write(name, join_all(72))).read_text()
    Path(name).write_text(text.replace("0.", "9.", 1))
    with pytest.raises(InvalidInput, match=f"^{name}: frames take at most 2,500 .* not 2,556"):
        read_evidence(name, one_sided=True)


def test_frames_that_no_cycle_confirms_are_not_backed(capsys) -> None:
    result, document = fuse(write("in.csv", join_all(12), false_share=1), "--output", "out.csv")
    assert (result["backed"], result["ambiguous"], document["advice"]) == (False, True, [])
    assert re.search("backed +no", capsys.readouterr().out)
    assert re.search(",False,True,12,.*,True$", Path("out.csv").read_text())


@pytest.mark.parametrize(
    ("name", "pairs", "flaws", "words"),
    [
        ("in.g2o", join_all(12), {"is_inverse": True}, "COLMAP"),
        ("in.csv", join_all(12), {"shift": -1}, "order x,y,z,w"),
        ("in.g2o", join_all(12), {"shift": 1}, "order w,x,y,z"),
        ("in.csv", GRID, {"is_inverse": True}, "COLMAP"),
        ("in.csv", [*itertools.permutations(range(6), 2)], {"shift": 1}, "order w,x,y,z"),
        (
            "in.json",
            join_all(36),
            {"is_inverse": True, "shift": 1, "false_share": 0.3},
            "w,x,y,z and .* COLMAP",
        ),
    ],
)
def test_the_advice_names_the_convention_and_leads_to_the_truth(name, pairs, flaws, words):
    _, document = fuse(write(name, pairs, **flaws))
    [advice] = document["advice"]
    assert re.search(words, advice)
    result, document = fuse(name, *shlex.split(advice)[1:3])
    assert measure_error(result) < 1.5
    assert f"get {len(result['links'])} kept links" in advice
    assert document["advice"] == []


def test_the_advised_titles_include_the_users_own() -> None:
    text = Path(write("in.csv", join_all(8), is_inverse=True)).read_text()
    Path("in.csv").write_text(text.replace("i,j", "image 1,j"))
    [advice] = fuse("in.csv", "--rename", "image 1=i")[1]["advice"]
    assert measure_error(fuse("in.csv", *shlex.split(advice)[1:3])[0]) < 1
    [advice] = fuse(write("in.csv", join_all(8)), "--rename", "i=j,j=i")[1]["advice"]
    assert advice.startswith("Omit --rename")


def test_a_large_graph_is_fused_once_if_its_convention_is_right(monkeypatch) -> None:
    monkeypatch.setattr(fuse_advice, "MAX_WORK", fuse_advice.MAX_WORK // 8)
    monkeypatch.setattr(fuse_advice, "fuse_each", None)
    with Path(write("in.csv", join_all(72), false_share=0.2)).open("a") as file:
        file.write("98,99,0,0,0,1\n")
    assert fuse("in.csv")[0]["value"]["99"] is None
