"""Real nodes commit one plan for a flight, leave a tie undecided, and refuse a rival plan.

One of the swarm's four members is switched off. Each certificate therefore needs the vote of
node 0, which computes on the Verilated tensor engine. Afterwards, the program verifies the
certificates with the swarm file alone.

A decision fills a slot, which is a resource and a number. A slot commits once, but a later number
is another slot, so a slot cannot guard a coin. Coins belong in the ledger, as in
pay_for_a_landing_pad.py.
"""

import argparse
import asyncio
import contextlib
import tempfile
from pathlib import Path

import tmesh
from tmesh.consensus.finality import Certificate
from tmesh.node.members import Swarm
from tmesh.node.testnet import folders

# Each plan has its slot's resource, its own name, and the beliefs of nodes 0, 1 and 2 in it.
# All slots have the number 0.
PLANS = [
    ("route", "fly along the river", [0.7, 0.6, 0.8]),
    ("launch", "launch at dawn", [0.6, 0.5, 0.4]),
    ("route", "fly over the ridge", [0.9, 0.9, 0.9]),
]


def choose_tensor_engine(home: Path) -> None:
    settings = home / "node.toml"
    engine = 'device = "verilator"\nconfig = "ulx3s-25f-tensor"'
    settings.write_text(settings.read_text("utf-8").replace('device = "model"', engine), "utf-8")


async def decide_plans(homes: list[Path]) -> dict[str, bytes]:
    """Run the nodes, and return each resource's certificate."""
    certificates = {}
    async with contextlib.AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(tmesh.Node(home)) for home in homes]
        for resource, name, beliefs in PLANS:
            calls = [
                node.decide(resource, tmesh.Transaction(name, belief))
                for node, belief in zip(nodes, beliefs, strict=True)
            ]
            certificate, *_ = await asyncio.wait_for(asyncio.gather(*calls), 120)
            if certificate.commits(name):  # the only check on which a program may act
                print(f"{name}: go")
            else:
                ruling = certificate.value
                print(f"{name}: no go, since the slot says {ruling.verdict} for '{ruling.name}'")
            certificates[resource] = certificate.encoded
        status = nodes[0].status()
        print(f"fusions of node 0 on {status['device']}: {status['device_jobs']}")
        print(f"fusions that it left to the host: {sum(status['fallbacks'].values())}")
    return certificates


def verify_offline(certificates: dict[str, bytes], swarm: Swarm) -> None:
    for resource, encoded in certificates.items():
        certificate = Certificate.decode(encoded)
        swarm.verify(certificate)  # raises unless a quorum has signed it
        signers = [node for node in range(len(swarm.members)) if certificate.signers >> node & 1]
        print(f"verified the {resource}, signed by the nodes {signers}: {certificate.value}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7490, help="the first of four UDP ports")
    port = parser.parse_args().port
    with tempfile.TemporaryDirectory() as place:
        # On real machines, `tmesh node init` and `tmesh genesis` make these folders.
        homes = folders(Path(place), 4, port)
        choose_tensor_engine(homes[0])
        certificates = asyncio.run(decide_plans(homes[:3]))
        verify_offline(certificates, Swarm.load(homes[0] / "swarm.json"))
