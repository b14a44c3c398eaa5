"""Which radio neighbour gets the order for which missing item."""

import itertools

import pytest

from tmesh.consensus.sections.items import OPENINGS, Form, Topic
from tmesh.consensus.sections.orders import Neighbour, Orders, cut_inventory
from tmesh.consensus.sections.pool import Pool

from .bench import ATTESTS, COMMITS, make_item, mask


class Customer:
    """An agent whose neighbours 0, 1 and so on list the openings of the given authors."""

    def __init__(self, *listed, limit=8):
        self.pool = Pool()
        self.neighbours = {n: Neighbour({OPENINGS: mask(*some)}) for n, some in enumerate(listed)}
        self.orders = Orders(self.pool, self.neighbours, limit)

    def place(self, turn):
        orders = self.orders.place(turn, 0)
        return {provider: ordered[OPENINGS] for provider, ordered in orders.items() if ordered}

    def overhear(self, turn, provider, *authors):
        self.orders.overhear({9: {}, provider: {COMMITS: 1, OPENINGS: mask(*authors)}}, turn)

    def receive(self, *authors):
        for author in authors:
            self.pool.add(make_item(OPENINGS, author))


def test_each_missing_item_is_ordered_once_and_first_from_the_largest_holder():
    customer = Customer([1, 2], [2, 3, 4, 5], [5, 6], [3])
    customer.receive(4)
    assert customer.place(1) == {1: mask(2, 3, 5), 0: mask(1), 2: mask(6)}
    assert customer.place(2) == {}


def test_the_items_beyond_the_limit_of_an_order_go_to_the_next_holder():
    customer = Customer(range(5), range(5), limit=2)
    assert customer.place(1) == {0: mask(0, 1), 1: mask(2, 3)}
    assert customer.place(2) == {}


def test_a_lock_makes_the_attestations_up_to_its_epoch_needless():
    later = {Topic(Form.ATTEST, 2): 1, COMMITS: 1}
    orders = Orders(Pool(), {0: Neighbour({ATTESTS: 1, **later})}, 8)
    assert orders.place(1, rank=1) == {0: later}
    assert orders.missing == later


def test_a_failed_order_goes_to_each_holder_in_turn():
    customer = Customer([7], [1], [7], [7])
    customer.receive(1)
    providers = [list(customer.place(turn)) for turn in range(1, 13)]
    assert providers[::2] == [[0], [0], [2], [3], [0], [2]]
    assert not any(providers[1::2])


def test_a_repeated_order_is_filled_up_with_new_items():
    customer = Customer([1], limit=3)
    customer.place(1)
    customer.neighbours[0].holds = {OPENINGS: mask(0, 1, 2, 3)}
    assert customer.place(3) == {0: mask(0, 1, 2)}


def test_a_failed_item_is_ordered_once_and_within_the_limit():
    customer = Customer([1, 2], [3, 4], limit=2)
    customer.place(1)
    for neighbour in customer.neighbours.values():
        neighbour.holds = {OPENINGS: mask(1, 2, 3, 4)}
    assert customer.place(3) == {0: mask(1, 2), 1: mask(3, 4)}


def test_the_rests_of_a_provider_that_keeps_failing_double_up_to_32_turns():
    customer = Customer([1])
    turns = [turn for turn in range(140) if customer.place(turn)]
    rests = [later - earlier - 2 for earlier, later in itertools.pairwise(turns)]
    assert rests == [0, 1, 2, 4, 8, 16, 32, 32]


@pytest.mark.parametrize(("delivered", "rests"), [([1], True), ([1, 2], False)])
def test_a_provider_that_delivers_half_of_an_order_needs_no_rest(delivered, rests):
    customer = Customer([1, 2, 3, 4])
    customer.place(1)
    customer.place(3)
    customer.receive(*delivered)
    assert bool(customer.place(5)) != rests
    assert bool(customer.place(7))


def test_a_new_item_is_ordered_from_the_holder_with_fewer_failures():
    customer = Customer([2, 3], [2])
    customer.neighbours[0].strikes = 1
    assert customer.place(1) == {1: mask(2), 0: mask(3)}


def test_an_overheard_order_is_awaited_once_and_only_for_listed_items():
    customer = Customer([1, 2, 3], [4])
    customer.overhear(0, 0, 1, 4)
    customer.overhear(0, 0, 2)
    assert customer.place(1) == {0: mask(3), 1: mask(4)}
    customer.receive(3, 4)
    assert customer.place(2) == {}
    customer.overhear(2, 0, 1, 2)
    assert customer.place(3) == {0: mask(1, 2)}


def test_a_second_false_order_puts_nothing_off():
    customer = Customer([1, 2])
    customer.overhear(0, 0, 1)
    customer.overhear(0, 0, 2)
    assert customer.place(1) == {}
    customer.overhear(1, 0, 1)
    assert customer.place(2) == {0: mask(1, 2)}


def test_an_overheard_order_does_not_extend_the_agents_own():
    customer = Customer([1])
    customer.place(1)
    customer.overhear(2, 0, 1)
    assert customer.place(3) == {0: mask(1)}


@pytest.mark.parametrize(("strikes", "orders"), [(1, {}), (2, {0: mask(1)})])
def test_orders_to_a_provider_that_failed_twice_are_not_awaited(strikes, orders):
    customer = Customer([1])
    customer.neighbours[0].strikes = strikes
    customer.overhear(0, 0, 1)
    assert customer.place(1) == orders


def test_a_long_order_loses_its_offers_first():
    inventory = {Topic(Form.OFFER, 1): mask(0, 1), OPENINGS: mask(2, 9), ATTESTS: mask(5)}
    assert cut_inventory(inventory, 5) == inventory
    assert cut_inventory(inventory, 4) == inventory | {Topic(Form.OFFER, 1): mask(0)}
    assert cut_inventory(inventory, 2) == {ATTESTS: mask(5), OPENINGS: mask(2)}


def test_an_item_of_agent_zero_is_awaited_exactly_if_it_was_ordered():
    for overheard, ordered in ((0, 1), (1, 0)):
        customer = Customer([0, 1])
        customer.overhear(0, 0, overheard)
        assert customer.place(1) == {0: mask(ordered)}
    customer = Customer([0, 1])
    customer.overhear(0, 0, 1)
    customer.overhear(0, 0, 0)
    assert customer.place(1) == {}


def test_a_provider_gets_no_order_for_a_topic_that_it_does_not_list():
    neighbours = {0: Neighbour({ATTESTS: mask(0)}), 1: Neighbour({OPENINGS: mask(0, 1)})}
    orders = Orders(Pool(), neighbours, 8)
    assert orders.missing == {}
    assert orders.place(1, 0) == {0: {ATTESTS: mask(0)}, 1: {OPENINGS: mask(0, 1)}}


def test_holders_that_keep_failing_get_equal_shares_of_the_orders():
    customer, providers = Customer([7], [7]), []
    for turn in range(0, 1000, 100):
        providers += customer.place(turn) or customer.place(turn + 50)
    assert providers[1:] == [0, 1] * 4 + [0]
