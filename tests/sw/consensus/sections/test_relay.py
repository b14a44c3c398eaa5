"""The unicast relay of agent 0. Its neighbours are 1, 2 and 3, and 4 and 5 are out of range."""

import hashlib
import itertools
from types import SimpleNamespace

import pytest

from tmesh.consensus.seam import Send
from tmesh.consensus.sections.items import OPENINGS, Form, Topic
from tmesh.consensus.sections.message import FINAL, Gossip
from tmesh.consensus.sections.relay import Relay
from tmesh.consensus.wire.reconciliation import Reconciler

from .bench import ATTESTS, COMMITS, Bench, make_item, make_lock, mask
from .harness import PAD

FAR = mask(4, 5)


class Unicast(Bench):
    def __init__(self, neighbours=(1, 2, 3), me=0):
        super().__init__(6, me=me, neighbours=mask(*neighbours))
        self.ballot = SimpleNamespace(best=None)
        self.relay = Relay(self.scope, self.ballot)

    def react(self):
        self.relay.spread()

    def hold(self, topic, *authors, body=None):
        items = tuple(make_item(topic, author, body) for author in authors)
        for item in items:
            self.scope.pool.add(item)
        self.react()
        return items

    def hear(self, source, inventory=(), **fields):
        self.relay.hear(source, Gossip(PAD, dict(inventory), **fields))
        self.react()

    def listen(self, end):
        """Return the time, receiver and content of each message until `end`."""
        sent = ((time, e) for time, e in self.run_until(end) if isinstance(e, Send))
        return [(time, send.to, Gossip.decode(send.message, 6)) for time, send in sent]

    def watch(self, field, end):
        """Return the time, receiver and `field` of the messages in which it is not empty."""
        sent = ((time, to, getattr(gossip, field)) for time, to, gossip in self.listen(end))
        return [entry for entry in sent if entry[2]]


@pytest.fixture
def bench():
    """A relay that has greeted its neighbours. Its first beat comes at time 1."""
    bench = Unicast()
    bench.react()
    bench.listen(0.25)
    return bench


def hash_opening(author, report):
    return hashlib.sha256(author.to_bytes(4) + report).digest()


def test_an_own_item_goes_to_each_neighbour_at_once_and_only_once(bench):
    bench.ballot.best = make_lock(3)
    opening = bench.scope.sign_item(OPENINGS, b"mine")
    bench.react()
    message = Gossip(PAD, {OPENINGS: 1}, rank=3, unrouted=FAR, items=(opening,))
    assert bench.listen(0.25) == [(0.25, to, message) for to in (1, 2, 3)]
    bench.hear(1)
    assert bench.listen(1) == []


def test_a_greeting_waits_an_eighth_of_a_beat():
    bench = Unicast(neighbours=[0, 1])
    bench.react()
    assert bench.listen(1) == [(1 / 8, 1, Gossip(PAD, unrouted=mask(2, 3, 4, 5)))]


def test_pauses_without_news_grow_by_half_up_to_32_beats(bench):
    times = [time for time, to, _ in bench.listen(200) if to == 1]
    pauses = [later - earlier for earlier, later in itertools.pairwise(times)]
    assert times[0] == 2  # the greeting served the first beat
    assert pauses == [1.5**power for power in range(1, 9)] + [32] * 3


@pytest.mark.parametrize(
    ("fields", "times"),
    [({}, []), ({"rank": 1}, [101, 102]), ({"inventory": {OPENINGS: 0b10}}, [101, 102, 103])],
    ids=["no news", "rank", "inventory"],
)
def test_only_news_from_a_neighbour_ends_a_long_pause(bench, fields, times):
    bench.listen(100)
    bench.hear(1, **fields)
    assert [time for time, to, _ in bench.listen(103) if to == 2] == times


def test_a_second_piece_of_news_does_not_put_the_beat_off(bench):
    bench.listen(100)
    bench.hear(1, {OPENINGS: mask(1)})
    bench.listen(100.5)
    bench.hear(1, {OPENINGS: mask(1, 2)})
    bench.hear(1, {OPENINGS: mask(1, 2)})
    assert [time for time, to, _ in bench.listen(102) if to == 2] == [101, 102]


def test_a_distant_author_is_subscribed_at_the_first_neighbour_that_lists_it(bench):
    bench.hear(2, {OPENINGS: mask(1, 2, 4)})
    bench.hear(1, {OPENINGS: mask(1, 4), ATTESTS: mask(5)})
    bench.hear(3, {OPENINGS: mask(3, 4, 5)})
    assert bench.listen(0.5) == [
        (0.375, 1, Gossip(PAD, subscribed=mask(5))),
        (0.375, 2, Gossip(PAD, subscribed=mask(4))),
    ]


