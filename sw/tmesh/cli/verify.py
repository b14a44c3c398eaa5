"""`tmesh verify`: a certificate, checked offline."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import AsJson


def verify(
    certificate: Annotated[Path, typer.Argument(help="The file of `tmesh node decide`.")],
    swarm: Annotated[Path, typer.Option(help="The swarm file.")] = Path("swarm.json"),
    as_json: AsJson = False,
) -> None:
    """Check a certificate with the swarm file alone, and print the outcome."""
    from tmesh.cli.node_text import print_notes, print_result, read_certificate
    from tmesh.errors import InvalidCertificate
    from tmesh.node.members import Swarm

    members, result = Swarm.load(swarm), read_certificate(certificate)
    try:
        members.verify(result)
    except InvalidCertificate as error:
        raise InvalidCertificate(
            f"{error}: it is false, or {swarm} is old or of another swarm"
        ) from None
    print_result(result, as_json, named=True)
    if not as_json:
        deciders = result.decision.agents.bit_count()
        print(f"{result.signers.bit_count()} of {deciders} members signed it")
        print_notes(result)
