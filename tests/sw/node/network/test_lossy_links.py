"""Nodes in network namespaces keep paying while a fifth of their datagrams are lost."""

import contextlib

import pytest

from tests.ether import Ether
from tests.sw.node.network.test_multicast import Robot, needs_namespaces
from tests.waiting import PATIENCE, wait_until
from tmesh.node import testnet
from tmesh.node.network import key_ring
from tmesh.simulation.network import GilbertElliott


@pytest.mark.slow
@needs_namespaces
def test_links_connect_renew_their_keys_and_survive_restarts(tmp_path, monkeypatch):
    made, make_keys = [], key_ring.Keys
    monkeypatch.setattr(key_ring, "RENEWAL", 1.0)
    monkeypatch.setattr(key_ring, "Keys", lambda *given: made.append(1) or make_keys(*given))
    channel = GilbertElliott(minimum=0.002, spread=0.002, loss=0.2)
    with Ether(4, channel, seed=1) as ether, contextlib.ExitStack() as stack:
        folders = testnet.folders(tmp_path, 4, 7400, ether.address, ledger=True)

        def start(agent):
            robot = stack.enter_context(contextlib.closing(Robot(ether, agent, folders[agent])))
            robot.start()
            return robot

        def call(agent, name, *arguments):
            robot = robots[agent]
            return robot.submit(getattr(robot.node.ledger, name)(*arguments)).result(PATIENCE)

        robots = [start(agent) for agent in range(4)]
        call(0, "issue", 100, "credit")
        for agent in 1, 0, 3:  # a lower number begins the handshake
            robots[agent].stop()
            robots[agent] = start(agent)
            for payee in 1, 2, 3:
                call(0, "pay", payee, "credit", payee)

        def list_amounts():
            return [[row.amount for row in call(agent, "balance")] for agent in range(4)]

        wait_until(lambda: list_amounts() == [[82], [3], [6], [9]])
        wait_until(lambda: len(made) > 60)  # the starts alone make 30
        wait_until(lambda: [robot.read_status()["reachable"] for robot in robots] == 4 * [4])