def test_the_authors_of_a_neighbour_that_leaves_have_no_route(bench):
    bench.hear(1, {OPENINGS: mask(4)})
    bench.hear(2, {OPENINGS: mask(5)})
    bench.agent.neighbours = mask(2, 3)
    bench.relay.update_peers()
    assert bench.listen(0.5) == [(0.375, 2, Gossip(PAD, subscribed=mask(5), unrouted=mask(1, 4)))]


def test_items_of_others_go_in_one_message_to_the_subscribers_that_lack_them(bench):
    bench.hear(1, {OPENINGS: mask(1, 4)}, subscribed=mask(3, 4))
    bench.hear(2, {OPENINGS: mask(2)})
    bench.listen(0.5)
    three, _, _ = bench.hold(OPENINGS, 3, 4, 5)
    votes = bench.hold(ATTESTS, 3, 4)
    assert bench.watch("items", 1) == [(0.625, 1, (three, *votes))]


def test_an_item_that_its_receiver_does_not_list_is_repeated_after_two_beats(bench):
    opening = bench.scope.sign_item(OPENINGS, b"mine")
    bench.react()
    bench.listen(0.25)
    for beat, repeats in ((1, []), (2, [(2.125, 1, (opening,))])):
        bench.listen(beat)
        bench.hear(1, {OPENINGS: mask(1)})
        bench.hear(2, {OPENINGS: mask(0, 2)})
        assert bench.watch("items", beat + 0.5) == repeats


def test_a_new_author_is_announced_once_to_a_neighbour_without_a_route_to_it(bench):
    bench.hear(1, {OPENINGS: mask(1)}, unrouted=mask(3))
    bench.hear(2, {OPENINGS: mask(2)})
    bench.hold(OPENINGS, 2)
    assert bench.listen(0.5) == []
    bench.hold(OPENINGS, 3)
    assert bench.listen(0.75) == [(0.625, 1, Gossip(PAD, {OPENINGS: mask(2, 3)}, unrouted=FAR))]
    bench.hold(ATTESTS, 3)
    assert bench.listen(1) == []


def test_an_overdue_item_is_subscribed_at_one_more_neighbour_in_each_beat(bench):
    for neighbour in (1, 2, 3):
        bench.hear(neighbour, {OPENINGS: mask(4)})
    first = {}
    for time, to, authors in bench.watch("subscribed", 5):
        first.setdefault(to, (time, authors))
    assert first == {1: (0.375, mask(4)), 2: (2, mask(4)), 3: (3, mask(4))}


def test_overdue_items_of_one_topic_add_up_and_a_held_one_is_not_overdue(bench):
    bench.hold(OPENINGS, 3)
    bench.hear(1, {OPENINGS: mask(2, 3)})
    bench.hear(2, {OPENINGS: mask(1)})
    bench.hear(3, {OPENINGS: mask(1)})
    assert bench.watch("subscribed", 2) == [(2, 1, mask(2)), (2, 2, mask(1))]


def test_a_subscription_grows_without_losing_an_author(bench):
    bench.hear(1, {OPENINGS: mask(2, 4)})
    assert bench.watch("subscribed", 2) == [(0.375, 1, mask(4)), (2, 1, mask(2, 4))]


@pytest.mark.parametrize(("arrives", "times"), [(False, [1.5, 2]), (True, [1.5])])
def test_a_neighbour_is_reminded_of_an_overdue_subscription_in_a_busy_beat(bench, arrives, times):
    bench.hear(1, {OPENINGS: mask(4)})
    bench.listen(1.5)
    bench.hold(OPENINGS, *[4] * arrives)
    bench.scope.sign_item(OPENINGS, b"mine")
    bench.react()
    assert [time for time, to, _ in bench.listen(2) if to == 1] == times


@pytest.mark.parametrize(
    ("size", "inventory", "counts"),
    [
        (32_000, {COMMITS: 2}, [2, 2, 1]),
        (1 << 15, {COMMITS: 2}, [1, 1, 1, 1, 1]),
        (1 << 17, {COMMITS: 2}, [1, 1, 1, 1, 1]),
        (1 << 15, {}, [5]),
    ],
    ids=["two fit", "one fits", "none fits", "joining"],
)
def test_a_message_is_full_at_64_kib_unless_its_receiver_joins(bench, size, inventory, counts):
    items = bench.hold(OPENINGS, 1, 2, 3, 4, 5, body=bytes(size))
    bench.hear(1, inventory, subscribed=mask(1, 2, 3, 4, 5))
    batches = [batch for _, _, batch in bench.watch("items", 0.5)]
    assert ([len(batch) for batch in batches], sum(batches, ())) == (counts, items)


