"""Each tick that a caller gets ends once, with its certificate or without."""

import asyncio
import threading
import weakref
from unittest import mock

import pytest

from tmesh.node.streams.client import ClientTick
from tmesh.node.streams.stream import Tick
from tmesh.node.streams.ticks import Unsettled, check_max_age
from tmesh.support.errors import FileError, InvalidInput

from .examples import PAD, make_certificate, make_estimate


def make_tick(number=17, count=0):
    """Return a tick, and the list that gets its end."""
    tick, ends = Tick(2, make_estimate(number, count), asyncio.Event()), []
    tick.call_at_end(ends.append)
    return tick, ends


def test_evidence_lasts_ten_periods_unless_the_caller_gives_a_positive_age():
    assert [check_max_age(PAD, age) for age in (None, 7)] == [2.5, 7]
    with pytest.raises(InvalidInput, match="max_age"):
        check_max_age(PAD, 0)


def test_each_callback_gets_the_certificate_before_or_after_the_end():
    (tick, ends), certificate = make_tick(), make_certificate()
    tick.call_at_end(ends.append)
    assert ends == []
    tick.settle(certificate)
    tick.call_at_end(ends.append)
    assert ends == 3 * [certificate]


def test_a_tick_and_its_repeat_end_apart():
    unsettled, (first, first_ends), (repeat, repeat_ends) = (
        Unsettled(None),
        make_tick(),
        make_tick(count=1),
    )
    unsettled.add(first)
    unsettled.add(repeat)
    for number in (16, 17, 17):
        unsettled.settle(number, 0, make_certificate(number))
    assert (first_ends, repeat_ends) == ([make_certificate()], [])
    unsettled.drop_all()
    assert (first_ends, repeat_ends) == ([make_certificate()], [None])


def test_the_oldest_of_33_waiting_ticks_is_dropped():
    unsettled, ticks = Unsettled(None), [make_tick(number) for number in range(33)]
    for tick, _ in ticks:
        unsettled.add(tick)
    assert [ends for _, ends in ticks] == [[None], *32 * [[]]]


def test_a_tick_gets_its_certificate_even_if_the_recording_fails():
    recorder, (tick, ends) = mock.Mock(**{"add.side_effect": FileError("full")}), make_tick()
    unsettled = Unsettled(recorder)
    unsettled.add(tick)
    unsettled.settle(16, 0, None)
    with pytest.raises(FileError):
        unsettled.settle(17, 0, make_certificate())
    assert ends == [make_certificate()]


@pytest.mark.parametrize("ends_first", [False, True])
def test_a_tick_keeps_its_handle_only_until_it_ends(ends_first):
    tick, handle = ClientTick(2, make_estimate(), threading.Event()), threading.Event()
    reference = weakref.ref(handle)
    if ends_first:
        tick.settle(None)
    tick.keep_alive(handle)
    del handle
    assert (reference() is None) == ends_first
    tick.settle(None)
    assert reference() is None
