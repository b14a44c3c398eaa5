"""The items that an agent keeps of a slot, and the slots that it keeps for each member."""

import pytest

from tmesh.consensus.sections import Slot
from tmesh.consensus.sections.items import OPENINGS, PROOFS, Form, Topic
from tmesh.consensus.sections.offers import Debts, OfferQueue, Quotas
from tmesh.consensus.sections.pool import Pool
from tmesh.consensus.sections.records import Content, JournalEntry

from .bench import ATTESTS, Bench, make_item, mask
from .harness import PAD

SLOTS = [Slot("pad", number) for number in range(70)]


def fill(*entries):
    pool = Pool()
    for topic, author in entries:
        pool.add(make_item(topic, author))
    return pool


def test_items_are_selected_by_ascending_author():
    pool = fill((OPENINGS, 9), (OPENINGS, 0), (ATTESTS, 1), (OPENINGS, 4))
    assert [item.author for item in pool.select(OPENINGS)] == [0, 4, 9]
    assert [item.author for item in pool.select(OPENINGS, mask(9, 1, 0))] == [0, 9]
    assert pool.select(PROOFS, 1) == pool.select(OPENINGS, mask(1)) == []


def test_only_identical_items_are_known():
    items = [make_item(OPENINGS, 1), make_item(OPENINGS, 1, b"other"), make_item(ATTESTS, 1)]
    assert fill((OPENINGS, 1)).drop_known(items) == items[1:]


def test_a_proof_replaces_its_authors_opening():
    pool = fill((OPENINGS, 1), (OPENINGS, 2), (PROOFS, 1))
    assert (pool.authors, pool.get(OPENINGS, 1)) == ({OPENINGS: mask(2), PROOFS: mask(1)}, None)
    assert ~pool.find_lacking(OPENINGS) == mask(1, 2)
    assert ~fill((OPENINGS, 2)).find_lacking(OPENINGS) == mask(2)


@pytest.mark.parametrize(("form", "other"), [(Form.ENTER, Form.OFFER), (Form.OFFER, Form.ENTER)])
def test_an_authors_last_entry_or_offer_supersedes_the_earlier_ones(form, other):
    second, third, ninth = (Topic(form, epoch) for epoch in (2, 3, 9))
    pool = fill((second, 1), (Topic(other, 5), 1), (third, 2), (ninth, 1), (Topic(other, 9), 3))
    assert {t: a for t, a in pool.authors.items() if t.form == form} == {third: 4, ninth: 2}
    assert pool.get(Topic(other, 5), 1)
    assert [~pool.find_lacking(topic) for topic in (second, third, ninth)] == [6, 6, 2]
    assert second not in pool._items


@pytest.mark.parametrize("form", [Form.ATTEST, Form.COMMIT, Form.PROPOSAL])
def test_votes_and_proposals_are_kept_for_one_epoch_around_the_agents_own(form):
    topics = [Topic(form, epoch) for epoch in range(1, 6)]
    assert [Pool().find_lacking(topic) for topic in topics[:3]] == [-1, -1, 0]
    pool = fill((OPENINGS, 0), *((topic, author) for topic in topics for author in (0, 1)))
    pool.enter_epoch(3)
    assert list(pool.authors) == [OPENINGS, *topics[1:4]]
    assert [pool.find_lacking(topic) & 7 for topic in topics] == [0, 4, 4, 4, 0]


def test_the_journal_in_memory_keeps_only_the_last_offer_belief_and_call():
    agent, opening = Bench().agent, JournalEntry.of_item(PAD, make_item(OPENINGS, 0))
    agent.remember_entry(opening)
    for number in (1, 2):
        last = [JournalEntry(kind, PAD, bytes(number)) for kind in (Content.BELIEF, Content.CALL)]
        last.append(JournalEntry.of_item(PAD, make_item(Topic(Form.OFFER, number), 0)))
        for entry in last:
            agent.remember_entry(entry)
    assert agent.journal == {PAD.id: [opening, *last]}