def test_a_neighbour_that_joins_gets_the_shortest_openings_that_fit_half_a_mebibyte(bench):
    lies = bench.hold(OPENINGS, 1, 2, 3, body=bytes(200_000))
    votes, short = bench.hold(ATTESTS, 1), bench.hold(OPENINGS, 4, 5)
    bench.hear(1, subscribed=0b111111)
    ((_, _, items),) = bench.watch("items", 0.5)
    assert (items, votes[0] in items) == (short + lies[:2], False)


def test_a_neighbour_that_joins_gets_even_the_items_that_are_in_flight(bench):
    first = bench.hold(OPENINGS, 2)
    bench.hear(1, subscribed=0b111111)
    assert bench.watch("items", 0.5) == [(0.375, 1, first)]
    second = bench.hold(OPENINGS, 3)
    assert bench.watch("items", 0.75) == [(0.625, 1, first + second)]


def test_withheld_votes_are_neither_listed_nor_sent(bench):
    bench.scope.pool.withheld.add(ATTESTS)
    bench.scope.sign_item(ATTESTS, bytes(32))
    bench.react()
    assert {(*gossip.inventory, *gossip.items) for _, _, gossip in bench.listen(2)} == {()}


def test_neighbours_with_a_higher_lock_are_asked_in_turn_from_the_second_beat(bench):
    bench.ballot.best = make_lock(1)
    for neighbour, rank in ((1, 2), (2, 1), (3, 3)):
        bench.hear(neighbour, rank=rank)
    asked = [(time, to) for time, to, _ in bench.watch("asks", 9.125)]
    assert asked == [(2, 1), (3.5, 3), (5.75, 1), (9.125, 3)]


def test_an_agent_that_gains_a_lock_by_itself_waits_another_beat_before_it_asks(bench):
    bench.hear(1, rank=2)
    bench.listen(1)
    bench.ballot.best = make_lock(1)
    assert bench.watch("asks", 4) == [(3.5, 1, True)]


def test_a_certificate_is_asked_for_at_once_also_after_a_beat(bench):
    bench.listen(1)
    bench.hear(2, rank=FINAL)
    bench.hear(3, rank=FINAL)
    assert bench.watch("asks", 3) == [(1, 2, True), (3, 2, True)]


@pytest.mark.parametrize(
    ("best", "fields", "is_sent"),
    [
        (make_lock(2), {"asks": True, "rank": 1}, True),
        (make_lock(2), {"asks": True, "rank": 2}, False),
        (make_lock(2), {"rank": 1}, False),
        (make_lock(2, Form.COMMIT), {"asks": True, "rank": 5}, True),
        (None, {"asks": True}, False),
    ],
)
def test_a_lock_goes_only_to_a_neighbour_of_lower_rank_that_asks(bench, best, fields, is_sent):
    bench.ballot.best = best
    bench.hear(3, **fields)
    assert bench.watch("certificate", 5) == ([(0.25, 3, best.encoded)] if is_sent else [])


def test_a_neighbour_with_a_certificate_gets_neither_items_nor_lists(bench):
    bench.ballot.best = make_lock(1, Form.COMMIT)
    bench.hear(1, rank=FINAL, subscribed=mask(2), unrouted=mask(3))
    bench.hold(OPENINGS, 0, 2, 3)
    assert {to for _, to, _ in bench.listen(10)} == {2, 3}


@pytest.mark.parametrize("relies", [{"subscribed": mask(4)}, {"unrouted": mask(4)}])
def test_the_last_message_skips_a_neighbour_that_hears_all_authors_itself(bench, relies):
    bench.hear(1, {OPENINGS: mask(1)})
    bench.hear(2, {OPENINGS: mask(2)}, **relies)
    bench.ballot.best = make_lock(1, Form.COMMIT)
    bench.relay.finish()
    assert bench.watch("rank", 0.25) == [(0.25, 2, FINAL), (0.25, 3, FINAL)]


def test_a_note_goes_once_to_its_addressee_and_replaces_an_unsent_one_of_its_key(bench):
    for key, note, to in (("a", b"old", 1), ("a", b"new", 2), ("b", b"all", None)):
        bench.relay.post_note(key, note, to)
    bench.react()
    expected = {1: (b"all",), 2: (b"new", b"all"), 3: (b"all",)}
    assert bench.watch("notes", 5) == [(0.375, *entry) for entry in expected.items()]


