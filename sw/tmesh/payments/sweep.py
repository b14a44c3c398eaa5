"""The sweep: a departed member hands on its coins, and its key never leaves its machine."""

from collections.abc import Callable, Iterable

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.payments.receipts import find_input_receipts
from tmesh.payments.transfers import Coin, Transfer


def sign_sweep(
    coins: Iterable[Coin],
    payee: bytes,
    swarm_id: bytes,
    secret: bytes,
    find_receipt: Callable[[bytes], bytes | None],
) -> list[SignedTransfer]:
    """Sign a transfer of each coin to `payee`, within the coin's team. None of them expires.

    Each spends one coin, so a coin that is spent already fails alone. Two sweeps to one payee give
    a coin the same transfer. `find_receipt` returns the encoded receipt of a coin's maker, if any.
    """
    entries = []
    for coin_id, output in coins:
        transfer = Transfer([coin_id], [output._replace(owner=payee)], team=output.team)
        receipts = find_input_receipts(transfer.inputs, transfer.team, find_receipt)
        entries.append(transfer.sign(swarm_id, [secret], receipts))
    return entries
