"""A host's calls to agent 0 of four: evidence, restarts, offers, and replies without a slot."""

import pytest

from tmesh.consensus.seam import Broadcast, Persist, Send, SetTimer
from tmesh.consensus.sections import Asked, Collapse, Finalised, Late, SectionAgent, Slot
from tmesh.consensus.sections.fragments import split_frame
from tmesh.consensus.sections.frame import decode_frame, encode_frames
from tmesh.consensus.sections.items import OPENINGS, Form, Topic
from tmesh.consensus.sections.message import FINAL, Gossip
from tmesh.consensus.sections.notes import Tally
from tmesh.consensus.sections.proposal import draw_order
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.fusion import encode_evidence
from tmesh.support.errors import InvalidInput

from .bench import ATTESTS, COMMITS, EAST, WEST, mask
from .harness import PAD, STAND_IN, RadioSwarm, Swarm

RULES = {"beat": 0.5, "delta": 100, "window": 7}
SWARM = Swarm(5, scripted=range(5), teams=[{"prefix": "pad", "agents": [0, 1, 2, 3]}], **RULES)
LOCK, CERTIFICATE = (SWARM.sign_certificate([1, 2, 3], topic, EAST) for topic in (ATTESTS, COMMITS))
REPORT, DOCK = encode_evidence("east", 0), Slot("dock")
SLOTS = [Slot("pad", number) for number in range(1, 70)]

both_relays = pytest.mark.parametrize("frame_bytes", [None, 1452], ids=["unicast", "radio"])


def make_agent(me=0, **options):
    return SectionAgent(SWARM.genesis, SWARM.signers[me], **options)


def tell(agent, source, *items, slot=PAD, **fields):
    gossip = Gossip(slot, items=items, **fields)
    if agent._scope.station is None:
        return agent.receive(gossip.encode(), source)
    return agent.receive(*encode_frames(gossip, 5, 1452), source)


def pick(kind, effects):
    return [effect for effect in effects if isinstance(effect, kind)]


def read_records(effects):
    return [effect.record for effect in pick(Persist, effects)]


def read_signed(effects):
    entries = map(JournalEntry.decode, read_records(effects))
    return [(entry.slot, item.topic) for entry in entries for item in entry.read_items()]


def read_frames(effects):
    return [decode_frame(effect.frame, 5) for effect in pick(Broadcast, effects)]


def offer(agent, member, slot, number):
    return tell(
        agent, member, SWARM.sign_item(member, Topic(Form.OFFER, number), slot=slot), slot=slot
    )


def test_a_belief_is_stored_and_a_call_is_signed_too():
    assert make_agent().believe(PAD, "east") == [
        Persist(JournalEntry(Content.BELIEF, PAD, REPORT).encode())
    ]
    entries = [JournalEntry(Content.CALL, PAD, REPORT)]
    entries.append(JournalEntry.of_item(PAD, SWARM.sign_opening(0, "east")))
    assert read_records(make_agent().open(PAD, "east")) == [entry.encode() for entry in entries]


def test_an_agent_outside_the_team_can_state_no_evidence():
    with pytest.raises(InvalidInput, match="team without agent 4"):
        make_agent(4).open(PAD, "east")
    assert read_signed(make_agent(3).open(PAD, "east")) == [(PAD, OPENINGS)]


def test_only_other_evidence_than_the_signed_one_is_late():
    agent = make_agent()
    agent.open(PAD, "east")
    assert [agent.open(PAD, evidence) for evidence in ("east", None, "west")] == [
        [],
        [],
        [Late(PAD)],
    ]


def test_a_final_slot_takes_no_evidence_and_is_not_offered():
    agent = make_agent(archive={PAD.id: CERTIFICATE})
    assert (agent.open(PAD, "east"), agent.open(PAD, None)) == ([Late(PAD)], [])


def test_the_host_is_asked_once_and_until_it_answers():
    agent, reports = make_agent(), {1: encode_evidence("west", 1)}
    (asked,) = pick(Asked, tell(agent, 1, SWARM.sign_opening(1, "west")))
    assert (asked.slot, asked.reports) == (PAD, reports)
    assert not pick(Asked, tell(agent, 2, SWARM.sign_opening(2, None)))
    assert [(each.slot, each.reports) for each in agent.list_unanswered()] == [(PAD, reports)]
    assert len(read_records(agent.believe(PAD, "east"))) == 1
    assert agent.list_unanswered() == []


