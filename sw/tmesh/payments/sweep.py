"""The sweep: a departed member hands on its coins, and its key never leaves its machine."""

from collections.abc import Callable, Iterable

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.payments.receipts import Receipt
from tmesh.payments.transfers import Coin, Transfer, split_output_id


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
        receipt = find_receipt(split_output_id(coin_id)[0])
        is_foreign = receipt is not None and Receipt.decode(receipt).transfer.team != output.team
        transfer = Transfer([coin_id], [output._replace(owner=payee)], team=output.team)
        entries.append(
            transfer.sign(swarm_id, [secret], [receipt] if receipt and is_foreign else [])
        )
    return entries
