"""Hearsay about members out of range."""

from tmesh.node.network.reach import Reach, mark_weak_links


def test_news_of_a_dead_member_does_not_circle_on_slow_links():
    """Three of five members are left. Each pulse takes a second, which its ages do not show."""
    first, second = Reach(5), Reach(5)
    first.note_heard(4, 0.0)
    for now in range(12):
        pulses = first.list_reachable(now), second.list_reachable(now)
        second.merge(pulses[0], now + 1, neighbours=2)
        first.merge(pulses[1], now + 1, neighbours=2)
    assert first.list_reachable(12) == second.list_reachable(12) == []


def test_a_neighbours_list_has_the_members_that_it_has_lately_heard_directly():
    reach = Reach(6)
    reach.merge([[0, 0, 0], [2, 5, 0], [3, 0, 1]], 10.0, neighbours=1, source=1)
    reach.merge([[0, 0, 0], [4, 0, 0]], 12.0, neighbours=1, source=1)
    assert [reach.list_neighbours(1, now) for now in (12, 15, 20)] == [0b10101, 0b10001, 0]
    assert reach.list_neighbours(2, 12) == 0


def test_a_member_on_a_weak_link_leaves_the_list_but_stays_reachable():
    reach = Reach(3)
    entries = mark_weak_links([(0, 0, 0), (2, 0, 0)], weak=0b100)
    reach.merge(list(map(list, entries)), 10.0, neighbours=1, source=1)
    assert reach.list_neighbours(1, 10) == 0b001
    assert (2, 0, 1) in reach.list_reachable(10)