def test_the_host_is_not_asked_about_a_slot_with_its_belief_or_a_lock():
    believer = make_agent()
    believer.believe(PAD, "east")
    assert not pick(Asked, tell(believer, 1, SWARM.sign_opening(1, "west")))
    assert not pick(Asked, tell(make_agent(), 1, certificate=LOCK.encoded))


@pytest.mark.parametrize(("method", "turns"), [("open", [407]), ("believe", [])])
def test_only_a_caller_offers_a_slot_also_after_a_restart(method, turns):
    agent = make_agent()
    effects = tell(agent, 1, SWARM.sign_opening(1, "west")) + agent.believe(PAD, "east")
    effects += getattr(agent, method)(PAD, "east")
    for run in (effects, make_agent(records=read_records(effects)).start()):
        assert [timer.seconds for timer in pick(SetTimer, run) if not timer.timer[0]] == turns


@pytest.mark.parametrize(("evidence", "late"), [("west", [Late(PAD)]), (None, [])])
def test_a_certificate_is_stored_before_the_host_learns_of_it(evidence, late):
    agent = make_agent()
    agent.believe(PAD, evidence)
    effects = tell(agent, 1, SWARM.sign_opening(1, "east"), certificate=CERTIFICATE.encoded)
    record = Persist(JournalEntry(Content.CERTIFICATE, PAD, CERTIFICATE.encoded).encode())
    _, *rest = pick((Persist, Late, Finalised), effects)
    assert read_signed(effects) == [(PAD, Topic(Form.ENTER, 1))]  # the slot has left the agent out
    assert rest == [record, *late, Finalised(CERTIFICATE)]
    assert pick(Finalised, effects)[0].reports == {1: encode_evidence("east", 1)}
    assert len(pick(Send, effects)) == 2 * 3  # that entry, and the notice of the certificate


def test_a_final_slot_leaves_nothing_but_its_certificate():
    agent = make_agent()
    timers = pick(SetTimer, agent.open(PAD, "east") + tell(agent, 1, SWARM.sign_opening(1, None)))
    tell(agent, 1, certificate=CERTIFICATE.encoded)
    assert [effect for timer in timers for effect in agent.expire(timer.timer)] == []
    assert (agent._scope.journal, agent._lingering, PAD in agent._quotas) == ({}, {}, False)
    assert agent.request_provisional(PAD) == agent.computed(PAD.id + bytes(32), EAST) == []


def test_a_certificate_leaves_the_memory_only_if_the_archive_has_it():
    archive = {}
    agent = make_agent(archive=archive)
    tell(agent, 1, certificate=CERTIFICATE.encoded)
    agent.forget(PAD)
    assert agent.certificates == {PAD.id: CERTIFICATE}
    archive[PAD.id] = CERTIFICATE
    for _ in range(2):
        agent.forget(PAD)
    assert (agent.certificates, agent.find_certificate(PAD)) == ({}, CERTIFICATE)


def test_a_restart_resumes_calls_and_leaves_beliefs_and_final_slots_alone():
    agent = make_agent()
    records = read_records(agent.open(PAD, "east") + agent.believe(DOCK, "east"))
    records.append(JournalEntry(Content.CALL, SLOTS[0], REPORT).encode())
    restarted = make_agent(records=records)
    assert read_signed(restarted.start()) == [(SLOTS[0], OPENINGS)]
    assert list(restarted.instances) == [PAD.id, SLOTS[0].id]
    assert make_agent(records=records[:2], archive={PAD.id: CERTIFICATE}).start() == []
    assert make_agent(records=records[:2]).abandon(PAD) == []
    assert make_agent(records=records[:1]).abandon(PAD) == [Late(PAD)]


@both_relays
@pytest.mark.parametrize("is_open", [False, True])
@pytest.mark.parametrize("source", [0, 4])
def test_a_message_from_the_agent_itself_or_from_an_outsider_is_refused(
    frame_bytes, is_open, source
):
    agent = make_agent(frame_bytes=frame_bytes)
    if is_open:
        agent.open(PAD, "east")
    assert (tell(agent, source), tell(agent, source), agent.refused) == ([], [], 2)


