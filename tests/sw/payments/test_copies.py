"""A member applies the first block of each slot, and a rebuild derives the same coins again."""

from tmesh.payments import SignedTransfer, Transfer

from .bench import ALICE, BOB, KEYS, TEAM_GENESIS, Bench, credit
from .test_wallet import deliver


def test_a_member_applies_the_side_of_a_fork_that_came_first():
    east, west, member = Bench(), Bench(), Bench(me=BOB)
    for side, body in (east, b"east"), (west, b"west"):
        side.decide([SignedTransfer(body, b"")])
        member.keeper.add_certificate(side.state.load_certificate(0))
    member.advance()
    assert member.state.tip == east.state.tip != west.state.tip


def test_a_receipt_of_its_own_team_tells_a_new_member_which_blocks_it_lacks():
    receipt = Bench(TEAM_GENESIS).issue(credit(5, ALICE, "b"))  # slot 0 lists it, and 1 commits it
    member = Bench(TEAM_GENESIS, me=ALICE)
    member.keeper.deposit(receipt)
    assert member.keeper.count_known("a") == 2


def test_a_rebuild_keeps_a_coin_from_another_team():
    receipt = Bench(TEAM_GENESIS).issue(credit(5, KEYS[4], "b"))
    member = Bench(TEAM_GENESIS, me=KEYS[4], follows_all=False)
    deliver(member, receipt, "b")
    member.keeper.start_rebuild("a test")
    assert not member.store.list_coins(KEYS[4])
    member.advance()
    assert [coin.output for coin in member.store.list_coins(KEYS[4])] == [credit(5, KEYS[4], "b")]


def test_a_rebuild_needs_only_the_lost_block_from_a_neighbour():
    member = Bench()
    coins = [*member.issue_coins(credit(1)), *member.issue_coins(credit(2))]
    lost = member.state.load_certificate(1)
    member.keeper.start_rebuild("a test")
    first, _ = member.store.find_spare(0)
    second, item = member.store.find_spare(first)
    assert item == lost.encoded
    member.store.drop_spare(second)
    member.advance()
    assert member.state.slot.number == 1
    member.keeper.add_certificate(lost)
    member.advance()
    assert member.store.list_coins(ALICE) == sorted(coins)


def test_a_transfer_has_failed_once_a_rival_has_spent_its_input():
    bench = Bench(me=ALICE)
    coins = bench.issue_coins(credit(5))
    winner, loser = (bench.sign(coins, [credit(5, owner)]) for owner in (BOB, KEYS[3]))
    transfers = [Transfer.decode(entry.body) for entry in (winner, loser)]
    assert list(map(bench.keeper.has_failed, transfers)) == [False, False]
    bench.commit(winner)
    assert list(map(bench.keeper.has_failed, transfers)) == [False, True]
