"""Drones pay for a landing pad, and lease it if their sensors believe that it is free.

The swarm has a port and three drones, of which one is switched off. Each block therefore needs the
vote of the port, which computes on the Verilated tensor engine. A double spend fails. When the
holder crashes, another drone gets the pad after its term. Afterwards, the program checks the first
lease's receipt with the swarm file alone.
"""

import argparse
import asyncio
import tempfile
from pathlib import Path

import tmesh
from tmesh.node.members import Swarm
from tmesh.node.testnet import folders
from tmesh.payments import Output, Receipt, Refused, Transfer

FEE = 5
TERM_SECONDS = 10

# The probability that a pad is free, by the sensors of the port and of each drone.
IS_FREE = {"east pad": [0.9, 0.7, 0.8, 0.8], "west pad": [0.1, 0.6, 0.2, 0.3]}


def make_node(home):
    async def judge(transfer, spent):
        """Return the belief in a transfer. The node has checked that its pads are available."""
        pads = [output for output in spent if output.asset.startswith("lease:")]
        if not (pads and transfer.memo):
            return None  # a payment or a release gets the default belief
        pad, *further_pads = pads
        fee = Output(pad.issuer, "credit", FEE, owner=pad.issuer)
        if further_pads or fee not in transfer.outputs:
            return 0.0
        return IS_FREE[pad.asset.removeprefix("lease:")][node.agent]

    node = tmesh.Node(home, judge=judge)
    return node


async def report(title, call):
    """Print the verdict on a call, and return its result or None."""
    try:
        result = await call
    except Refused as refusal:
        print(f"{title}: {refusal.cause}")
        return None
    print(f"{title}: commit")
    return result


async def ask_for_pad(drone, name, port):
    """Pay and lease by one transfer, so that a refused lease costs nothing."""
    (coin,) = [coin for coin in await drone.ledger.coins() if coin.output.asset == "credit"]
    fee = coin.output._replace(amount=FEE, owner=port.key)
    change = coin.output._replace(amount=coin.output.amount - FEE)
    payment = Transfer([coin.id], [fee, change])
    call = drone.ledger.lease(name, issuer=port.key, payment=payment, timeout=120)
    return await report(f"drone {drone.agent} asks for the {name}", call)


async def lease_a_pad(nodes):
    port, holder, other = nodes[0].ledger, nodes[1], nodes[2]
    await port.issue(100, "credit")
    await asyncio.gather(port.pay(10, "credit", to=1), port.pay(10, "credit", to=2))
    await asyncio.gather(*(port.make_pad(name, TERM_SECONDS) for name in IS_FREE))

    (coin,) = await holder.ledger.coins()
    await ask_for_pad(holder, "west pad", port)
    lease = await ask_for_pad(holder, "east pad", port)
    print(f"drone 1 holds it for another {lease.remaining:.0f} s")
    await ask_for_pad(other, "east pad", port)
    again = Transfer([coin.id], [coin.output._replace(owner=other.ledger.key)])
    await report("drone 1 spends its first coin again", holder.ledger.submit(again, timeout=120))

    balances = [(await node.ledger.balance(asset="credit"))[0].amount for node in nodes]
    print("credit of the port and of drones 1 and 2:", *balances)
    status = nodes[0].status()
    print(f"blocks that the port fused on {status['device']}: {status['device_jobs']}")
    return lease.receipt


async def run_nodes(homes):
    port, holder, other, spare = map(make_node, homes)
    async with port, other:
        async with holder:
            receipt = await lease_a_pad([port, holder, other])
        print("drone 1 has crashed")
        async with spare:  # the quorum needs drone 3 now
            while any(pad.holder for pad in await other.ledger.pads()):
                await asyncio.sleep(0.2)
            while not await ask_for_pad(other, "east pad", port.ledger):
                await asyncio.sleep(2)  # drone 3 counts the term from its own start
    return receipt.encoded


def verify_offline(encoded, swarm):
    receipt = Receipt.decode(encoded)
    receipt.verify(swarm)  # raises unless a quorum has committed the transfer
    lease = receipt.transfer
    signers = [str(agent) for agent in range(len(swarm.members)) if receipt.signers >> agent & 1]
    pad = lease.outputs[0].asset.removeprefix("lease:")
    holder = swarm.number(bytes.fromhex(lease.memo))
    print(f"verified offline: drone {holder} has leased the {pad}")
    print(f"the receipt has {len(encoded)} bytes, and is signed by the agents {', '.join(signers)}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7494, help="the first of four UDP ports")
    port = parser.parse_args().port
    with tempfile.TemporaryDirectory() as place:
        # On real machines, `tmesh node init` and `tmesh genesis` make these folders.
        homes = folders(Path(place), 4, port, ledger=True)
        settings = homes[0] / "node.toml"
        engine = 'device = "verilator"\nconfig = "ulx3s-25f-tensor"'
        settings.write_text(
            settings.read_text("utf-8").replace('device = "model"', engine), "utf-8"
        )
        swarm = Swarm.load(homes[0] / "swarm.json")
        verify_offline(asyncio.run(run_nodes(homes)), swarm)
