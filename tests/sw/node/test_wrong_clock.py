"""One run with a wrong calendar costs no more than that run."""

import asyncio
import itertools
import time
from unittest import mock

import pytest

from tmesh import Transaction
from tmesh.consensus.finality.slot import Slot

from .swarms import EAST, WEST, decide_all, make_swarm, running, simulated
from .test_streams import await_certificate, start_all

TODAY = 1.8e9
WRONG_DATES = pytest.mark.parametrize("date", [60.0, 2.0**32 + 1e8], ids=["1970", "2109"])


@WRONG_DATES
@simulated
async def test_nodes_greet_decide_and_stream_in_and_after_a_wrong_year(tmp_path, date):
    folders, ticks = make_swarm(tmp_path), []
    for number, calendar in enumerate([TODAY, date, TODAY + 60]):
        with mock.patch.object(time, "time", return_value=calendar):
            async with running(folders) as nodes:
                assert (await decide_all(nodes, "pad", EAST, number))[0].value == "east"
                streams = start_all(nodes)
                certificate = await await_certificate(streams[0])
                assert certificate.time == calendar
                ticks.append(certificate.number)
    assert ticks[0] < ticks[1] < ticks[2] < 1000


@WRONG_DATES
@simulated
async def test_a_wrong_year_ends_only_the_beliefs_with_an_age(tmp_path, date):
    """Their age is unknown then, and stale evidence would be worse than none."""
    folders = make_swarm(tmp_path, 1)
    for calendar, name in (TODAY, "before"), (date, "during"):
        with mock.patch.object(time, "time", return_value=calendar):
            async with running(folders) as (node,):
                node.believe(f"lasting {name}", EAST)
                node.believe(f"fleeting {name}", WEST, max_age=600)
    with mock.patch.object(time, "time", return_value=TODAY + 60):
        async with running(folders) as (node,):
            node.believe("fleeting after", WEST, max_age=600)
            beliefs = node._host.runtime.beliefs
            for name in ("lasting before", "lasting during", "fleeting after"):
                assert Slot(name) in beliefs
            for name in ("fleeting before", "fleeting during"):
                assert Slot(name) not in beliefs


@simulated
async def test_a_belief_with_an_age_ends_although_the_calendar_stood_still(tmp_path):
    """A board without a real-time clock resumes its calendar where the power failed."""
    folders, landing = make_swarm(tmp_path), Transaction("land", 0.9)
    with mock.patch.object(time, "time", return_value=TODAY):
        async with running(folders) as nodes:
            for node, pad in itertools.product(nodes[1:], ["before", "after"]):
                node.believe(pad, landing, max_age=600)
            assert (await nodes[0].decide("before", landing)).commits("land")
        async with running(folders) as nodes:
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(nodes[0].decide("after", landing), 30)
