"""The regular turns of agent 0 on a radio. Of the agents 1 to 7, only 1 and 2 are in range."""

import hashlib
import itertools
from dataclasses import replace
from types import SimpleNamespace

import cbor2
import pytest

from tmesh.consensus.seam import Broadcast
from tmesh.consensus.sections import quick_turns
from tmesh.consensus.sections.broadcast import BroadcastRelay
from tmesh.consensus.sections.items import OPENINGS, Form, Topic
from tmesh.consensus.sections.message import FINAL, Gossip
from tmesh.consensus.sections.station import Station
from tmesh.consensus.wire.reconciliation import Reconciler

from .bench import ATTESTS, COMMITS, Bench, make_item, make_lock, mask
from .harness import PAD

EVERYONE, CERTIFICATE = 0xFF, make_lock(1, Form.COMMIT)


class Radio(Bench):
    """Each random share is one half, so turn k comes at time k, and urgent data wait 1/8 beat."""

    def __init__(self, frame_bytes=640, share=0.5, **options):
        super().__init__(8, neighbours=mask(0, 1, 2), **options)
        station = self.agent.station = Station(self.agent.signer, 8, frame_bytes)
        station.draw_share, station.pack = lambda: share, lambda gossip: [Broadcast(gossip)]
        self.ballot = SimpleNamespace(best=None)
        self.relay, self.now = BroadcastRelay(self.scope, self.ballot), 0.375

    def hold(self, topic, *authors, body=None):
        items = tuple(make_item(topic, author, body) for author in authors)
        for item in items:
            self.scope.pool.add(item)
        self.relay.spread()
        return items

    def hear(self, source, inventory=None, **fields):
        """Hear a frame, which has a status if it has an inventory."""
        span = fields.pop("span", 0 if inventory is None else EVERYONE)
        self.relay.hear(source, Gossip(PAD, inventory or {}, span=span, **fields))
        self.relay.spread()

    def finish(self):
        self.ballot.best = CERTIFICATE
        self.relay.finish()

    def listen(self, end):
        return [(time, e.frame) for time, e in self.run_until(end) if isinstance(e, Broadcast)]

    def list_times(self, end):
        return [time for time, _ in self.listen(end)]

    def watch(self, field, end):
        """Return the time and `field` of the messages in which it is not empty."""
        sent = ((time, getattr(gossip, field)) for time, gossip in self.listen(end))
        return [entry for entry in sent if entry[1]]


@pytest.fixture(autouse=True)
def _no_quick_turns(monkeypatch):
    monkeypatch.setattr(quick_turns, "ITEMS_PER_FRAME", 1000)


@pytest.fixture
def radio():
    """A relay just after its first turn. It holds the openings of agents 3 and 4."""
    radio = Radio()
    radio.hold(OPENINGS, 3, 4)
    radio.listen(1)
    return radio


HELD = {OPENINGS: mask(3, 4)}


def hash_opening(author, report):
    return hashlib.sha256(author.to_bytes(4) + report).digest()


@pytest.mark.parametrize(
    ("frame_bytes", "share", "hurry", "turns"),
    [
        (640, 0.5, 1 / 8, [0.625, 2.625]),
        (640, 0, 0, [0.25, 1.75]),
        (128, 0.25, 1 / 4, [0.4375, 2.1875]),
    ],
)
def test_random_shares_set_the_delays(frame_bytes, share, hurry, turns):
    """An own item waits for its share of 160 bytes, and turns vary by a quarter of a beat."""
    radio = Radio(frame_bytes, share)
    radio.now = 0
    radio.hold(OPENINGS, 0)
    assert radio.list_times(turns[-1]) == [hurry, *turns]


def test_own_items_go_out_unasked_once_and_the_turn_lists_them(radio):
    opening, vote = (radio.scope.sign_item(topic, bytes(32)) for topic in (OPENINGS, ATTESTS))
    radio.relay.spread()
    assert radio.listen(3) == [
        (1.125, Gossip(PAD, items=(vote, opening), span=0)),
        (2, Gossip(PAD, {OPENINGS: mask(0, 3, 4), ATTESTS: 1})),
    ]
    commit = radio.scope.sign_item(COMMITS, bytes(32))
    radio.relay.spread()
    assert radio.watch("items", 9) == [(3.125, (commit,))]


