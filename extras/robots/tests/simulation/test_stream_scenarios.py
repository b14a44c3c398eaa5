"""Scenarios with `hertz`. The expected figures follow from the delays, speeds and faults."""

import json
import re
from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh.simulation.swarm import Scenario, StreamResult, run
from tmesh.simulation.swarm.stream import list_stream_liars
from tmesh.simulation.swarm.unused import find_unused_settings

POINTS = Scenario(
    agents=4,
    device="model",
    hertz=10,
    seconds=3,
    question={"kind": "point", "noise": 0.1},
    topology={"kind": "complete"},
    channel={"minimum": 0.005, "spread": 0.0},
)

FILE = 'agents = 4\ndevice = "model"\nhertz = 10\nseconds = 1\ntopology.kind = "complete"\n'
QUESTION = 'question.kind = "point"\n'


@pytest.fixture(autouse=True)
def enter_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def simulate(**changes) -> StreamResult:
    return run(POINTS.varied(**changes), seed=1)


def test_an_estimate_takes_one_delay_and_a_certificate_three():
    result = simulate()
    assert result.ticks == result.certified == result.backed == pytest.approx(4 * 29, abs=4)
    assert (result.estimate_delay, result.certificate_delay) == pytest.approx((0.005, 0.015))
    assert result.longest_gap == pytest.approx(0.115)  # the first tick opens after one period
    assert (result.seconds, result.disagreements) == (3, 0)


def test_messages_pass_only_along_the_links_of_the_moment():
    pairs = [(a, b) for a in range(4) for b in range(a)]
    Path("links.csv").write_text(
        "time,source,target\n" + "".join(f"0,{a},{b}\n" for a, b in pairs) + "1,0,1\n1,2,3\n"
    )
    result = simulate(edges="links.csv", topology={"kind": "edges"})
    assert result.certified == pytest.approx(4 * 9, abs=4)
    assert result.longest_gap == pytest.approx(2, abs=0.15)


def test_a_partition_without_a_quorum_stops_the_certificates_until_it_ends():
    result = simulate(partitions=[{"start": 1, "end": 2, "groups": [[0, 1]]}])
    assert 1 < result.longest_gap < 1.4
    assert result.certified / result.ticks == pytest.approx(2 / 3, abs=0.1)


def test_loss_delays_the_certificates_and_equal_seeds_give_equal_runs():
    channel = {"minimum": 0.005, "spread": 0.0, "loss": 0.3}
    result = simulate(channel=channel)
    assert result.certificate_delay > 0.02
    assert result.certified > 0.5 * result.ticks
    assert simulate(channel=channel) == result != run(POINTS.varied(channel=channel), seed=2)


def test_killed_agents_come_back_and_never_certify_a_second_value():
    calm, result = simulate(seconds=6), simulate(seconds=6, kills=3)
    assert calm.longest_gap < result.longest_gap < 2.5
    assert result.disagreements == 0


@pytest.mark.slow_cases(
    kind=set(list_stream_liars()) - {"equivocate", "evidence", "mute", "selective", "shift"}
)
@pytest.mark.parametrize("kind", sorted(list_stream_liars()))
def test_one_liar_in_four_neither_moves_the_point_nor_stops_the_stream(kind):
    result = simulate(byzantine={kind: [2]}, seconds=2)
    assert result.byzantine == (2,)
    assert result.worst_error < 0.3
    assert result.certified > 3 * 12


def test_too_many_liars_show_in_the_error_and_too_many_dead_agents_in_the_ticks():
    assert simulate(byzantine={"evidence": 3}).error == pytest.approx(60, abs=0.3)
    result = simulate(byzantine={"mute": 2})
    assert (result.certified, result.error, result.longest_gap) == (0, None, 3)


