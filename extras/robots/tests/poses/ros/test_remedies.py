"""The bridge's advice to a robot without a pose."""

import pytest

from tmesh_robots.poses.trails.messages.encoded_map import Reason

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh_robots.poses.ros.trail_tracker import suggest_remedy


@pytest.mark.parametrize("reason", Reason)
def test_no_remedy_asks_a_flat_swarm_for_heights(reason):
    remedy = suggest_remedy(reason, is_flat=True)
    assert remedy
    assert not any(word in remedy for word in ("--flat", "height", "climb", "{"))


def test_a_mirrored_swarm_hears_of_heights_and_of_the_flag():
    remedy = suggest_remedy(Reason.TWO_PLACES_FIT, is_flat=False)
    assert "publish heights, or pass --flat" in remedy
