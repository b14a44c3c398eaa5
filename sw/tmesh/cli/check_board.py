"""`tmesh check board`: every command of a board, against `model`."""

from typing import TYPE_CHECKING, Annotated

import typer

from tmesh.cli.consoles import console
from tmesh.support.errors import InvalidInput, LinkError, TakenOver, WrongWordSize

if TYPE_CHECKING:
    from tmesh.core.devices import TensorEngine
    from tmesh.core.devices.self_test import Check, CheckOutcome

#: The seconds that a board may be silent, and those after which a command's batch stops growing.
TIMEOUT, LONG_ENOUGH = 2.0, 0.1

_ADVICE = {
    "serial": "check the cable, the bitstream, the port's name and permissions, and that no other "
    "program has the port open",
    "udp": "check the bitstream and its address, the 1 Gb/s link, and that this machine is in the "
    "board's subnet; the board should answer a ping",
    "pynq": "check that you are root, that XILINX_XRT is set, and that the .hwh file lies beside "
    "the bitstream",
}


def board(
    device: Annotated[
        str, typer.Argument(help="The board: serial:PATH, udp:HOST or pynq:BITSTREAM.")
    ],
    config: Annotated[
        str | None, typer.Option(help="Name of the core's configuration; a board tells its own.")
    ] = None,
) -> None:
    """Test every command of a board against the model, bit for bit, and print its rates.

    The rates include link and host. The exit status is 1 if a bit is wrong.
    """
    from tmesh.core.devices import is_board, open_core

    if not is_board(device):
        raise InvalidInput(
            f"device must be serial:PATH, udp:HOST or pynq:BITSTREAM, not {device!r}"
        )
    try:
        with open_core(device, config, timeout=TIMEOUT) as opened:
            wrong = _print_table(opened)
    except TakenOver, WrongWordSize:
        raise
    except LinkError as error:
        raise LinkError(f"{error}; {_ADVICE[device.partition(':')[0]]}") from None
    if wrong:
        console.print(f"\nThe board differs from model in {', '.join(wrong)}. Do not use it.")
        raise typer.Exit(1)
    console.print("\nAll commands have the bits of model. The rates include link and host.")


def _print_table(device: "TensorEngine") -> list[str]:
    """Print a row for each command as soon as it is checked, and return the wrong commands."""
    from tmesh.core.config import CONFIGS
    from tmesh.core.devices.self_test import list_checks

    info, wrong = device.info, []
    name = next((name for name in CONFIGS if CONFIGS[name] == info.config), "a variant")
    console.print(f"{info.device}: {name}")
    console.print(f"build {info.digest}\n\n{'command':25}{'verdict':7}{'rate':>13}")
    for check in list_checks(device.config):
        outcome = _run_growing(check, device)
        if outcome.is_right:
            rate = outcome.operations / outcome.seconds
            console.print(f"{check.name:25}{'ok':7}{rate:13,.0f} {check.unit}/s")
        else:
            console.print(f"{check.name:25}WRONG")
            wrong.append(check.name)
    return wrong


def _run_growing(check: "Check", device: "TensorEngine") -> "CheckOutcome":
    """Run ever larger batches, until one is wrong or long enough to time. Return the last."""
    from tmesh.core.devices.self_test import SIZES

    for size in SIZES:
        outcome = check.run(device, size)
        # The time of the first batch may be that of a compilation.
        if not outcome.is_right or (size > SIZES[0] and outcome.seconds > LONG_ENOUGH):
            break
    return outcome