@pytest.mark.parametrize(("frame_bytes", "refused"), [(None, 1), (1452, 0)])
def test_an_outsider_refuses_a_message_but_only_ignores_a_broadcast(frame_bytes, refused):
    agent = make_agent(4, frame_bytes=frame_bytes)
    assert (tell(agent, 1, SWARM.sign_opening(1, "east")), agent.refused) == ([], refused)


@both_relays
@pytest.mark.parametrize("is_open", [False, True])
def test_any_message_shows_that_its_sender_is_present(frame_bytes, is_open):
    agent = make_agent(frame_bytes=frame_bytes)
    if is_open:
        agent.open(PAD, "east")
    agent._scope.absent = mask(1, 2, 3)
    tell(agent, 2)
    assert agent._scope.absent == mask(1, 3)


def test_the_items_before_a_bad_one_count():
    agent = make_agent()
    agent.open(PAD, "east")
    good = [SWARM.sign_opening(author, "east") for author in (1, 2)]
    effects = tell(agent, 1, *good, SWARM.sign_opening(3, "west", DOCK))
    assert (read_signed(effects), agent.refused) == ([(PAD, ATTESTS)], 1)


@pytest.mark.parametrize(
    ("fields", "reply"),
    [
        ({"rank": 1, "inventory": {OPENINGS: 2}}, Gossip(PAD, asks=True)),
        ({"inventory": {OPENINGS: 2}}, Gossip(PAD, subscribed=0b1111)),
        ({"inventory": {ATTESTS: 2}, "items": LOCK.votes[:1]}, None),
        ({}, None),
    ],
)
def test_an_agent_asks_for_proof_of_an_unknown_slot_and_holds_nothing(fields, reply):
    agent = make_agent()
    effects = agent.receive(Gossip(PAD, **fields).encode(), 2)
    assert (effects, agent.instances) == ([Send(2, reply.encode())] if reply else [], {})


def test_replies_by_radio_share_one_random_wait_of_up_to_a_beat():
    agent = make_agent(frame_bytes=1452, archive={PAD.id: CERTIFICATE})
    agent._scope.station.draw_share = lambda: 0.75
    for _ in range(2):
        (timer,) = tell(agent, 2, span=0, to=0, asks=True)
        assert (timer.seconds, tell(agent, 3, slot=DOCK, rank=1)) == (0.75 * 0.5, [])
        assert read_frames(agent.expire(timer.timer)) == [
            Gossip(PAD, rank=FINAL, certificate=CERTIFICATE.encoded, span=31, to=2),
            Gossip(DOCK, asks=True, span=31, to=3),
        ]


def test_only_a_status_or_a_request_gets_a_notice_of_a_final_slot_by_radio():
    agent = make_agent(frame_bytes=1452, archive={PAD.id: CERTIFICATE})
    assert tell(agent, 2, SWARM.sign_opening(2, "east"), span=0) == []
    (timer,) = tell(agent, 2)
    assert read_frames(agent.expire(timer.timer)) == [Gossip(PAD, rank=FINAL, span=31, to=2)]


def test_a_final_slot_serves_single_items_by_radio_while_it_lingers():
    swarm = RadioSwarm(scripted=[1, 2, 3], beat=1)
    swarm.open_slot(["east"])
    swarm.inject_gossip(1, 0, certificate=swarm.sign_certificate([1, 2, 3], COMMITS, EAST).encoded)
    swarm.run_until(4)
    swarm.frames.clear()
    swarm.inject_gossip(2, 0, swarm.sign_opening(2, "west"), orders={0: {OPENINGS: 0b101}})
    swarm.run_until(6)
    assert [i for _, _, frame in swarm.frames for i in frame.items] == [
        swarm.sign_opening(0, "east")
    ]


def test_a_later_offer_displaces_the_oldest_slot_that_no_other_member_wants():
    agent = make_agent()
    for slot in SLOTS[:64]:
        offer(agent, 1, slot, slot.number)
    tell(agent, 2, SWARM.sign_opening(2, None, SLOTS[0]), slot=SLOTS[0])
    offer(agent, 2, SLOTS[1], 1)
    tell(agent, 1, SWARM.sign_opening(1, None), slot=PAD)
    assert PAD.id not in agent.instances
    for slot in SLOTS[64:67]:
        offer(agent, 1, slot, slot.number)
    assert [slot.id in agent.instances for slot in SLOTS[:4]] == [False, True, False, True]
    assert len(agent.instances) == 65


