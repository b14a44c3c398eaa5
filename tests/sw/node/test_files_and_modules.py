"""A node runs without the simulator, and keeps its files as they were written."""

import json
import logging
import subprocess
import sys
from pathlib import Path

import pytest

import tmesh
from tmesh.node.home import SETTINGS, Home
from tmesh.node.members import Member, Swarm
from tmesh.support.errors import InvalidInput

from .stored_rounds import RULES
from .swarms import make_swarm, running, simulated

RELEASED = Path(__file__).parents[2] / "released"
CARDS = [Member.of(bytes([number]) * 32, f"10.0.0.{number}:7400") for number in range(4)]

#: A user's whole day with one node, in one process. It prints the modules that were loaded.
DAY = """
import asyncio, socket, sys
from pathlib import Path
from tmesh import Node
from tmesh.cli import app
from tmesh.node.members import Swarm

def run(line):
    assert not app(line.split(), standalone_mode=False), line

async def serve(*lines):
    async with Node("a") as node:
        for line in lines:
            await asyncio.to_thread(run, line)
        assert (await node.final("pad")).value == "east"

async def amend():
    async with Node("a") as node:
        await node.amend(Swarm.load(Path("next.json")))
        await node.wait()

with socket.socket(type=socket.SOCK_DGRAM) as probe:
    probe.bind(("127.0.0.1", 0))
    port = probe.getsockname()[1]
run(f"node init a --address 127.0.0.1:{port}")
run("genesis a/member.json --output a/swarm.json")
run("genesis --replaces a/swarm.json --output next.json")
asyncio.run(serve(
    "node believe a pad west",
    "node decide a pad east=0.7 west=0.3 --certificate pad.cert",
    "node decide a wind 1 0 0 --kind direction --json",
    "node provisional a wind",
    "node status a",
    "journal show a",
))
asyncio.run(amend())
asyncio.run(serve("node decide a dock north"))
run("verify pad.cert --swarm a/swarm.json")
print(*sys.modules)
"""


@pytest.mark.slow
def test_a_node_and_its_commands_load_neither_the_simulator_nor_the_lab(tmp_path):
    day = subprocess.run([sys.executable, "-c", DAY], cwd=tmp_path, capture_output=True, text=True)
    assert day.returncode == 0, day.stderr
    *output, modules = day.stdout.splitlines()
    assert output[-2:] == ["pad: east", "1 of 1 members signed it"]
    unwanted = ("tmesh.simulation", "tmesh_lab")
    loaded = {name for name in modules.split() if name.startswith(unwanted)}
    assert loaded == set()


@simulated
async def test_a_certified_direction_shows_its_value_and_no_outcome(tmp_path, caplog):
    caplog.set_level(logging.INFO, "tmesh.node")
    async with running(make_swarm(tmp_path, 1)) as (node,):
        certificate = await node.decide("wind", tmesh.Direction([0, 0, 1]), 3)
        assert await node.final("wind", 3) == certificate
        assert node.status()["final"] == [{"decision": "wind #3", "outcome": "direction"}]
    assert "wind #3: [0.0, 0.0, 1.0]" in caplog.messages
    assert "outcome" not in repr(certificate)
    assert (certificate.deciders, certificate.epoch, certificate.labels) == ((0b1, 0), 1, ())


@pytest.mark.parametrize("file", ["28025b9/testnet/0", "c4705b8/aggregate"])
def test_a_released_swarm_file_is_written_back_unchanged(file):
    text = (RELEASED / file / "swarm.json").read_text(encoding="utf-8")
    written = Swarm.model_validate_json(text).model_dump_json()
    assert json.loads(written) == json.loads(text)
    assert list(json.loads(written)["rules"]) == list(json.loads(text)["rules"])


@pytest.mark.parametrize(
    "change",
    [
        {"padding": "x"},
        {"k": 64.0},
        {"early": 1},
        {"beat": -1},
        {"f": "16"},
        {"level": "x"},
        {"k": 2**40},
    ],
)
def test_the_unused_rules_in_a_swarm_file_of_sections_are_still_checked(change):
    """No signature covers them, so a peer could otherwise pad the file."""
    fields = json.loads(Swarm.of(CARDS).model_dump_json())
    fields["rules"] = RULES | change
    with pytest.raises(InvalidInput, match=f"^rules: {next(iter(change))}: "):
        Swarm.parse(json.dumps(fields))


@pytest.mark.parametrize("value", ["3", '"nowhere"', "{minimum = 0}"])
def test_a_bad_channel_is_refused_with_its_file(tmp_path, value):
    (tmp_path / SETTINGS).write_text(f'listen = "127.0.0.1:7400"\nchannel = {value}\n')
    with pytest.raises(InvalidInput, match=r"node\.toml: .*(channel|minimum)"):
        _ = Home(tmp_path).settings