def test_a_relay_with_nothing_urgent_sets_only_the_timer_of_its_turn(radio):
    radio.hear(1, HELD)
    radio.hold(OPENINGS, 5)
    assert len(radio.scope.timers) == 1
    for note in (b"a", b"b"):
        radio.relay.post_note(note, note)
        radio.relay.spread()
    assert len(radio.scope.timers) == 2


def test_a_slot_that_opens_cancels_its_waiting_reply():
    radio = Radio()
    radio.agent.station.queue_reply(Gossip(PAD, asks=True, to=1))
    radio.hear(1, HELD)
    assert radio.agent.station.replies == {}


def test_pauses_double_up_to_32_beats_while_a_neighbour_is_silent(radio):
    radio.hear(1, HELD)
    assert radio.list_times(100) == [3, 7, 15, 31, 63, 95]


@pytest.mark.parametrize(
    ("inventory", "rank", "times"),
    [(HELD, 2, [4, 36]), ({OPENINGS: mask(3)}, 2, [4, 8, 16, 32]), (HELD, 1, [4, 8, 16, 32])],
    ids=["level", "lacks an item", "lower rank"],
)
def test_the_pause_jumps_to_32_beats_once_all_neighbours_are_level(radio, inventory, rank, times):
    radio.ballot.best = make_lock(2)
    radio.hear(1, HELD, rank=2)
    radio.hear(2, inventory, rank=rank)
    assert radio.list_times(40) == [2, *times]


def test_a_neighbour_outside_the_team_is_not_waited_for():
    radio = Radio(teams=[{"prefix": "pad", "agents": [0, 1, 3, 4]}])
    radio.hear(1, {})
    assert radio.list_times(40) == [1, 3, 35]


@pytest.mark.parametrize(
    ("inventory", "times"),
    [({}, [42]), ({ATTESTS: 0, **HELD}, [])],
    ids=["behind", "level"],
)
def test_only_a_neighbour_that_falls_behind_ends_a_long_pause(radio, inventory, times):
    radio.hear(1, HELD)
    radio.listen(40.375)
    radio.hear(1, inventory)
    assert radio.list_times(43) == times


def test_the_same_status_again_wakes_nobody(radio):
    radio.hear(1, {})
    radio.listen(40)
    radio.hear(1, {})
    assert radio.list_times(70) == [63]


def test_a_new_item_ends_a_long_pause_and_pauses_double_anew(radio):
    radio.listen(40.375)
    radio.hold(OPENINGS, 5)
    assert radio.list_times(60) == [41, 43, 47, 55]


def test_a_change_of_links_ends_a_long_pause_and_forgets_who_left(radio):
    radio.hear(1, HELD)
    radio.hear(2, {})
    radio.listen(40.375)
    radio.agent.neighbours = mask(1)
    radio.relay.update_peers()
    radio.relay.spread()
    assert radio.list_times(80) == [42, 74]


def test_an_order_goes_out_in_the_next_turn_and_wakes_a_sleeping_relay(radio):
    radio.listen(40.375)
    radio.hear(2, {OPENINGS: mask(2, 3, 4, 5)})
    assert radio.watch("orders", 43) == [(time, {2: {OPENINGS: mask(2, 5)}}) for time in (41, 43)]


def test_an_order_fails_early_once_its_provider_has_had_a_turn(radio):
    radio.hear(2, {OPENINGS: mask(5)})
    radio.listen(2)
    radio.hear(2, {OPENINGS: mask(5)})
    assert radio.watch("orders", 3) == [(3, {2: {OPENINGS: mask(5)}})]


def test_an_item_that_another_agent_ordered_is_awaited_for_two_turns(radio):
    radio.hear(2, {OPENINGS: mask(5)})
    radio.hear(1, orders={2: {OPENINGS: mask(5)}})
    assert radio.watch("orders", 3) == [(3, {2: {OPENINGS: mask(5)}})]


def test_a_split_status_replaces_only_the_authors_of_its_span(radio):
    radio.hear(2, {OPENINGS: mask(1, 6), ATTESTS: mask(2), COMMITS: mask(7)})
    radio.hear(2, {OPENINGS: mask(2)}, span=0x0F)
    assert radio.watch("orders", 2) == [(2, {2: {OPENINGS: mask(2, 6), COMMITS: mask(7)}})]