def test_only_another_fingerprint_of_the_same_authors_starts_a_reconciliation(bench):
    bench.hold(OPENINGS, 1, 2, body=b"east")
    keys = [hash_opening(author, b"east") for author in (1, 2)]
    fingerprint = hashlib.sha256(b"".join(keys)).digest()[:16]
    bench.hear(1, {OPENINGS: mask(1, 2)}, fingerprint=fingerprint)
    bench.hear(2, {OPENINGS: mask(1)}, fingerprint=bytes(16))
    bench.hear(3, {OPENINGS: mask(1, 2)})
    sent = {(gossip.fingerprint, gossip.ranges) for _, _, gossip in bench.listen(2)}
    assert sent == {(fingerprint, b"")}
    bench.hear(3, {OPENINGS: mask(1, 2)}, fingerprint=bytes(16))
    assert bench.watch("ranges", 4) == [(3.5, 3, Reconciler(keys).open())]


def test_a_reconciliation_hands_over_the_opening_that_the_neighbour_lacks(bench):
    _, disputed = bench.hold(OPENINGS, 1, 2, body=b"east")
    theirs = Reconciler([hash_opening(1, b"east"), hash_opening(2, b"west")])
    bench.hear(3, ranges=theirs.open())
    ((_, to, listing),) = bench.watch("ranges", 0.25)
    final_list, lacking, _ = theirs.answer(listing)
    assert (to, lacking) == (3, {hash_opening(2, b"west")})
    bench.hear(3, ranges=final_list)
    ((_, to, last),) = bench.listen(0.25)
    assert (to, last.items, last.ranges) == (3, (disputed,), b"")


def test_the_record_of_sent_items_shrinks_with_the_pool(bench):
    bench.hear(1, {OPENINGS: mask(1)})
    for number in range(1, 9):
        bench.scope.sign_item(Topic(Form.OFFER, number))
        bench.react()
        bench.listen(number)
    assert bench.relay._peers[1].holds == {OPENINGS: mask(1), Topic(Form.OFFER, 8): 1}


def test_the_record_of_a_neighbour_keeps_no_payload(bench):
    ranges, items = Reconciler([]).open(), (make_item(OPENINGS, 1),)
    bench.hear(1, rank=1, items=items, certificate=b"lock", ranges=ranges, notes=(b"note",))
    assert bench.relay._peers[1].last == Gossip(PAD, rank=1)


def test_any_agent_sends_its_own_items_and_finds_a_route_to_agent_zero():
    bench = Unicast(neighbours=[1], me=5)
    bench.hold(OPENINGS, 2)
    bench.hear(1, {OPENINGS: mask(1)})
    opening = bench.scope.sign_item(OPENINGS, b"mine")
    bench.react()
    message = Gossip(PAD, {OPENINGS: mask(2, 5)}, unrouted=mask(0, 2, 3, 4), items=(opening,))
    assert bench.listen(1) == [(0, 1, message)]


def test_an_item_of_agent_zero_is_overdue_no_sooner_than_any_other():
    bench = Unicast(neighbours=[0, 1, 2], me=5)
    bench.hear(1, {OPENINGS: mask(3), ATTESTS: mask(1)})
    bench.listen(1.5)
    bench.hear(2, {OPENINGS: mask(0), COMMITS: mask(0)})
    assert [entry for entry in bench.watch("subscribed", 3) if entry[1] == 2] == [(3, 2, mask(0))]


def test_a_member_out_of_range_that_is_heard_becomes_a_neighbour(bench):
    bench.hear(4)
    assert bench.listen(0.5) == [(0.375, 4, Gossip(PAD, unrouted=FAR))]


def test_only_pending_work_sets_a_timer_and_only_one(bench):
    bench.hear(1)
    assert len(bench.scope.timers) == 1
    for neighbour in (1, 2):
        bench.hear(neighbour, {OPENINGS: mask(3 + neighbour)})
    assert len(bench.scope.timers) == 2


def test_a_due_message_outlasts_a_later_one_without_news_and_a_beat(bench):
    bench.listen(0.9375)
    bench.hear(1, {OPENINGS: mask(4)})
    bench.hear(1, {OPENINGS: mask(4)})
    assert bench.watch("subscribed", 1) == [(1, 1, mask(4))]


def test_news_replaces_the_timer_of_even_the_first_longer_pause(bench):
    bench.listen(2.25)  # the next beat would come at 3.5
    bench.hear(1, {OPENINGS: mask(1)})
    assert [time for time, to, _ in bench.listen(4.25) if to == 2] == [3.25, 4.25]


def test_sending_an_item_ends_a_long_pause(bench):
    bench.listen(100)
    bench.scope.sign_item(OPENINGS, b"mine")
    bench.react()
    assert [time for time, to, _ in bench.listen(103) if to == 2] == [100, 102]


@pytest.mark.parametrize("rank", [0, 1])
def test_the_very_first_message_may_say_nothing_but_its_rank(rank):
    bench = Unicast(neighbours=range(6))
    bench.ballot.best = make_lock(rank) if rank else None
    bench.react()
    assert bench.listen(0.5) == [(0.125, to, Gossip(PAD, rank=rank)) for to in range(1, 6)]
