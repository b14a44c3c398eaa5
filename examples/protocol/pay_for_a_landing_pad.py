"""Drones pay for a landing pad, and lease it if their sensors believe that it is free.

The swarm has a port and three drones, of which one is switched off. Each block therefore needs the
vote of the port, which computes on the Verilated tensor engine. A double spend fails. When the
holder crashes, the port takes the pad back. Afterwards, the program checks the lease's receipt with
the swarm file alone.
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

# The probability that a pad is free, by the sensors of the port and of each drone.
IS_FREE = {"east pad": [0.9, 0.7, 0.8, 0.8], "west pad": [0.1, 0.6, 0.2, 0.3]}


def hears(node, swarm, key):
    """Tell whether a node hears the member with a key in hexadecimal digits."""
    peers = node.status()["peers"].items()
    heard = [node.agent, *(int(agent) for agent, peer in peers if peer["answers"])]
    return any(swarm.members[agent].key == key for agent in heard)


def make_node(home, swarm):
    async def judge(transfer, spent):
        """Return the belief in a transfer. A pad has no owner, so only beliefs guard it."""
        if all(output.owner for output in spent):
            return None  # an ordinary payment gets the default belief
        pad, *coins = spent
        if pad.owner or pad not in transfer.outputs or not all(coin.owner for coin in coins):
            return 0.0
        signers = {coin.owner.hex() for coin in coins}
        # An output's id starts with that of its transfer, whose memo names the holder.
        if holder := node.ledger.receipt(transfer.inputs[0][:32]).transfer.memo:
            is_fair = not transfer.memo and (holder in signers or not hears(node, swarm, holder))
        else:  # anybody can write any memo, so the new holder must have signed
            fee = Output(pad.issuer, "credit", FEE, owner=pad.issuer)
            is_fair = transfer.memo in signers and fee in transfer.outputs
        return IS_FREE[pad.asset][node.agent] if is_fair else 0.0

    node = tmesh.Node(home, judge=judge)
    return node


async def try_transfer(title, ledger, transfer):
    """Print a transfer's verdict, and return its receipt or None."""
    try:
        receipt = await ledger.submit(transfer, timeout=120)
    except Refused as refusal:
        print(f"{title}: {refusal.cause}")
        return None
    print(f"{title}: commit")
    return receipt


async def lease_a_pad(nodes):
    port, drone = nodes[0].ledger, nodes[1].ledger
    await port.issue(100, "credit")
    await asyncio.gather(port.pay(10, "credit", to=1), port.pay(10, "credit", to=2))
    await port.submit(Transfer(outputs=[Output(port.key, name, 1) for name in IS_FREE]))

    (coin,) = await drone.coins()
    fee = coin.output._replace(amount=FEE, owner=port.key)
    change = coin.output._replace(amount=coin.output.amount - FEE)
    pads = {pad.output.asset: pad for pad in await drone.coins(owner=b"")}
    for name in ("west pad", "east pad"):
        # One transfer pays and leases, so a refused lease costs nothing.
        pad = pads[name]
        lease = Transfer([pad.id, coin.id], [pad.output, fee, change], memo=drone.key.hex())
        receipt = await try_transfer(f"drone 1 asks for the {name}", drone, lease)
    again = Transfer([coin.id], [coin.output._replace(owner=nodes[2].ledger.key)])
    await try_transfer("drone 1 spends that coin again", drone, again)

    balances = [(await node.ledger.balance())[0].amount for node in nodes]
    print("credit of the port and of drones 1 and 2:", *balances)
    status = nodes[0].status()
    print(f"blocks that the port fused on {status['device']}: {status['device_jobs']}")
    return receipt


async def run_nodes(homes, swarm):
    port, holder, other, spare = (make_node(home, swarm) for home in homes)
    async with port, other:
        async with holder:
            receipt = await lease_a_pad([port, holder, other])
            pad = receipt.transfer.list_coins()[0]
            take_back = Transfer([pad.id], [pad.output])
            await try_transfer("the port takes the pad from drone 1", port.ledger, take_back)
        async with spare:  # drone 1 is gone, so the quorum needs drone 3
            while any(hears(node, swarm, receipt.transfer.memo) for node in (port, other)):
                await asyncio.sleep(0.2)
            await try_transfer("it tries again after drone 1 has crashed", port.ledger, take_back)
    return receipt.encoded


def verify_offline(encoded, swarm):
    receipt = Receipt.decode(encoded)
    receipt.verify(swarm)  # raises unless a quorum has committed the transfer
    lease = receipt.transfer
    signers = [str(agent) for agent in range(len(swarm.members)) if receipt.signers >> agent & 1]
    holder = swarm.number(bytes.fromhex(lease.memo))
    print(f"verified offline: drone {holder} has leased the {lease.outputs[0].asset}")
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
        verify_offline(asyncio.run(run_nodes(homes, swarm)), swarm)
