"""The accounts that ration time, traffic and memory among the members."""

from collections import Counter

import pytest

from tmesh.consensus.shares import Shares, Turns


def test_a_greedy_member_gets_its_burst_and_then_its_rate():
    shares = Shares(rate=8, burst=16)
    granted = [sum(shares.take("greedy", 1, second) for _ in range(99)) for second in range(4)]
    assert granted == [16, 8, 8, 8]
    assert shares.find_balance("modest", 3) == 16


def test_a_quiet_member_saves_no_more_than_the_burst():
    shares = Shares(rate=8, burst=16)
    shares.charge("quiet", 1, 0)
    assert sum(shares.take("quiet", 1, 1e6) for _ in range(99)) == 16


def test_a_cost_above_the_burst_passes_once_and_is_paid_off_in_full():
    shares = Shares(rate=2, burst=1)
    assert shares.take(7, 9, now=10)
    assert [shares.find_wait(7, now) for now in (10, 13, 14, 20)] == [4, 1, 0, 0]
    assert [shares.take(7, 9, now) for now in (10, 14, 14.5)] == [False, False, True]


def test_without_a_rate_only_a_return_makes_room_and_an_unused_account_takes_no_memory():
    shares = Shares(rate=0, burst=2)
    assert [shares.take("a", 1, now) for now in (0, 1, 99)] == [True, True, False]
    shares.charge("a", -1, 99)
    assert shares.find_balance("a", 99) == 1
    shares.charge("a", -1, 99)
    assert not shares._spent


def test_an_earlier_time_costs_an_account_nothing():
    shares = Shares(rate=1, burst=5)
    shares.charge("a", 2, now=10)
    assert shares.find_balance("a", 9) == 3


def serve(turns, costs, count):
    """Serve members that always wait, and return each one's total cost."""
    served = Counter()
    for _ in range(count):
        member = turns.choose(costs)
        turns.charge(member, costs[member])
        served[member] += costs[member]
    return served


def test_waiting_members_get_equal_time_whatever_their_turns_cost():
    served = serve(Turns(), {"short": 1, "middle": 5, "long": 20}, 1000)
    assert list(served.values()) == pytest.approx([800] * 3, abs=20)


@pytest.mark.parametrize("was_alone", [False, True])
def test_a_member_gains_nothing_by_a_long_silence_and_loses_nothing_by_serving_alone(was_alone):
    turns = Turns()
    serve(turns, {"busy": 1}, 10_000)
    if was_alone:
        serve(turns, {"quiet": 1}, 1)
    assert serve(turns, {"quiet": 1, "busy": 1}, 10)["busy"] >= 4
