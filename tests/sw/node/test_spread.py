"""Nodes tell how far the witnesses' points lie from a slot's or a tick's value."""

import contextlib
import itertools
from concurrent.futures import ThreadPoolExecutor

import tmesh
from tests.waiting import PATIENCE, wait_until
from tmesh.cli import main
from tmesh.cli.node_text import print_notes

from .swarms import make_swarm
from .test_control import serving

#: Both robots of a swarm are in each quorum, and no liar is tolerated.
POINTS = [tmesh.Point([0, 1]), tmesh.Point([6, 9])]


def test_a_slot_s_certificate_has_the_spread_of_its_points(tmp_path, capsys):
    folders = make_swarm(tmp_path, 2, window=float(PATIENCE))
    with serving(folders) as clients, ThreadPoolExecutor(2) as pool:
        certificates = list(pool.map(lambda client, at: client.decide("meet", at), clients, POINTS))
        certificates.append(clients[0].final("meet"))
    assert [certificate.spread for certificate in certificates] == [(6, 8)] * 3
    print_notes(certificates[0])
    assert "the witnesses' spread is 6 8" in capsys.readouterr().err


def test_a_tick_has_the_spread_of_its_points(tmp_path, capsys):
    with serving(make_swarm(tmp_path, 2)) as clients, contextlib.ExitStack() as stack:
        stream = stack.enter_context(clients[1].stream("meet", 20, max_age=600))
        stream.update(POINTS[1])
        with clients[0].stream("meet", 20, max_age=600) as other:
            other.update(POINTS[0])
            estimates = (tick.estimate for tick in itertools.islice(stream, 20 * PATIENCE))
            assert next(each.spread for each in estimates if each.witnesses == 2) == (6, 8)
        words = ["meet", "--kind=point", "2", "2", "--hertz=20", "--max-age=600", "--ticks=5"]

        def is_spread_shown():
            assert main(["node", "track", str(clients[0].folder), *words]) == 0
            return ", spread 4 7: 2.0 2.0" in capsys.readouterr().out

        wait_until(is_spread_shown)
