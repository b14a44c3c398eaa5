"""The measurements of streams count what happens."""

import dataclasses

import numpy as np
import pytest

from extras.lab.tests import tracks
from tests.ports import find_free_ports
from tests.public_data import find_data
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments import live, streams


def test_the_error_of_a_driving_robot_is_its_speed_times_the_age_of_the_map(monkeypatch):
    monkeypatch.setattr(tracks, "NOISE", 0.002)
    times = np.arange(0, 1.5, 0.05)
    places = np.array([[0, 0, 0], [2, 0, 0], [0, 3, 0], [2, 3, 0]]) + times[:, None, None] * [
        1,
        0,
        0,
    ]
    row = tracks.follow(tracks.Tracks(times, places, np.zeros((len(times), 4))), False, 0)
    assert row["certified"] == 100
    assert 50 <= row["age_ms"] <= 150
    assert row["certificate_cm"] == pytest.approx(row["age_ms"] / 10, rel=0.3)  # at 1 m/s


@pytest.mark.long
def test_a_liar_spoils_its_own_ticks_but_no_place_on_real_tracks():
    whole = tracks.read_tracks(find_data("turku-tracks/tiers.pyfg.gz"))
    assert whole.places.shape == (2442, 4, 3)
    part = tracks.Tracks(*(column[:300] for column in dataclasses.astuple(whole)))
    row = tracks.follow(part, True, 0)
    assert 70 < row["certified"] < 90
    assert row["worst_cm"] < 50  # the lie is 200


def test_a_file_without_tracks_is_refused(tmp_path):
    (tmp_path / "tracks.gz").write_bytes(b"VERTEX_SE2")
    with pytest.raises(InvalidInput, match="no tracks"):
        tracks.read_tracks(tmp_path / "tracks.gz")


def test_real_nodes_certify_a_stream_only_with_a_quorum():
    setup = streams.StreamSetup(live.LiveCase(nodes=2))
    with live.run_case(setup.swarm, find_free_ports(2)) as (swarm, _):
        assert streams.measure_stream(swarm, setup, 5, 2)["certified"] > 0
        assert streams.measure_stream(swarm[:1], setup, 5, 1)["certified"] == 0
