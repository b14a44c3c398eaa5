"""`tmesh node track` and its socket command: results, notes, and the ways in which they end."""

import contextlib
import errno
import json
import re
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.waiting import PATIENCE, wait_until
from tmesh.cli import main
from tmesh.cli.entry import CLOSED, INTERRUPTED
from tmesh.node.home import SWARM, Home
from tmesh.node.streams.client import ClientStream
from tmesh.support.errors import InvalidCertificate, InvalidInput

from .swarms import make_swarm
from .test_control import serving


@pytest.fixture
def client(tmp_path):
    with serving(make_swarm(tmp_path, 1)) as [client]:
        yield client


def track(client, words, *more):
    options = ["--hertz=20", "--max-age=600", *words.split(), *map(str, more)]
    return main(["node", "track", str(client.folder), "it", *options])


def track_until(capsys, pattern, client, words, *more):
    """Repeat the command until its notes or its last line match, and return its output.

    Evidence travels beside the ticks, and may miss all ticks of a short run on a busy machine.
    """

    def try_tracking():
        assert track(client, words, *more) == 0
        output = capsys.readouterr()
        return re.search(pattern, output.err + output.out.splitlines()[-1]) and output

    return wait_until(try_tracking)


def test_with_frames_the_value_is_in_the_robot_s_own_frame(tmp_path, capsys):
    turn, path = Rotation.from_euler("z", 90, degrees=True), tmp_path / "frames.cert"
    links = [tmesh.Frames({1: turn}), tmesh.Frames({0: turn.inv()})]
    folders = make_swarm(tmp_path, 2, window=float(PATIENCE))
    with serving(folders) as clients, ThreadPoolExecutor(2) as pool:
        frames, _ = pool.map(lambda client, link: client.decide("align", link), clients, links)
        path.write_bytes(frames.encoded)
        for agent in (0, 1):  # at least one frame is not the common one
            with clients[1 - agent].stream("it", 10 + agent):
                words = f"--kind=direction 1 0 0 --ticks=4 --hertz={10 + agent} --frames"
                printed, _ = track_until(capsys, r"\d$", clients[agent], words, path)
                value = printed.rpartition(": ")[2].split()
                assert list(map(float, value)) == pytest.approx([1, 0, 0], abs=0.001)
        with clients[0].stream("it", 20, max_age=600) as stream:
            stream.update(tmesh.Direction([0, 1, 0]))
            words = "--abstain --ticks=4 --json --frames"
            printed, notes = track_until(capsys, '"kind": "direction"', clients[1], words, path)
    assert json.loads(printed.splitlines()[-1])["own_value"] is None
    assert "no value in this robot's frame" in notes


def test_another_rate_and_another_kind_each_get_one_note(tmp_path, capsys):
    with serving(make_swarm(tmp_path, 3)) as clients, contextlib.ExitStack() as stack:
        for other in clients[1:]:
            stack.enter_context(other.stream("it", 20, max_age=600)).update(tmesh.Point([1, 2]))
        for words, note in [
            ("east --ticks=25 --hertz=19", "need the same resource and --hertz"),
            ("east --ticks=10", "of the kind point, not choice"),
        ]:
            assert track_until(capsys, note, clients[0], words).err.count(note) == 1


@pytest.mark.parametrize("words", ["track {} it east", "watch {}"])
def test_an_endless_command_ends_when_its_reader_has_left(client, words, monkeypatch):
    monkeypatch.setattr(sys, "stdout", mock.Mock(**{"write.side_effect": OSError(errno.EPIPE, "")}))
    sys.stdout.fileno.side_effect = ValueError
    pool = ThreadPoolExecutor(1)
    command = pool.submit(main, ["node", *words.format(client.folder).split()])
    pool.shutdown(wait=False)  # after a failure, only the node's end stops the command
    wait_until(lambda: client.decide("pad", "east", "next") and command.done())
    assert command.result() == CLOSED


def test_ctrl_c_names_the_recording(client, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(ClientStream, "__next__", mock.Mock(side_effect=KeyboardInterrupt))
    assert track(client, "east --record", tmp_path / "it.ticks") == INTERRUPTED
    assert f"the certificates are in {tmp_path / 'it.ticks'}" in capsys.readouterr().err


def test_verify_names_a_torn_line_and_a_missing_swarm_file(client, tmp_path, capsys):
    path = tmp_path / "it.ticks"
    assert track(client, "east --ticks=3 --record", path) == 0
    path.write_bytes(path.read_bytes()[:-20])
    for folder, reason in [(client.folder, "may have cut it off"), (tmp_path / "no", "--swarm")]:
        assert main(["verify", str(path), "--swarm", str(folder / SWARM)]) == 2
        assert reason in capsys.readouterr().err


def test_a_swarm_verifies_only_its_own_ticks(client, tmp_path_factory):
    [stranger] = make_swarm(tmp_path_factory.mktemp("other"), 1)
    with client.stream("it", 20) as stream:
        with pytest.raises(InvalidInput, match="unless it names another kind"):
            stream.update([1, 2])
        certificate = next(stream).certificate()
    Home(client.folder).swarm.verify(certificate)
    with pytest.raises(InvalidCertificate):
        Home(stranger).swarm.verify(certificate)


def test_the_socket_takes_the_first_evidence_with_the_command(client):
    command = {"resource": "it", "hertz": 20, "kind": "point", "evidence": [1, 2], "time": 3}
    with contextlib.chdir(client.folder), socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(PATIENCE)
        connection.connect("control.sock")
        connection.sendall(json.dumps({"track": command | {"max_age": 600}}).encode() + b"\n")
        with connection.makefile() as lines:
            end = next(reply for reply in map(json.loads, lines) if reply.get("final"))
    assert (end["value"], end["time"]) == ([1, 2], 3)