def test_ordered_items_go_out_once_if_their_customers_still_lack_them(radio):
    items = radio.hold(OPENINGS, 1, 5, 6, 7)
    radio.listen(40.375)
    radio.hear(1, orders={0: {OPENINGS: mask(1, 2, 5), ATTESTS: mask(1)}, 2: {OPENINGS: mask(7)}})
    radio.hear(2, orders={0: {OPENINGS: mask(5, 6, 7)}})
    radio.hear(2, {OPENINGS: mask(7)})
    radio.hear(3, {}, rank=FINAL, orders={0: HELD})
    assert radio.watch("items", 60) == [(41, items[:3])]


@pytest.mark.parametrize(("frame_bytes", "count"), [(59, 2), (60, 3), (116, 5)])
def test_an_order_and_its_answer_have_at_most_four_frames_of_items(frame_bytes, count):
    radio = Radio(frame_bytes)
    radio.hold(OPENINGS, *range(1, 8))
    radio.hear(1, {ATTESTS: EVERYONE}, orders={0: {OPENINGS: EVERYONE}})
    ((_, turn),) = radio.listen(1)
    assert (len(turn.items), turn.orders[1][ATTESTS].bit_count()) == (count, count)


def test_a_request_for_all_items_gets_one_whole_frame(radio):
    items = radio.hold(OPENINGS, 3, 4) + radio.hold(ATTESTS, 5)
    radio.listen(40.375)
    radio.hear(1, to=0, subscribed=EVERYONE)
    radio.hear(2, to=0)
    assert radio.listen(60) == [(41, Gossip(PAD, items=items, span=0, is_whole=True))]


@pytest.mark.parametrize(("to", "times"), [(0, [41]), (2, [])])
def test_only_the_addressee_of_a_request_sends_its_lock_and_only_once(radio, to, times):
    radio.ballot.best = make_lock(2)
    radio.listen(40.375)
    radio.hear(1, to=to, asks=True)
    radio.hear(2, to=to)
    assert radio.watch("certificate", 99) == [(time, make_lock(2).encoded) for time in times]


def test_a_request_for_a_lock_that_the_agent_lacks_gets_no_answer(radio):
    radio.hear(1, to=0, asks=True)
    assert radio.listen(2) == []


def test_equal_notes_for_several_neighbours_go_out_once_and_soon(radio):
    for to, note in enumerate([b"a", b"b", b"a"]):
        radio.relay.post_note(to, note, to)
    radio.relay.spread()
    assert radio.watch("notes", 9) == [(1.125, (b"a", b"b"))]


@pytest.mark.parametrize(
    ("frame_bytes", "size", "withheld", "is_sent"),
    [
        (1024, 399, ATTESTS, True),
        (1024, 400, ATTESTS, False),
        (400, 399, ATTESTS, True),
        (399, 399, ATTESTS, False),
        (1024, 399, COMMITS, False),
    ],
)
def test_a_small_lock_of_summed_votes_goes_out_unasked_once(frame_bytes, size, withheld, is_sent):
    radio, lock = Radio(frame_bytes), replace(make_lock(1), signatures=bytes(300))
    lock = replace(lock, signatures=bytes(300 + size - len(lock.encoded)))
    radio.scope.pool.withheld.add(withheld)
    radio.relay.spread()
    radio.listen(1)
    radio.ballot.best = lock
    radio.relay.spread()
    assert radio.watch("certificate", 9) == [(1 + 80 / frame_bytes, lock.encoded)] * is_sent


def test_neighbours_of_higher_rank_are_asked_in_turn_and_ever_more_rarely(radio):
    radio.ballot.best = make_lock(1)
    for neighbour, rank in ((1, 2), (2, FINAL), (3, 1)):
        radio.hear(neighbour, HELD, rank=rank)
    asked = [(time, gossip.to) for time, gossip in radio.listen(30) if gossip.asks]
    assert asked == [(2, 1), (4, 2), (6, 1), (9, 2), (12, 1), (16, 2), (20, 1), (25, 2), (30, 1)]


