"""The tables of `tmesh measure teams`, on small swarms."""

import json

from tmesh.cli import main


def measure(table, folder, *options):
    path = folder / "rows.json"
    assert main(["measure", "teams", table, "--runs=1", f"--json={path}", *options]) == 0
    return json.loads(path.read_bytes())


def test_a_swarm_that_is_one_team_errs_as_much_as_the_flat_one(tmp_path):
    rows = measure("radio", tmp_path, "--agents=16", f"--picture={tmp_path}/costs.svg")
    errors = [row["RMSE, °"] for row in rows]
    assert 0.1 < min(errors) <= max(errors) < min(errors) + 0.01
    assert "own teams" in (tmp_path / "costs.svg").read_text(encoding="utf-8")


def test_the_relay_lies_between_the_limit_and_four_times_that(tmp_path):
    (row,) = measure("relay", tmp_path, "--agents=24", f"--picture={tmp_path}/relay.svg")
    limit, last = float(row["limit, s"]), float(row["last agent, s"])
    openings = 24 * 8 * (64 + 178) / 6e6  # each needs a frame with a signature
    assert openings / 3 < limit < last < 4 * limit
    assert last < float(row["last agent with computing, s"])
    assert 24 * 64 / 1e3 < row["limit, kB"] < row["received, kB"]
    assert "median agent" in (tmp_path / "relay.svg").read_text(encoding="utf-8")


def test_an_honest_mesh_has_no_wrong_frame_and_each_team_is_captured_once(tmp_path):
    rows = {row["lie"]: row for row in measure("lies", tmp_path, "--agents=72")}
    honest, captured = rows["none"], rows["one captured team"]
    assert rows["corridor, liars in one overlap"]["runs with a wrong frame"] == 0
    assert (honest["runs with a wrong frame"], honest["in a part, %"]) == (0, "100.0")
    assert captured["runs"] == 4


def test_teams_survive_short_walks_but_not_long_ones(tmp_path):
    shares = [int(row["teams with a connected quorum, %"]) for row in measure("moves", tmp_path)]
    assert shares[0] == 100
    assert shares[-1] < 70


def test_the_relay_is_also_timed_on_fading_and_moving_meshes(tmp_path, monkeypatch):
    monkeypatch.setattr("tmesh_lab.experiments.relay_meshes.AGENTS", 16)
    healthy, *rows = measure("relay", tmp_path, "--agents=16")
    seconds = {row["mesh"]: row["last agent, s"] for row in rows}
    assert seconds["slow motion"] < 1.3 * healthy["last agent, s"]
    assert seconds["short fade"] > healthy["last agent, s"]


def test_a_row_of_payments_has_their_times_and_the_risk_of_capture(tmp_path, monkeypatch):
    monkeypatch.setattr("tmesh_lab.experiments.team_payments.DURATION", 2.0)
    (row,) = measure("payments", tmp_path, "--agents=16", "--seed=1")
    assert (row["committed, %"], row["one team is captured in"]) == (100, 300)
    assert 0 < row["median, s"] < row["99th percentile, s"]
