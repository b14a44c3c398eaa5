"""The rules "Silent members" and "Pushed certificates": who is awaited, and for how long."""

import contextlib

import pytest

from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.returns import PRESENCE
from tmesh.payments.notices import SlotApplied

from .harness import DELTA, HOP, LedgerSwarm
from .test_vouching import sign_issue

LAST = 3


class Team(LedgerSwarm):
    """Four members. The last can withhold its reports and presence, and still vote."""

    is_withholding = False

    def __init__(self, ledger):
        super().__init__(ledger=ledger)
        self.pushed = []
        for number in range(4):
            self.add_host(number)

    def report(self, number, wanted):
        if not (number == LAST and self.is_withholding):
            super().report(number, wanted)

    def send_message(self, source, to, message):
        gossip = Gossip.decode(message, self.size)
        if gossip.certificate:
            self.pushed.append((source, to, gossip.slot.number))
        if source == LAST and self.is_withholding:
            items = tuple(item for item in gossip.items if item.topic != PRESENCE)
            message = gossip._replace(items=items).encode()
        super().send_message(source, to, message)

    def time_issue(self, agent=0):
        """Return the slot that commits a new issue, and the Δ that it takes."""
        start, entry = self.now, sign_issue(self, agent, nonce=round(1e6 * self.now))
        keeper, log = self.hosts[agent].keeper, self.hosts[agent].log
        self.submit(agent, entry)
        self.run_until(start + 8 * DELTA)
        time = max(time for time, effect in log if isinstance(effect, SlotApplied))
        return keeper.find_receipt(entry.id).number, (time - start) / DELTA


@pytest.fixture
def team():
    with contextlib.closing(Team(ledger=2)) as team:
        yield team


@pytest.mark.parametrize("fault", ["withholds", "is dead"])
def test_only_the_first_slot_and_each_64th_await_a_silent_member(team, fault):
    team.time_issue()
    team.is_withholding = True
    if fault == "is dead":
        team.island = {LAST}
    times = dict(team.time_issue() for _ in range(66))
    assert [slot for slot, deltas in times.items() if deltas > 4.01 * HOP / DELTA] == [1, 64]
    assert min(times[1], times[64]) >= 3


def test_a_silent_member_is_awaited_again_once_it_has_reported(team):
    team.is_withholding = True
    team.time_issue()
    team.is_withholding = False
    assert team.time_issue(LAST)[1] < 2
    team.is_withholding = True
    assert team.time_issue()[1] >= 3


def test_a_report_that_arrives_after_its_slot_ends_the_silence(team):
    team.is_withholding = True
    team.time_issue()
    slot = team.hosts[0].keeper.replicas[""].state.slot
    evidence = team.hosts[LAST].keeper.replicas[""].build_evidence([])
    assert team.time_issue()[1] < 2
    for agent in range(LAST):
        team.inject_gossip(LAST, agent, team.sign_opening(LAST, evidence, slot), slot=slot)
    assert team.time_issue()[1] >= 3


def test_version_1_awaits_a_withholding_member_in_each_slot():
    with contextlib.closing(Team(ledger=True)) as team:
        team.is_withholding = True
        for nonce in range(3):
            team.submit(0, sign_issue(team, 0, nonce))
            team.run_until(team.now + 5.9 * DELTA)
            assert team.hosts[0].keeper.replicas[""].state.waiting
            team.run_until(team.now + 6 * DELTA)


@pytest.mark.parametrize("ledger", [True, 2])
def test_a_member_pushes_a_certificate_only_to_a_neighbour_that_it_has_left_out(ledger):
    with contextlib.closing(Team(ledger)) as team:
        team.time_issue()
        assert not team.pushed
        team.island = {LAST}
        slot, _ = team.time_issue()
        assert {(source, LAST, slot) for source in range(LAST)} <= set(team.pushed)
        assert {to for _, to, _ in team.pushed} == {LAST}


def test_a_replay_of_an_old_report_ends_no_silence(team):
    slot = team.hosts[0].keeper.replicas[""].state.slot
    opening = team.sign_opening(LAST, team.hosts[LAST].keeper.replicas[""].build_evidence([]), slot)
    team.island = {LAST}
    for _ in range(6):
        team.time_issue()
    team.inject_gossip(1, 0, opening, slot=slot)
    assert team.time_issue()[1] < 2