def test_a_displaced_slot_resumes_from_its_journal_without_asking_again():
    agent = make_agent()
    offer(agent, 1, PAD, 1)
    agent.believe(PAD, None)
    for slot in SLOTS[:64]:
        offer(agent, 1, slot, slot.number + 1)
    assert PAD.id not in agent.instances
    assert not pick((Asked, Persist), offer(agent, 1, PAD, 99))
    assert agent.instances[PAD.id].section.has_opened


def test_a_slot_with_f_plus_one_witnesses_keeps_its_place_in_a_quota():
    agent = make_agent()
    offer(agent, 1, PAD, 1)
    tell(agent, 1, *(SWARM.sign_opening(author, "east") for author in (1, 2)))
    for slot in SLOTS[:64]:
        offer(agent, 1, slot, slot.number + 1)
    assert [slot.id in agent.instances for slot in (PAD, *SLOTS[:2])] == [True, False, True]


def test_a_slot_gets_one_signed_offer_after_a_whole_turn_unless_it_is_established():
    agent = make_agent()
    turn = agent.open(PAD, "east")[-1]
    agent.open(DOCK, "east")
    tell(agent, 1, SWARM.sign_opening(1, "east", DOCK), slot=DOCK)
    signed = [read_signed(agent.expire(turn.timer)) for _ in range(3)]
    assert signed == [[], [(PAD, Topic(Form.OFFER, 1))], []]


def test_a_restart_resumes_the_newest_64_slots_of_other_members():
    openings = [JournalEntry.of_item(slot, SWARM.sign_opening(0, "east", slot)) for slot in SLOTS]
    agent = make_agent(records=[entry.encode() for entry in openings])
    agent.start()
    assert agent.instances.keys() == {slot.id for slot in SLOTS[-64:]}
    offer(agent, 1, SLOTS[0], 1)
    assert agent.instances[SLOTS[0].id].section.has_opened


def test_offers_count_on_after_a_restart():
    record = JournalEntry.of_item(PAD, SWARM.sign_item(0, Topic(Form.OFFER, 7))).encode()
    earlier = JournalEntry.of_item(DOCK, SWARM.sign_item(0, Topic(Form.OFFER, 3), slot=DOCK))
    calls = [JournalEntry(Content.CALL, slot, b"").encode() for slot in (PAD, DOCK)]
    agent = make_agent(records=[*calls, record, earlier.encode()])
    turn = agent.start()[-1]
    signed = read_signed(agent.expire(turn.timer) + agent.expire(turn.timer))
    assert signed == [(PAD, Topic(Form.OFFER, 8)), (DOCK, Topic(Form.OFFER, 9))]


def test_the_41st_call_takes_an_express_place_after_a_turn_and_needs_a_signed_offer():
    agent = make_agent()
    effects = [effect for slot in SLOTS[:41] for effect in agent.open(slot, "east")]
    assert [slot for slot, topic in read_signed(effects) if topic == OPENINGS] == SLOTS[:40]
    (turn,) = (timer for timer in pick(SetTimer, effects) if not timer.timer[0])
    signed = read_signed(agent.expire(turn.timer))
    assert signed == [(SLOTS[40], Topic(Form.OFFER, 9)), (SLOTS[40], OPENINGS)]
    assert list(agent.instances) == [slot.id for slot in SLOTS[:32] + SLOTS[33:41]]

    agent.expire(turn.timer)  # the older express slots now take turns with the first 32
    assert list(agent.instances) == [slot.id for slot in [*SLOTS[1:32], SLOTS[40], SLOTS[32]]]


@both_relays
@pytest.mark.parametrize(("me", "source"), [(3, 0), (1, 3)])
def test_any_two_deciders_hear_each_other(frame_bytes, me, source):
    agent = make_agent(me, frame_bytes=frame_bytes)
    assert pick(Asked, tell(agent, source, SWARM.sign_opening(source, "east"))) == [Asked(PAD)]
    assert (tell(agent, source), agent.refused) == ([], 0)


