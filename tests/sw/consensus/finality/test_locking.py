"""The locking rule, and the early end of a divided epoch 1."""

import pytest

from tmesh.consensus.finality.rules import (
    Act,
    Collapsed,
    Expired,
    Heard,
    Message,
    Rules,
    Sign,
    Vote,
)

from .model_checker import BUGS, Checker, check_bug

EAST, WEST, NORTH = range(3)


def hear_attestations(epoch: int, outcome: int, signers: int) -> Heard:
    return Heard(Vote(Act.ATTEST, epoch, outcome), signers)


def list_last_votes(*messages: Message) -> list[Vote]:
    """Return the votes with which agent 0 of four answers the last message."""
    rules = Rules(0, 0b1111, 1)
    state, replies = rules.begin()
    for message in messages:
        state, replies = rules.step(state, message)
    return [reply.vote for reply in replies if isinstance(reply, Sign)]


@pytest.mark.parametrize(("epoch", "votes"), [(1, [Vote(Act.ENTER, 2, 0)]), (2, [])])
def test_only_epoch_1_ends_when_no_quorum_is_possible(epoch: int, votes: list[Vote]) -> None:
    split = Expired(epoch - 1), Collapsed(epoch, EAST), hear_attestations(epoch, WEST, 0b0110)
    assert list_last_votes(*split) == []
    assert list_last_votes(*split, hear_attestations(epoch, NORTH, 0b1000)) == votes


def test_a_commit_binds_until_a_later_lock() -> None:
    bound = hear_attestations(1, EAST, 0b1110), Expired(1), Expired(2)
    assert list_last_votes(*bound) == [Vote(Act.ENTER, 3, 0)]
    assert list_last_votes(*bound, Collapsed(3, EAST)) == [Vote(Act.ATTEST, 3, EAST)]
    assert list_last_votes(*bound, Collapsed(3, WEST)) == []
    later_lock = hear_attestations(2, WEST, 0b1110)
    assert list_last_votes(*bound, later_lock, Collapsed(3, WEST)) == [Vote(Act.ATTEST, 3, WEST)]


def test_no_schedule_of_two_epochs_has_two_final_values() -> None:
    verdict = Checker(Rules, 3, 2, 2).check()
    assert verdict.conflict is None
    assert verdict.states > 500


@pytest.mark.parametrize("bug", [bug for bug, epochs in BUGS.items() if epochs == 2])
def test_the_checker_catches_a_planted_bug(bug: type[Rules]) -> None:
    assert check_bug(bug).conflict


@pytest.mark.parametrize(("epoch", "outcome"), [(1, WEST), (2, WEST), (3, NORTH)])
def test_no_earlier_lock_and_none_of_another_value_frees_an_agent(epoch: int, outcome: int) -> None:
    bound = Expired(1), hear_attestations(2, EAST, 0b1110), Expired(2), Expired(3)
    lock = hear_attestations(epoch, outcome, 0b1110)
    assert list_last_votes(*bound, lock, Collapsed(4, WEST)) == []


def test_an_agent_attests_once_and_only_in_its_present_epoch() -> None:
    assert list_last_votes(Collapsed(1, EAST), Collapsed(1, WEST)) == []
    assert list_last_votes(Collapsed(2, EAST)) == []
    assert list_last_votes() == []  # the entry into epoch 1 needs no signature


@pytest.mark.parametrize("last", [Vote(Act.COMMIT, 1, NORTH), Vote(Act.ATTEST, 2, NORTH)])
def test_only_attestations_of_epoch_1_divide_it(last: Vote) -> None:
    split = Collapsed(1, EAST), hear_attestations(1, WEST, 0b0010)
    assert list_last_votes(*split, Heard(last, 0b0100)) == []
