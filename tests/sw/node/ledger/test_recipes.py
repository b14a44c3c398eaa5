"""Each recipe of the manual works as it is printed, on a swarm of four.

The tests do only what the prose between the commands says. A folder stands for each machine.
"""

import asyncio
import contextlib
import re
import shlex
import shutil
from pathlib import Path

import pytest

from tests.ports import find_free_ports
from tests.waiting import await_condition, run_patiently
from tmesh import Client, InvalidInput, Node
from tmesh.cli import main
from tmesh.node import service, testnet
from tmesh.node.members import Member, Swarm
from tmesh.payments import Refused

pytestmark = pytest.mark.slow

DOCS = Path(__file__).parents[4] / "docs"


def read_blocks(page, title):
    """Return the indented blocks of one section, each as a list of lines."""
    text = (DOCS / page).read_text(encoding="utf-8").split(f"\n## {title}\n")[1].split("\n## ")[0]
    text = re.sub(r"```.*?```", "", text, flags=re.DOTALL)
    return [block.splitlines() for block in re.findall(r"(?:^    .*\n)+", text, re.MULTILINE)]


class Operator:
    """Types the manual's commands. Agent 0 has issued 100 credit to agent 3, which has paid 30."""

    def __init__(self, capsys):
        self.port = find_free_ports(8)
        self.folders = testnet.folders("swarm", 4, self.port, ledger=True)
        self.nodes = {}
        #: The words of the manual that differ on this machine.
        self.words = {
            "robot": "swarm/0",
            "192.168.1.13:7400": f"127.0.0.1:{self.port + 3}",
            "192.168.1.13:7401": f"127.0.0.1:{self.port + 4}",
        }
        self._capsys = capsys

    async def start(self, folder):
        self.nodes[str(folder)] = task = asyncio.create_task(service._run_node(Path(folder)))
        await await_condition(lambda: Path(folder, "control.sock").exists() or task.done())

    async def stop(self, *folders):
        for folder in map(str, folders):
            self.nodes[folder].cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self.nodes.pop(folder)

    async def type(self, lines, **words):
        """Run some lines, which must succeed. Return their output and their errors."""
        for line in lines:
            for word, own in (self.words | words).items():
                line = re.sub(rf"(?<![\w.]){word}(?![\w.])", str(own), line)
            arguments = []
            for word in shlex.split(line):
                arguments += map(str, sorted(Path().glob(word))) if "*" in word else [word]
            match arguments:
                case ["cp", source, target]:
                    shutil.copy(source, target)
                case ["tmesh", "node", "start", folder]:
                    await self.start(folder)
                case _:
                    assert arguments[0] == "tmesh"
                    assert await asyncio.to_thread(main, arguments[1:]) == 0, line
        return "".join(self._capsys.readouterr())

    async def sweep(self, lines):
        for _ in range(5):
            if "has 0 transfers" in (output := await self.type(lines)) and "warning" not in output:
                return
        raise AssertionError("the sweep does not end")

    async def call(self, folder, name, *arguments, **options):
        return await asyncio.to_thread(getattr(Client(folder).ledger, name), *arguments, **options)

    async def count_credit(self, folder):
        return sum(row.amount for row in await self.call(folder, "balance", asset="credit"))

    async def check_successor(self):
        assert await self.count_credit("new") == 70
        with pytest.raises(Refused, match="id-reused"):
            await self.call("new", "pay", 30, "credit", 1, issuer=0, id="rent")
        assert (await self.call("new", "lookup", "rent")).id == self.rent.id
        await self.call("new", "pay", 5, "credit", 1, issuer=0, id="next rent")
        assert await self.count_credit("swarm/1") == 35

    def follow(self, recipe):
        async def work():
            try:
                for folder in self.folders:
                    await self.start(folder)
                await self.call("swarm/0", "issue", 100, "credit", to=3)
                await self.type(read_blocks("recovery.md", "Before a mishap")[0][:1])
                self.rent = await self.call("swarm/3", "pay", 30, "credit", 1, issuer=0, id="rent")
                await recipe()
            finally:
                await self.stop(*self.nodes)

        run_patiently(work())


@pytest.fixture
def operator(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    return Operator(capsys)


def test_a_dead_disk(operator):
    propose, approve, start, sweep = read_blocks("recovery.md", "A dead disk")

    async def recipe():
        await operator.stop("swarm/3")
        Path("old").mkdir()
        for name in "secret.key", "swarm.json":
            shutil.copy(Path("swarm/3", name), "old")
        shutil.rmtree("swarm/3")
        await operator.type(propose)
        await asyncio.gather(*(operator.type(approve, robot=f) for f in operator.folders[:3]))
        await operator.type(start)
        await operator.sweep(sweep)
        await operator.check_successor()

    operator.follow(recipe)


def test_a_damaged_file(operator):
    (restore,) = read_blocks("recovery.md", "A damaged file")

    async def recipe():
        await operator.stop("swarm/3")
        (file,) = Path("swarm/3").glob("*.ledger")
        file.write_bytes(bytes(100) + file.read_bytes()[100:])
        with pytest.raises(OSError, match=file.name):
            await Node("swarm/3").__aenter__()
        await operator.type(restore, robot="swarm/3")
        repeated = await operator.call("swarm/3", "pay", 30, "credit", 1, issuer=0, id="rent")
        assert (repeated.id, await operator.count_credit("swarm/3")) == (operator.rent.id, 70)

    operator.follow(recipe)


def test_a_new_key(operator):
    propose, approve, start, sweep = read_blocks("recovery.md", "A new key")
    operator.words["old"] = "swarm/3"

    async def recipe():
        await operator.type(propose)
        await asyncio.gather(*(operator.type(approve, robot=f) for f in operator.folders))
        await operator.type(start)
        await operator.nodes["swarm/3"]
        await operator.sweep(sweep)
        await operator.check_successor()

    operator.follow(recipe)


def test_blocks_that_exist_nowhere(operator):
    merge, init, genesis, start, issue = read_blocks("recovery.md", "Blocks that exist nowhere")
    machines = [
        {"new": f"new{agent}", "192.168.1.11:7400": f"127.0.0.1:{operator.port + agent}"}
        for agent in range(4)
    ]

    async def recipe():
        await operator.count_credit("swarm/0")
        await operator.stop(*operator.folders)
        for folder in operator.folders[1:]:
            shutil.rmtree(folder)
        balances = re.findall(
            r"^(\d+) credit of agent 0 to agent (\d)$", await operator.type(merge), re.M
        )
        assert sorted(balances) == [("30", "1"), ("70", "3")]
        Path("cards").mkdir()
        for words in machines:
            await operator.type(init, **words)
            shutil.copy(Path(words["new"], "member.json"), f"cards/{words['new']}.json")
        await operator.type(genesis)
        for words in machines:
            await operator.type(start, **words)
        for amount, agent in balances * 2:
            words = machines[int(agent)] | {"new": "new0", "70": amount, "192.168.1.11": agent}
            await operator.type(issue, **words)
        assert [await operator.count_credit(words["new"]) for words in machines] == [0, 30, 0, 70]
        with pytest.raises(InvalidInput):
            operator.rent.verify(Swarm.load("next.json"))

    operator.follow(recipe)


def test_a_first_lease_and_its_check(operator):
    (lease,) = read_blocks("leases.md", "A first lease")
    (verify,) = read_blocks("leases.md", "Checking a receipt")

    async def recipe():
        assert "held by agent 2" in await operator.type(lease)
        await operator.type(verify, HOLDER=Member.load("swarm/2/member.json").key)

    operator.follow(recipe)