def test_a_neighbour_that_delivers_none_of_three_orders_is_a_dropper_until_it_relays(radio):
    radio.hear(1, {OPENINGS: mask(1, 5)})
    radio.hear(2, {OPENINGS: mask(2)})
    radio.hear(1, items=(make_item(OPENINGS, 1),))
    radio.listen(5)
    assert not radio.relay.is_dropper(1)
    radio.listen(20)
    assert [radio.relay.is_dropper(agent) for agent in (1, 2, 3)] == [True, False, False]
    for neighbour in (1, 2):
        radio.hear(neighbour, HELD, rank=FINAL)
    asked = [gossip.to for _, gossip in radio.listen(600) if gossip.asks]
    assert (asked[:7], 1 in asked) == (7 * [2], True)
    radio.hear(1, items=(make_item(OPENINGS, 5),))
    assert not radio.relay.is_dropper(1)


def test_pauses_only_double_while_an_agent_with_a_lock_awaits_summed_commits(radio):
    radio.scope.pool.withheld.add(COMMITS)
    radio.ballot.best = make_lock(1)
    for neighbour in (1, 2):
        radio.hear(neighbour, HELD, rank=1)
    assert radio.list_times(40) == [2, 4, 8, 16, 32]


def test_the_pause_between_requests_for_a_lock_grows_to_32_turns(radio):
    radio.hear(1, HELD, rank=1)
    times = [time for time, _ in radio.watch("asks", 600)]
    assert [b - a for a, b in itertools.pairwise(times)] == [*range(2, 33), 32, 32]


def test_a_lock_of_its_own_lets_the_agent_ask_at_once_for_a_higher_one(radio):
    radio.hear(1, HELD, rank=3)
    radio.listen(16)  # it asked at 2, 4, 7, 11 and 16
    radio.ballot.best = make_lock(1)
    assert [time for time, _ in radio.watch("asks", 22)] == [17, 19, 22]


@pytest.mark.parametrize(
    ("topic", "first"),
    [(OPENINGS, 6), (ATTESTS, 6), (COMMITS, 6), (Topic(Form.OFFER, 1), 2)],
)
def test_the_request_for_a_lock_waits_four_turns_while_ordered_votes_arrive(radio, topic, first):
    radio.hear(1, {COMMITS: mask(6, 7)}, rank=1)
    radio.hold(topic, 6)
    assert radio.watch("asks", first) == [(first, True)]


def test_new_votes_put_no_request_off_if_no_listed_item_is_missing(radio):
    radio.hear(1, HELD, rank=1)
    radio.hold(ATTESTS, 6)
    assert radio.watch("asks", 2) == [(2, True)]


def test_the_request_for_a_lock_waits_for_the_orders_of_an_earlier_turn(radio):
    radio.hear(1, {COMMITS: mask(6)})
    radio.listen(2)
    radio.hear(1, {COMMITS: mask(6)}, rank=1)
    assert radio.watch("asks", 6) == [(6, True)]


def test_the_request_for_a_lock_waits_two_turns_for_a_note_that_may_bring_it(radio):
    radio.scope.pool.withheld.add(ATTESTS)
    radio.hear(1, HELD, rank=1)
    assert radio.watch("asks", 6) == [(4, True), (6, True)]


def test_only_another_fingerprint_of_the_same_authors_starts_a_reconciliation(radio):
    fingerprint = hashlib.sha256(cbor2.dumps([b"\0", b"\0"])).digest()[:16]
    radio.hear(1, HELD, fingerprint=fingerprint)
    radio.hear(2, {OPENINGS: mask(3)}, fingerprint=bytes(16))
    radio.hear(3, HELD)
    assert radio.listen(3) == [(3, Gossip(PAD, HELD, fingerprint=fingerprint))]
    radio.hear(3, HELD, fingerprint=bytes(16))
    radio.hear(3, HELD)
    ranges = Reconciler(hash_opening(author, b"\0") for author in (3, 4)).open()
    assert radio.listen(7) == [(7, Gossip(PAD, HELD, fingerprint=fingerprint, to=3, ranges=ranges))]


def test_a_fingerprint_is_void_once_its_neighbour_lists_other_openings(radio):
    radio.hear(1, {OPENINGS: mask(3)}, fingerprint=bytes(16))
    radio.hear(1, HELD)
    assert radio.watch("ranges", 40) == []


