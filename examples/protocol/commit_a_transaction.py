"""Four real nodes commit a transaction, leave a tie undecided, and refuse a rival in the same slot.

Node 0 computes on the Verilated tensor engine, and the others on `model`. Afterwards, the program
verifies the certificates with the swarm file alone.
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

# Each payment has the coin that it spends, its name, and each node's belief in it.
PAYMENTS = [
    ("coin 1", "pay Alice", [0.7, 0.6, 0.8, 0.0]),
    ("coin 2", "pay Bob", [0.6, 0.4, 0.7, 0.3]),
    ("coin 1", "pay Carol", [0.9, 0.9, 0.9, 0.9]),
]


def choose_tensor_engine(home: Path) -> None:
    settings = home / "node.toml"
    engine = 'device = "verilator"\nconfig = "ulx3s-25f-tensor"'
    settings.write_text(settings.read_text("utf-8").replace('device = "model"', engine), "utf-8")


async def decide_payments(homes: list[Path]) -> dict[str, bytes]:
    """Run the nodes, and return each coin's certificate."""
    certificates = {}
    async with contextlib.AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(tmesh.Node(home)) for home in homes]
        for coin, name, beliefs in PAYMENTS:
            calls = [
                node.decide(coin, tmesh.Transaction(name, belief))
                for node, belief in zip(nodes, beliefs, strict=True)
            ]
            certificate, *_ = await asyncio.wait_for(asyncio.gather(*calls), 120)
            ruling = certificate.value
            if certificate.commits(name):  # the only check on which a program may act
                outcome = "commit"
            else:
                outcome = ruling.verdict if ruling.name == name else f"lost to '{ruling.name}'"
            print(f"{name} with {coin}: {outcome}")
            certificates[coin] = certificate.encoded
        status = nodes[0].status()
        print(f"fusions of node 0 on {status['device']}: {status['device_jobs']}")
    return certificates


def verify_offline(certificates: dict[str, bytes], swarm: Swarm) -> None:
    for encoded in certificates.values():
        certificate = Certificate.decode(encoded)
        swarm.verify(certificate)  # raises unless a quorum has signed it
        signers = certificate.signers.bit_count()
        print(f"verified {certificate.slot.name}, with {signers} signers: {certificate.value}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7490, help="the first of four UDP ports")
    port = parser.parse_args().port
    with tempfile.TemporaryDirectory() as place:
        # On real machines, `tmesh node init` and `tmesh genesis` make these folders.
        homes = folders(Path(place), 4, port)
        choose_tensor_engine(homes[0])
        certificates = asyncio.run(decide_payments(homes))
        verify_offline(certificates, Swarm.load(homes[0] / "swarm.json"))