def fill_quota(number):
    quotas = Quotas()
    assert {quotas.charge(1, slot, number(slot)) for slot in SLOTS[:64]} == {None}
    return quotas


def test_a_full_quota_loses_its_lowest_offer_and_of_equal_ones_the_newest():
    quotas = fill_quota(lambda slot: slot.number // 2)
    assert quotas.charge(1, SLOTS[64], 0) == SLOTS[64]
    assert [quotas.charge(1, slot, 99) for slot in SLOTS[64:67]] == [SLOTS[1], SLOTS[0], SLOTS[3]]
    assert [slot in quotas for slot in SLOTS[:5]] == [False, False, True, False, True]


def test_an_offer_never_lowers_the_number_of_a_slot():
    quotas = fill_quota(lambda slot: slot.number + 1)
    quotas.charge(1, SLOTS[9], 0)
    assert quotas.charge(1, SLOTS[64], 99) == SLOTS[0]


def test_a_slot_stays_while_any_member_has_room_for_it():
    quotas = fill_quota(lambda slot: slot.number)
    assert quotas.charge(2, SLOTS[0], 0) is None
    assert quotas.charge(1, SLOTS[64], 99) == SLOTS[0]
    assert SLOTS[0] in quotas


def test_a_pinned_slot_is_not_displaced_until_it_is_released():
    quotas = fill_quota(lambda slot: slot.number + 1)
    for slot in SLOTS[:65]:
        quotas.pin_slot(slot)
    assert quotas.charge(1, SLOTS[64], 99) == SLOTS[64]
    quotas.release(SLOTS[0])
    assert (SLOTS[0] in quotas, quotas.charge(1, SLOTS[0], 0)) == (False, None)
    assert quotas.charge(1, SLOTS[65], 99) == SLOTS[0]


def test_an_offer_displaces_its_authors_mere_opening_even_in_a_pinned_slot():
    quotas = fill_quota(lambda _: 0)
    for slot in SLOTS[:65]:
        quotas.pin_slot(slot)
    assert [quotas.charge(1, SLOTS[64], number) for number in (0, 1)] == [SLOTS[64], SLOTS[63]]


def test_a_member_displaces_64_of_its_offers_in_a_turn():
    quotas, later = fill_quota(lambda slot: slot.number + 1), [Slot("dock", n) for n in range(66)]
    displaced = [quotas.charge(1, slot, 99 + slot.number) for slot in later[:65]]
    assert displaced == [*SLOTS[:64], later[64]]
    quotas.start_turn()
    assert quotas.charge(1, later[65], 999) == later[0]


def test_a_member_has_64_debts_for_each_resource_and_as_many_for_its_offers():
    debts, opener, offerer = Debts(), (1, False), (1, True)
    assert [debts.charge(slot, [opener]) for slot in SLOTS[:65]] == 64 * [True] + [False]
    assert debts.charge(Slot("dock"), [opener])
    assert debts.charge(SLOTS[64], [offerer])
    assert debts.charge(SLOTS[65], [opener, (2, False)])
    debts.release(SLOTS[0])
    assert [debts.charge(slot, [opener]) for slot in SLOTS[66:68]] == [True, False]


def test_32_slots_are_offered_and_each_waiting_one_replaces_an_offer_of_a_whole_turn():
    queue = OfferQueue()
    for slot in SLOTS[:35]:
        queue.add(slot)
    assert list(iter(queue.offer_next, None)) == SLOTS[:32]
    queue.add(SLOTS[5])
    queue.remove(SLOTS[34])
    assert (queue.rotate(), queue.rotate()) == ([], SLOTS[:2])
    assert list(iter(queue.offer_next, None)) == SLOTS[32:34]
    assert queue.offered == dict.fromkeys(SLOTS[2:32], 2) | dict.fromkeys(SLOTS[32:34], 0)
    for slot in SLOTS[1:4]:
        queue.remove(slot)
    assert list(iter(queue.offer_next, None)) == SLOTS[:1]