def test_a_reconciliation_hands_over_the_opening_that_the_neighbour_lacks(radio):
    theirs = Reconciler([hash_opening(3, b"\0"), hash_opening(4, b"other")])
    radio.hear(1, to=0, ranges=theirs.open())
    ((time, answer),) = radio.listen(2)
    final_list, lacking, _ = theirs.answer(answer.ranges)
    assert (time, answer.to, lacking) == (2, 1, {hash_opening(4, b"other")})
    radio.hear(1, to=0, ranges=final_list)
    assert radio.listen(2) == [(2, Gossip(PAD, items=(make_item(OPENINGS, 4),), span=0))]
    assert radio.watch("ranges", 9) == []


def test_a_final_relay_announces_its_rank_and_stops_once_all_neighbours_are_final(radio):
    radio.scope.call_later(1, pytest.fail)
    for neighbour in (1, 2):
        radio.hear(neighbour, {COMMITS: EVERYONE}, rank=FINAL)
    radio.finish()
    assert radio.listen(2) == [(1.625, Gossip(PAD, HELD, rank=FINAL))]
    assert not radio.scope.timers


@pytest.mark.parametrize(
    ("frame", "last_turn"),
    [
        ({"inventory": {}, "rank": FINAL}, 9),
        ({"inventory": {}}, 13),
        ({"orders": {0: HELD}}, 13),
        ({"to": 0, "asks": True}, 13),
        ({"orders": {2: HELD}}, 9),
    ],
)
def test_a_final_relay_lingers_for_eight_turns_after_it_was_last_needed(radio, frame, last_turn):
    radio.listen(1.375)
    radio.finish()
    radio.listen(5)
    radio.hear(1, **frame)
    assert radio.watch("fingerprint", last_turn - 1) == []
    assert radio.scope.timers
    radio.listen(last_turn)
    assert not radio.scope.timers


def test_no_straggler_keeps_a_final_relay_for_more_than_128_turns(radio):
    radio.listen(1.375)
    radio.finish()
    for turn in range(8, 129, 6):
        radio.listen(turn)
        radio.hear(1, {})
    assert radio.scope.timers
    radio.listen(1 + 128)
    assert not radio.scope.timers


def test_any_agent_sends_only_its_own_items_and_serves_those_of_agent_zero():
    radio = Radio(me=2)
    first, own = radio.hold(OPENINGS, 0, 2)
    assert radio.watch("items", 1) == [(0.5, (own,))]
    radio.hear(0, {OPENINGS: mask(0, 2)})
    radio.hear(1, {}, orders={2: {OPENINGS: mask(0)}})
    assert radio.watch("items", 2) == [(2, (first,))]
    radio.hear(1, {OPENINGS: mask(0, 2)})
    assert radio.list_times(40) == [4, 36]


def test_a_neighbour_that_lacks_only_the_item_of_agent_zero_is_behind():
    radio = Radio(me=2)
    radio.hold(OPENINGS, 0)
    radio.hear(0, {OPENINGS: mask(0)})
    radio.hear(1, {})
    assert radio.list_times(20) == [1, 3, 7, 15]


def test_an_order_alone_wakes_a_sleeping_relay_and_shares_the_turn_with_an_own_item(radio):
    radio.listen(40.375)
    radio.hear(1, orders={0: {OPENINGS: mask(3)}})
    radio.listen(40.9375)
    vote = radio.scope.sign_item(ATTESTS, bytes(32))
    radio.relay.spread()
    assert radio.watch("items", 50) == [(41, (vote, make_item(OPENINGS, 3)))]


@pytest.mark.parametrize("authors", [(), (0,)])
def test_a_repeated_status_has_a_fingerprint_unless_there_is_no_opening(authors):
    radio = Radio(me=2)
    radio.hold(OPENINGS, *authors)
    fingerprint = hashlib.sha256(cbor2.dumps([b"\0"])).digest()[:16] if authors else b""
    assert [(time, g.fingerprint) for time, g in radio.listen(3)] == [(1, b""), (3, fingerprint)]


def test_a_slot_that_opens_behind_a_neighbour_waits_for_a_note_too():
    radio = Radio()
    radio.scope.pool.withheld.add(ATTESTS)
    radio.hear(1, {}, rank=1)
    assert radio.watch("asks", 3) == [(3, True)]
