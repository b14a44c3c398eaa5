"""Compares frames in parts, and gluings of teams, with the truth of the record of 0.9.0."""

from pathlib import Path

import numpy as np

from tests.records.checks.frames import MIN_SHARE, to_rotations
from tests.records.checks.records import GROWTH, check_stored_value
from tests.records.releases import V9

TRUTH = V9.read("truth")


def check_parts(parts, frames, truth, liars, released):
    """Check the agents' counts, and the honest agents' errors after aligning each part."""
    assert np.sum(parts == 0) >= MIN_SHARE * released["frames"]
    assert np.sum(parts >= 0) >= MIN_SHARE * released["in parts"]
    is_honest = ~np.isin(np.arange(len(parts)), liars)
    degrees = [0.0]  # the record's `rms` includes this zero, so that it exists without any frames
    for part in np.unique(parts[is_honest & (parts >= 0)]):
        agents = np.flatnonzero(is_honest & (parts == part))
        gauges = frames[agents].inv() * truth[agents]
        degrees.extend(np.degrees((gauges * gauges.mean().inv()).magnitude()))
    assert np.sqrt(np.mean(np.square(degrees))) <= GROWTH * released["rms"]
    assert max(degrees) <= GROWTH * released["worst"]


def check_glued(world, glued, released):
    """Check a gluing in its form as JSON. `world` is a key of truth.json."""
    truth, liars = TRUTH[world]
    parts = np.array(glued["parts"])
    check_parts(parts, to_rotations(glued["local_frames"]), to_rotations(truth), liars, released)
    assert glued["backed"] == released["backed"]
    assert parts.max() + 1 == released["number of parts"]
    assert sorted(set(glued["reasons"])) == released["reasons"]
    assert glued["omitted"] == dict(released["omitted"])
    if "rejected" in released:
        assert sorted(glued["rejected"]) == released["rejected"]
    if "sections" in released:
        for section, stored in zip(glued["sections"], released["sections"], strict=True):
            check_stored_value(section, stored)


def drop_sections(released):
    """Return a gluing's record for a new round, whose teams may certify other values."""
    return {key: value for key, value in released.items() if key != "sections"}


def map_teams(genesis):
    return {team.prefix: list(team.agents) for team in genesis.teams}


def list_certificates(run):
    return [path.read_bytes() for path in sorted(Path("certificates", run).glob("*.cert"))]
