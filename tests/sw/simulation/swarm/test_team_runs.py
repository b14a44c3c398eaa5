"""Simulated teams certify true frames through splits, liars and captures."""

import pytest
from PIL import Image

import tmesh
from tests.sw.consensus.teams.sections import measure_error
from tests.sw.cores import IdleCore
from tmesh.cli import main
from tmesh.simulation.studies.cells import encode_cell
from tmesh.simulation.studies.measures import play_messages
from tmesh.simulation.studies.variation import vary_scenario
from tmesh.simulation.swarm.unused import find_unused_settings
from tmesh_lab.experiments.frame_rules import switch_off

SHIPPED = tmesh.Scenario.shipped("teams")

RING = tmesh.Scenario(
    agents=24,
    device="model",
    channel="802.11",
    topology={"kind": "ring", "hops": 3},
    question={"kind": "frames"},
    teams={"cell_size": 4},
    seconds=30,
)


def vary(**changes):
    return vary_scenario(RING, {k.replace("__", "."): value for k, value in changes.items()}, [])


def check_frames(result):
    """Assert that all honest agents hold one digest, with true frames for the judged ones."""
    (view,) = result.views[result.seconds]
    assert sorted(view.since) == result.honest
    assert view.glued.backed
    assert view.glued.granted[result.judged].all()
    assert measure_error(view.glued.frames, result.truth, result.judged) < 5


@pytest.fixture(scope="module")
def shipped():
    return tmesh.run(SHIPPED.varied(device="model"))


@pytest.mark.slow
def test_the_shipped_scenario_glues_two_halves_and_then_one_on_model_and_verilator(shipped):
    check_frames(shipped)
    halves = shipped.views[SHIPPED.teams.split_seconds]
    assert len(halves) == 2
    for since, glued in halves:
        framed = [agent for agent in since if glued.granted[agent]]
        assert len(framed) > 40
        assert measure_error(glued.frames, shipped.truth, framed) < 5
    on_core = tmesh.run(SHIPPED)
    assert (on_core.device, on_core.glued.digest) == ("verilator", shipped.glued.digest)
    assert not any(on_core.host_operations.values())


@pytest.mark.slow_cases(channel=["802.15.4"])
@pytest.mark.parametrize("channel", ["802.11", "802.15.4", "wifi"])
def test_all_agents_glue_the_true_frames(channel):
    check_frames(tmesh.run(vary(channel=channel, seconds=300)))


FAULTS_IN_CI = [
    {"byzantine": {"equivocate": [0], "hide-lock": [8], "deceive-one": [16]}},
    {"kills": 12},
    {"teams__captured": 1, "teams__capture": "fork"},
]
FURTHER_FAULTS = [
    *({"byzantine": {kind: [0, 12]}} for kind in ("mute", "black-hole", "garbage", "late")),
    {"rules": {"aggregate": True}, "stand_in": True},
    {"teams__captured": 1},
]


@pytest.mark.slow
@pytest.mark.long_cases(changes=FURTHER_FAULTS)
@pytest.mark.parametrize("changes", FAULTS_IN_CI + FURTHER_FAULTS, ids=str)
def test_faults_leave_the_others_one_digest_and_true_frames(changes):
    result = tmesh.run(vary(**changes))
    check_frames(result)
    forked = result.captured if "teams__capture" in changes else ()
    assert result.glued.omitted == dict.fromkeys(forked, "captured")


def split_ring(first):
    """Run four teams with cells of six, while twelve agents from `first` on are cut off for 6 s."""
    members = [[agent % 24 for agent in range(start - 3, start + 9)] for start in range(0, 24, 6)]
    teams = [{"prefix": f"{number}/", "agents": own} for number, own in enumerate(members)]
    split = {"start": 0.0, "end": 6.0, "groups": [[*range(first, first + 12)]]}
    return tmesh.run(vary(rules__teams=teams, partitions=[split]))


def test_teams_across_a_split_certify_in_the_first_epoch_after_it():
    result = split_ring(3)
    check_frames(result)
    assert result.count_framed(6) == 24
    assert {certificate.epoch for certificate in result.certificates} == {1}
    assert 6 < result.seconds < 10


def test_teams_that_certify_without_their_far_members_stay_in_two_true_parts():
    result = split_ring(0)
    (view,) = result.views[result.seconds]
    assert (len(view.since), view.glued.list_part_sizes()) == (24, [12, 12])
    assert measure_error(view.glued.local_frames, result.truth, range(12, 24)) < 5


@pytest.mark.slow
def test_without_rivals_and_with_the_identity_for_u_the_shipped_scenario_fails():
    with switch_off("rivals"):
        check_frames(tmesh.run(RING))
        idle = tmesh.run(SHIPPED, IdleCore(SHIPPED.config))
    assert idle.glued.granted.sum() < 10


def test_without_spreading_an_agent_receives_as_much_in_a_swarm_of_thrice_the_size():
    small, large = (tmesh.run(vary(agents=agents, teams__spread=False)) for agents in (24, 72))
    assert (large.decided, large.views) == (1, {large.seconds: ()})
    assert large.received < 1.3 * small.received


def test_the_rules_can_list_the_teams():
    teams = [{"prefix": "west/", "agents": [*range(5)]}, {"prefix": "ö/", "agents": [*range(3, 8)]}]
    result = tmesh.run(vary(agents=8, teams=None, rules={"teams": teams}))
    check_frames(result)
    assert [slot.name for slot in result.glued.sections] == ["west/frames", "ö/frames"]


def test_a_campaign_varies_the_teams_and_gets_their_metrics():
    metrics = play_messages(encode_cell(vary(teams__cell_size=12)), seed=1)
    assert (metrics["decided"], metrics["followed"], metrics["placed"]) == (True, True, 1)
    assert 0.1 < metrics["error"] < 2


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"question__kind": "choice"}, 'kind = "frames"'),
        ({"question": None}, 'kind = "frames"'),
        ({"hertz": 1.0}, "no hertz"),
        ({"teams__captured": 7}, "only 6 teams"),
        ({"rules__teams": [{"prefix": "far/", "agents": [0, 12]}]}, "does not connect 'far/'"),
    ],
)
def test_a_scenario_that_cannot_run_teams_says_why(changes, words):
    with pytest.raises(tmesh.InvalidInput, match=words):
        tmesh.run(vary(**changes))


def test_a_key_without_effect_is_reported():
    assert list(find_unused_settings(vary(teams__capture="fork"))) == ["teams.capture"]


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [0.01, 60])
def test_a_run_writes_pictures_and_certificates_that_the_command_glues(seconds, tmp_path, capsys):
    keys = ["agents=30", "topology.radius=0.35", "byzantine={}", "teams.cell_size=5"]
    words = [f"--set={key}" for key in [*keys, f"seconds={seconds}"]]
    words += [f"--picture={tmp_path}/teams.gif", f"--report={tmp_path}/teams.html"]
    assert main(["run", "teams", "--device=model", f"--certificates={tmp_path}", *words]) == 0
    digest = capsys.readouterr().out.partition("glued digest")[2].split()[0]
    with Image.open(tmp_path / "teams.gif") as animation:
        assert (animation.n_frames > 10) == (seconds == 60)
    (tmp_path / "broken.cert").write_bytes(b"\xff")
    assert main(["glue", str(tmp_path)]) == (0 if seconds == 60 else 1)
    printed, notes = capsys.readouterr()
    assert f"digest {digest}" in printed
    assert "broken.cert: left out" in notes