@pytest.mark.slow
def test_the_map_follows_moving_agents_and_its_age_counts_as_error():
    def measure(hertz: float, speed: float) -> float:
        topology = {"radius": 2.0, "speed": speed}
        return simulate(agents=6, question={"kind": "map"}, hertz=hertz, topology=topology).error

    # The site's side is 31 m, so the agents fly 3 m a second. A map is one or two periods old.
    assert measure(hertz=2, speed=0) < 0.4
    assert measure(hertz=10, speed=0.1) < 0.6
    assert 0.8 < measure(hertz=2, speed=0.1) < 3


@pytest.mark.parametrize("kind", ["choice", "direction", "attitude", "frames"])
def test_each_other_kind_streams_a_value_near_the_truth(kind):
    result = simulate(question={"kind": kind}, majority=1.0, seconds=0.5)
    assert result.backed == 4 * 4
    assert result.worst_error <= (0 if kind == "choice" else 4)


def test_evidence_from_a_file_has_no_error():
    Path("points.csv").write_text("agent,x,y\n" + "".join(f"{a},1,2\n" for a in range(4)))
    result = simulate(question={"kind": "point", "file": "points.csv"}, seconds=0.5)
    assert (result.backed, result.error) == (4 * 4, None)


def test_progress_can_end_the_run():
    assert run(POINTS, progress=lambda row: row["certified"] == 5).seconds == pytest.approx(0.6)


def test_the_keys_of_slots_have_no_effect():
    changes = {"rules": {"aggregate": True, "beat": 9.0}, "stand_in": True}
    unused = find_unused_settings(POINTS.varied(**changes))
    assert unused.keys() == {"rules.aggregate", "rules.beat", "stand_in"}
    assert simulate(**changes) == simulate()


@pytest.mark.slow
def test_tmesh_run_reports_the_shipped_stream(capsys):
    assert main(["run", "stream", "--json", "stream.json"]) == 0
    printed, result = capsys.readouterr().out, json.loads(Path("stream.json").read_text())
    share = float(re.match(r"The honest agents certified (\S+) % .* map at 10 Hz", printed)[1])
    assert 90 < share == pytest.approx(100 * result["certified"] / result["ticks"], abs=0.05)
    assert float(re.search(r"error +(\S+)  m from", printed)[1]) < 0.5
    assert max(map(len, printed.splitlines())) <= 80


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        (FILE.replace("hertz = 10", "hertz = 0.5"), "raise `seconds`"),
        (FILE + 'channel = "lora"\n', "lower `hertz`"),
    ],
)
def test_a_run_without_a_certificate_says_why(text, advice, capsys):
    Path("swarm.toml").write_text(text + QUESTION)
    assert main(["run", "swarm.toml"]) == 0
    printed = capsys.readouterr().out
    assert printed.startswith("No honest agent certified a tick of the point")
    assert advice in printed


@pytest.mark.parametrize(
    ("text", "command", "reason"),
    [
        *(
            (FILE.replace("10", hertz) + QUESTION, "run", "hertz: ")
            for hertz in ("0", "201", "nan", '"fast"')
        ),
        (FILE.replace("4", "1025") + QUESTION, "run", "over the limit of 1,024"),
        (FILE + QUESTION + 'question.then.kind = "point"', "run", "only one question"),
        (FILE + QUESTION + 'channel = "802.11"', "run", "shared radio"),
        (FILE + QUESTION + "byzantine.censor = 1", "run", "not 'censor'"),
        (FILE + QUESTION, "run --picture run.svg", "cannot draw a stream"),
        (FILE + QUESTION, "run --report run.html", "cannot draw a stream"),
        (FILE + QUESTION, "protocols", "only `tmesh run`"),
        (FILE + 'question.kind = "choice"', "protocols", "only `tmesh run`"),
    ],
)
def test_bad_input_gets_one_line(text, command, reason, capsys):
    Path("swarm.toml").write_text(text)
    assert main([*command.split(), "swarm.toml"]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert reason in line


def test_a_campaign_refuses_a_stream(capsys):
    Path("swarm.toml").write_text(FILE + QUESTION)
    Path("campaign.toml").write_text('scenario = "swarm.toml"\n[vary]\nkills = [0]')
    assert main(["campaign", "campaign.toml"]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert "only `tmesh run`" in line