def test_an_open_slot_takes_new_votes_by_radio_and_orders_from_the_right_neighbour():
    swarm = RadioSwarm(scripted=[1, 2, 3], beat=1)
    swarm.open_slot(["east"])
    swarm.inject_gossip(2, 0, inventory={OPENINGS: mask(2)})
    swarm.inject_gossip(1, 0, swarm.sign_item(1, ATTESTS, EAST.digest), span=0)
    swarm.run_until(1)
    status = next(gossip for _, _, gossip in swarm.frames if gossip.orders)
    assert (status.orders, status.inventory[ATTESTS]) == ({2: {OPENINGS: mask(2)}}, mask(1))


@pytest.mark.parametrize(("value", "stood"), [(EAST, True), (WEST, False)])
def test_the_host_learns_whether_the_provisional_value_stood(value, stood):
    agent = make_agent()
    agent.open(PAD, "east")
    (collapse,) = pick(Collapse, agent.request_provisional(PAD))
    agent.computed(collapse.token, value)
    effects = tell(agent, 1, certificate=CERTIFICATE.encoded)
    assert pick(Finalised, effects) == [Finalised(CERTIFICATE, stood)]


def test_a_slot_that_ends_or_finds_no_room_fills_no_quota(monkeypatch):
    monkeypatch.setattr("tmesh.consensus.sections.offers.QUOTA", 1)
    agent = make_agent()
    offer(agent, 1, PAD, 5)
    tell(agent, 1, certificate=CERTIFICATE.encoded)
    for member, slot in ((1, SLOTS[0]), (2, SLOTS[1]), (1, SLOTS[2])):
        tell(agent, member, SWARM.sign_opening(member, None, slot), slot=slot)
    assert list(agent.instances) == [SLOTS[0].id, SLOTS[1].id]
    offer(agent, 2, SLOTS[3], 1)
    assert list(agent.instances) == [SLOTS[0].id, SLOTS[3].id]
    assert set(agent._quotas._members) == {SLOTS[0], SLOTS[3]}


@pytest.mark.parametrize(("witnesses", "is_pinned"), [([1], False), ([1, 2], True)])
def test_only_an_established_slot_is_safe_from_later_offers(monkeypatch, witnesses, is_pinned):
    monkeypatch.setattr("tmesh.consensus.sections.offers.QUOTA", 1)
    agent = make_agent()
    offer(agent, 1, PAD, 1)
    tell(agent, 1, *(SWARM.sign_opening(author, "east") for author in witnesses))
    offer(agent, 1, SLOTS[0], 2)
    assert list(agent.instances) == [PAD.id if is_pinned else SLOTS[0].id]


def test_a_liars_fragment_does_not_replace_that_of_another_neighbour():
    agent, gossip = make_agent(frame_bytes=1452), Gossip(PAD, certificate=CERTIFICATE.encoded)
    first, *rest = split_frame(*encode_frames(gossip, 5, 1452), 100)
    for fragment, source in ((first, 1), (first[:-1] + b"?", 2), *((piece, 1) for piece in rest)):
        agent.receive(fragment, source)
    assert agent.find_certificate(PAD) == CERTIFICATE


def test_a_tally_is_answered_to_the_neighbour_that_sent_it():
    root, child, *others = draw_order(PAD.id, 0b1111)[::-1]
    swarm = Swarm(scripted=[child, *others], scheme=STAND_IN)
    swarm.call(root, "open", PAD, "east")
    swarm.inject_gossip(child, root, swarm.sign_opening(child, "east"))  # the second witness
    swarm.run_until(0.02)
    agent, question = swarm.hosts[root].agent, Tally(0, 1, root, True, Form.ATTEST, ())
    for receivers in ({child, *others}, {child}):  # its first tally announces the root to all
        (hold,) = agent.receive(
            Gossip(PAD, {OPENINGS: 15}, notes=(question.encode(),)).encode(), child
        )
        (batch,) = agent.expire(hold.timer)
        assert {send.to for send in agent.expire(batch.timer)} == receivers


def test_the_votes_in_the_first_message_of_a_slot_count():
    agent = make_agent()
    tell(agent, 1, SWARM.sign_opening(1, "east"), *LOCK.votes)
    assert agent.instances[PAD.id].scope.pool.authors[ATTESTS] == LOCK.signers
