"""The name of a slot, and its deciders."""

import pytest

from tmesh.consensus.finality.slot import Deciders, Slot
from tmesh.support.errors import InvalidInput

COMPOSED, DECOMPOSED = "süd", "su\N{COMBINING DIAERESIS}d"


def test_two_spellings_of_a_text_name_one_slot_but_bytes_stay_as_they_are():
    assert Slot(DECOMPOSED) == Slot(COMPOSED.encode(), 0) != Slot(DECOMPOSED.encode())
    assert Slot(DECOMPOSED.encode(), 3).normalise() == Slot(COMPOSED, 3)
    assert Slot(b"\xff", 3).normalise() == Slot(b"\xff", 3)


@pytest.mark.parametrize(
    "fields", [("x" * 1025, 0), ("\ud800", 0), (7, 0), ("pad", -1), ("pad", 1 << 32)], ids=range(5)
)
def test_a_slot_has_up_to_1024_bytes_and_a_number_of_32_bits(fields):
    Slot("x" * 1024, (1 << 32) - 1)
    with pytest.raises(InvalidInput, match=r"resource|number"):
        Slot(*fields)


def test_deciders_are_up_to_a_million_agents_with_under_a_third_of_faults():
    assert Deciders.checked(1 << (1 << 20) - 1, 0).size == 1
    assert Deciders.checked(0b101011, 1) == (0b101011, 1)
    for members, faults in ((1 << (1 << 20), 0), (0, 0), (0b111, 1), (0b1111, True)):
        with pytest.raises(InvalidInput):
            Deciders.checked(members, faults)
