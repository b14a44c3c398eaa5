"""Drones pay for a landing pad, and lease it if their sensors believe that it is free.

The swarm has a port and three drones, of which one is switched off. Each block therefore needs the
vote of the port, which computes on the Verilated tensor engine. A double spend fails. Afterwards,
the program checks the lease's receipt with the swarm file alone.
"""

import argparse
import asyncio
import contextlib
import tempfile
from functools import partial
from pathlib import Path

import tmesh
from tmesh.node.members import Swarm
from tmesh.node.testnet import folders
from tmesh.payments import Output, Receipt, Refused, Transfer

FEE = 5

# The probability that a pad is free, by the sensors of the port and of drones 1 and 2.
IS_FREE = {"east pad": [0.9, 0.7, 0.8], "west pad": [0.1, 0.6, 0.2]}


def judge_lease(agent, transfer, spent):
    """Return an agent's belief in a transfer. A pad has no owner, so only beliefs guard it."""
    pads = [output for output in spent if not output.owner]
    if not pads:
        return None  # an ordinary payment gets the default belief
    (pad,) = pads
    fee = Output(pad.issuer, "credit", FEE, owner=pad.issuer)
    is_fair = pad in transfer.outputs and fee in transfer.outputs
    return IS_FREE[pad.asset][agent] if is_fair else 0.0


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
        lease = Transfer([pad.id, coin.id], [pad.output, fee, change], memo="drone 1")
        receipt = await try_transfer(f"drone 1 asks for the {name}", drone, lease)
    again = Transfer([coin.id], [coin.output._replace(owner=nodes[2].ledger.key)])
    await try_transfer("drone 1 spends that coin again", drone, again)

    balances = [(await node.ledger.balance())[0].amount for node in nodes]
    print("credit of the port and of drones 1 and 2:", *balances)
    status = nodes[0].status()
    print(f"blocks that the port fused on {status['device']}: {status['device_jobs']}")
    return receipt.encoded


async def run_nodes(homes):
    async with contextlib.AsyncExitStack() as stack:
        nodes = [
            await stack.enter_async_context(tmesh.Node(home, judge=partial(judge_lease, agent)))
            for agent, home in enumerate(homes)
        ]
        return await lease_a_pad(nodes)


def verify_offline(encoded, swarm):
    receipt = Receipt.decode(encoded)
    receipt.verify(swarm)  # raises unless a quorum has committed the transfer
    lease = receipt.transfer
    signers = [str(agent) for agent in range(len(swarm.members)) if receipt.signers >> agent & 1]
    print(f"verified offline: {lease.memo} holds the {lease.outputs[0].asset}")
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
        receipt = asyncio.run(run_nodes(homes[:3]))
        verify_offline(receipt, Swarm.load(homes[0] / "swarm.json"))
