"""The schedule that rules out *Keep*.

In each epoch, two honest agents attest one value and the third another. Byzantine agent 3 completes
the lock in private, and shows it to one agent just before the epoch ends. The others hear of it
promptly, but in the next epoch: under *Keep*, they have already attested the previous lock.
"""

from collections import Counter

import pytest

from tmesh.consensus.finality.rules import (
    Act,
    Collapsed,
    Expired,
    Heard,
    Message,
    Rules,
    Sign,
    State,
    Vote,
)
from tmesh.consensus.seam import SetTimer
from tmesh.consensus.sections import Collapse, Slot
from tmesh.consensus.sections.items import Form, Topic
from tmesh.fusion import Point, fuse

from .harness import HOP, Swarm

HONEST = range(3)


def test_hidden_locks_stall_the_rules_of_rounds() -> None:
    states, signed = [State() for _ in HONEST], Counter[Vote]()

    def tell_agent(agent: int, message: Message) -> None:
        states[agent], replies = Rules(agent, 0b1111, 1).step(states[agent], message)
        signed.update({reply.vote: 1 << agent for reply in replies if isinstance(reply, Sign)})

    # Opinions differ at first. From epoch 4 on they are unanimous, but each agent has committed.
    # The schedule then repeats every six epochs.
    opinions = {1: (0, 0, 1), 2: (0, 1, 1), 3: (0, 1, 0)}
    for epoch in range(1, 41):
        for agent in HONEST:
            tell_agent(agent, Collapsed(epoch, opinions.get(epoch, (0, 0, 0))[agent]))
        for vote in [vote for vote in signed if vote.epoch >= epoch - 1]:
            for agent in HONEST:  # every vote that an honest agent knows reaches all of them
                tell_agent(agent, Heard(vote, signed[vote]))
        lock = Vote(Act.ATTEST, epoch, (epoch - 1) % 2)
        assert signed[lock].bit_count() == 2
        signed[lock] |= 0b1000
        tell_agent((epoch - 1) % 3, Heard(lock, signed[lock]))
        for agent in HONEST:
            tell_agent(agent, Expired(epoch))
    assert [(state.epoch, state.final) for state in states] == 3 * [(41, None)]


class HiddenLocks(Swarm):
    """Plays the same schedule against whole agents."""

    def __init__(self, slot: Slot) -> None:
        super().__init__(scripted=[3], window=2.1)
        self.slot = slot

    def choose_duration(self, number: int, effect: SetTimer | Collapse) -> float:
        seconds = super().choose_duration(number, effect)
        epoch, rest = divmod(seconds, 0.75)  # epoch e lasts 3 e Δ
        if epoch and not rest and number == (epoch - 1) % 3:
            self.call_later(seconds - HOP / 2, self.show_lock, number, int(epoch))
        return seconds

    def show_lock(self, to: int, epoch: int) -> None:
        topic = Topic(Form.ATTEST, epoch)
        for median in (10, 20):
            value = fuse(4 * [Point([median])], faults=1).verdict
            authors = {
                vote.author for vote in self.collect_sent(topic) if vote.body == value.digest
            }
            if len(authors) == 2:
                lock = self.sign_certificate({*authors, 3}, topic, value, self.slot)
                self.inject_gossip(3, to, slot=self.slot, certificate=lock.encoded)


@pytest.mark.parametrize("number", range(8))  # the slot sets the order of proposers
def test_the_first_honest_proposer_ends_hidden_locks(number: int) -> None:
    slot = Slot("pad", number)
    swarm = HiddenLocks(slot)
    swarm.open_slot([Point([10]), Point([20]), Point([30])], slot)
    for agent, lie in enumerate([0, 0, 99]):  # the medians are 10, 10 and 20
        swarm.inject_gossip(3, agent, swarm.sign_opening(3, Point([lie]), slot), slot=slot)
    swarm.run_until(10)
    assert [vote.author for vote in swarm.collect_sent(Topic(Form.COMMIT, 1))] == [0]
    assert swarm.list_results(slot) == 3 * [10]
    assert swarm.hosts[0].agent.certificates[slot.id].epoch in (2, 3)
