"""A report lists only as many entries as the next agenda is likely to take."""

import pytest

from tmesh.fusion.blocks.agenda import MAX_AGENDA_BYTES, Agenda, SignedTransfer
from tmesh.payments.queue import EntryQueue

#: An agenda has room for this many of the entries below.
PLACES = 16


def make_entry(number):
    overhead = SignedTransfer(b"", b"").size
    return SignedTransfer(number.to_bytes(MAX_AGENDA_BYTES // PLACES - overhead), b"")


@pytest.mark.parametrize(("foreign", "selected"), [(0, 16), (6, 10), (12, 4), (16, 4)])
def test_a_member_takes_the_room_that_others_left_and_at_least_its_share(foreign, selected):
    queue = EntryQueue(members=4)
    own = [make_entry(number) for number in range(20)]
    for entry in own:
        queue.add(entry)
    queue.drop_listed(Agenda(tuple(make_entry(100 + number) for number in range(foreign))))
    assert list(queue.select_entries(MAX_AGENDA_BYTES)) == own[:selected]
