"""`tmesh genesis`: make the swarm file from the members' cards."""

import sys
from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import note_older_design
from tmesh.cli.outputs import check_files


def genesis(
    cards: Annotated[
        list[Path] | None, typer.Argument(help="The member.json of each new node.")
    ] = None,
    output: Annotated[
        Path, typer.Option(help="Swarm file to write. Each node needs a copy in its folder.")
    ] = (Path("swarm.json")),
    replaces: Annotated[
        Path | None,
        typer.Option(help="Current swarm file. Its members stay, unless --without names them."),
    ] = None,
    without: Annotated[
        list[str] | None,
        typer.Option(help="HOST:PORT of a member to remove; may be repeated. Needs --replaces."),
    ] = None,
    faults: Annotated[
        int | None,
        typer.Option(
            min=0,
            help="Byzantine members to tolerate; default: the largest number below a third. With "
            "--replaces, a swarm on sections keeps its number if its size is unchanged.",
        ),
    ] = None,
    rules: Annotated[
        Path | None,
        typer.Option(help="TOML file with the protocol rules to change, such as window = 5."),
    ] = None,
    protocol: Annotated[
        str | None,
        typer.Option(help="sections or rounds; default: that of --replaces, or else sections."),
    ] = None,
    arithmetic: Annotated[
        int | None,
        typer.Option(
            help="Version of the arithmetic. Give 4, which the tensor engines have, and which "
            "finds the best frames. Default: that of --replaces, or else the older 1. The board "
            "ecpix5 has 2. Maps and trails always use 3."
        ),
    ] = None,
) -> None:
    """Make the swarm file from the members' cards, or propose a change of members."""
    from tmesh.node.drafting import draft_swarm
    from tmesh.node.home import NEXT, SECRET, SWARM
    from tmesh.node.members import Member, Swarm
    from tmesh.support.errors import InvalidInput
    from tmesh.support.text import escape_controls

    if replaces is None and without:
        raise InvalidInput("without: it needs --replaces")
    present = None if replaces is None else Swarm.load(replaces)
    newcomers = [Member.load(card) for card in cards or ()]
    swarm = draft_swarm(present, newcomers, without or (), faults, rules, protocol, arithmetic)
    if swarm.proposed and output.name == SWARM and output.with_name(SECRET).exists():
        raise InvalidInput(f"{output}: a node cannot run a proposal; name another --output")
    check_files({"--output": output}, [*(cards or ()), rules, replaces], node_files=(SWARM, NEXT))
    swarm.save(output)
    if present is None and swarm.sections and "arithmetic" not in swarm.sections.model_fields_set:
        options = {"output": output, "faults": faults, "rules": rules, "arithmetic": 4}
        older = "this swarm has the older arithmetic 1"
        note_older_design(
            older, "better frames and the tensor engine", "genesis", *(cards or ()), **options
        )
    print(
        escape_controls(f"{output}: {len(swarm.members)} members, {swarm.faults} may be Byzantine")
    )
    if swarm.sections is None:
        print("note: this swarm runs rounds, which only chooses labels", file=sys.stderr)
        return
    for agent, member in enumerate(swarm.members):
        print(f"agent {agent}: {escape_controls(member.address)}", file=sys.stderr)
    if swarm.sections.witnesses <= swarm.faults:
        print(
            f"note: with witnesses = {swarm.sections.witnesses}, liars can use up a slot "
            f"before others have evidence; witnesses = {swarm.faults + 1} in --rules prevents that",
            file=sys.stderr,
        )
