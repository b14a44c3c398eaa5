"""Nodes that broadcast, each in a network namespace of its own. Needs Linux and root."""

import asyncio
import contextlib
import socket
import threading

import pytest

import tmesh
from tests.ether import Ether, missing
from tests.waiting import PATIENCE, wait_until
from tmesh.consensus.genesis import SectionRules
from tmesh.consensus.sections import SectionAgent
from tmesh.node import testnet
from tmesh.node.home import SETTINGS, NodeSettings
from tmesh.node.network import sender_keys
from tmesh.node.network.envelope import Subject
from tmesh.node.network.multicast import PORT
from tmesh.node.network.transport import Messenger
from tmesh.simulation.network import GilbertElliott
from tmesh.support.errors import InvalidInput, LinkError

REASON = missing() or ("" if socket.has_ipv6 else "this machine lacks IPv6")
needs_namespaces = pytest.mark.skipif(bool(REASON), reason=REASON)


class TappedEther(Ether):
    """Keeps each multicast packet, and withholds them from the hosts in `deaf`.

    They also miss each pair (sender, receiver) in `cut`.
    """

    def __init__(self, hosts):
        super().__init__(hosts, GilbertElliott(minimum=0.002, spread=0.002, loss=0.08), seed=1)
        self.multicasts, self.deaf = [], set()
        self.cut = set()

    def _list_receivers(self, source, packet):
        receivers = super()._list_receivers(source, packet)
        if packet[0] >> 4 != 6 or not receivers:
            return receivers
        self.multicasts.append(packet)
        return [to for to in receivers if to not in self.deaf and (source, to) not in self.cut]


class Robot:
    """A node with its own event loop, in a thread at a host."""

    def __init__(self, ether, host, folder):
        self.node, self.loop = tmesh.Node(folder), asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        ether.call(host, self.thread.start)  # a thread inherits its starter's network

    def submit(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop)

    def start(self):
        self.submit(self.node.__aenter__()).result(PATIENCE)

    def stop(self):
        if self.node._is_running:
            self.submit(self.node.__aexit__()).result(PATIENCE)

    def close(self):
        self.stop()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()

    def read_status(self):
        async def read():
            return self.node.status()

        return self.submit(read()).result(PATIENCE)


@contextlib.contextmanager
def make_robots(place, interfaces, **rules):
    with TappedEther(len(interfaces)) as ether, contextlib.ExitStack() as stack:
        sections = SectionRules(window=PATIENCE, **rules)
        folders = testnet.folders(place, len(interfaces), 7400, ether.address, sections)
        robots = []
        for host, (folder, interface) in enumerate(zip(folders, interfaces, strict=True)):
            path = folder / SETTINGS
            path.write_text(f'multicast = "{interface}"\n{path.read_text()}')
            robots.append(stack.enter_context(contextlib.closing(Robot(ether, host, folder))))
        yield ether, robots


def await_audiences(robots, hearing):
    expected = [sorted(hearing - {agent}) for agent in range(len(robots))]
    wait_until(lambda: [robot.read_status()["multicast"] for robot in robots] == expected)


def decide_median(robots, resource):
    """Return each robot's result. The window is long, so it needs the evidence of all."""
    points = (tmesh.Point([x]) for x in (30, 10, 40, 20))
    calls = [r.submit(r.node.decide(resource, p)) for r, p in zip(robots, points, strict=True)]
    return [call.result(PATIENCE).value[0] for call in calls]


@pytest.mark.slow
@needs_namespaces
@pytest.mark.parametrize("aggregate", [False, True], ids=["single votes", "aggregate votes"])
def test_nodes_decide_by_encrypted_multicast_alone(tmp_path, monkeypatch, aggregate):
    subjects, send = set(), Messenger.send

    def record_subject(messenger, to, message):
        subjects.add(message[0])
        send(messenger, to, message)

    monkeypatch.setattr(Messenger, "send", record_subject)
    with make_robots(tmp_path, 4 * ["ether"], aggregate=aggregate) as (ether, robots):
        for robot in robots:
            robot.start()
        await_audiences(robots, {0, 1, 2, 3})
        assert decide_median(robots, "secret meeting") == 4 * [20]
        assert [robot.read_status()["refused"] for robot in robots] == 4 * [0]
    assert not subjects & {Subject.GOSSIP, Subject.FRAME}
    assert max(map(len, ether.multicasts)) > 250  # more than signs of life
    for packet in ether.multicasts:
        hop_limit, scope, port = packet[7], packet[25] & 15, int.from_bytes(packet[42:44])
        assert (hop_limit, scope, port) == (1, 2, PORT)
        assert b"secret meeting" not in packet


@pytest.mark.slow
@needs_namespaces
def test_a_node_that_multicast_stops_reaching_gets_copies_and_a_restarted_one_new_keys(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(sender_keys, "SILENCE", 2.5)
    with make_robots(tmp_path, 4 * ["ether"]) as (ether, robots):
        for robot in robots:
            robot.start()
        await_audiences(robots, {0, 1, 2, 3})
        ether.deaf.add(3)
        robots[0].stop()
        robots[0].start()
        await_audiences(robots, {0, 1, 2})
        assert decide_median(robots, "meet") == 4 * [20]


@pytest.mark.slow
@needs_namespaces
def test_all_nodes_learn_of_a_link_that_starts_to_lose_its_probes(tmp_path, monkeypatch):
    lists = {}
    note_neighbours = SectionAgent.note_neighbours

    def record_list(agent, author, listed):
        lists[agent.me, author] = listed
        note_neighbours(agent, author, listed)

    monkeypatch.setattr(SectionAgent, "note_neighbours", record_list)
    with make_robots(tmp_path, 4 * ["ether"]) as (ether, robots):
        for robot in robots:
            robot.start()
        await_audiences(robots, {0, 1, 2, 3})
        ether.cut.add((0, 3))
        wait_until(lambda: all(lists.get((agent, 3)) == 0b0110 for agent in range(4)))
        assert decide_median(robots, "meet") == 4 * [20]
        assert [robot.read_status()["refused"] for robot in robots] == 4 * [0]


@needs_namespaces
def test_a_missing_interface_and_a_member_without_the_setting_are_reported(tmp_path, caplog):
    with make_robots(tmp_path, ["ether", "", "wlan9"]) as (_, robots):
        with pytest.raises(LinkError, match="multicast: 'wlan9'"):
            robots[2].start()
        for robot in robots[:2]:
            robot.start()
        wait_until(lambda: "only one of agent 0 and this node" in caplog.text)


def test_a_model_of_the_channel_excludes_multicast():
    with pytest.raises(InvalidInput, match="would bypass"):
        NodeSettings(listen="127.0.0.1:7400", multicast="wlan0", channel="wifi")
