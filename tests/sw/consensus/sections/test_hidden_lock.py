"""A liar that hides each lock delays a decision only until the first honest proposer.

In each epoch, two honest agents attest one value and the third another. Byzantine agent 3 completes
the lock in private, and shows it to one agent just before the epoch ends. The others hear of it
promptly, but in the next epoch.
"""

import pytest

from tmesh.consensus.seam import SetTimer
from tmesh.consensus.sections import Collapse, Slot
from tmesh.consensus.sections.items import Form, Topic
from tmesh.fusion import Point, fuse

from .harness import HOP, Swarm


class HiddenLocks(Swarm):
    """Plays that schedule against whole agents."""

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
