"""`tmesh node frames` and `tmesh node glue`: a running node in the rounds of its teams."""

import json
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from tmesh.cli.glue import GluingTolerance, Resilience
from tmesh.cli.node import TIMED_OUT, Abstain, Folder, OneSided, Timeout, Tolerance
from tmesh.cli.options import AsJson
from tmesh.support.text import escape_controls

if TYPE_CHECKING:
    from tmesh.node.team_frames import TeamFrames

RoundNumber = Annotated[
    int,
    typer.Option(min=0, help="Number of the round. All members give the same, and use it once."),
]
RoundResource = Annotated[str, typer.Option(help="The round's resource, after each team's prefix.")]


def frames(
    folder: Folder,
    links: Annotated[
        list[str] | None,
        typer.Argument(
            help="NEIGHBOUR=w,x,y,z for each neighbour: the rotation from its frame into this one. "
            "NEIGHBOUR is an agent number, an address, or the name of a card beside the folder."
        ),
    ] = None,
    number: RoundNumber = 0,
    resource: RoundResource = "frames",
    tolerance: Tolerance = 8.0,
    one_sided: OneSided = False,
    abstain: Abstain = False,
    timeout: Timeout = None,
    as_json: AsJson = False,
    table: Annotated[
        Path | None,
        typer.Option(
            "--links",
            help="Table of links, as for `tmesh fuse`. The node reports the rows whose source it "
            "is. If FOLDER is that of a testnet, all its nodes report.",
        ),
    ] = None,
) -> None:
    """Report this node's links to all its teams, and wait for their certified frames.

    A swarm without teams acts as one team.
    """
    from tmesh.cli.node_text import parse_words
    from tmesh.fusion import Frames
    from tmesh.node.client import Client
    from tmesh.node.member_names import MemberNames
    from tmesh.support.errors import InvalidInput

    if [bool(links), table is not None, abstain].count(True) != 1:
        raise InvalidInput(
            "links: give either NEIGHBOUR=w,x,y,z for each neighbour, or --links, or --abstain"
        )

    def certify(node: Path, report: Frames | None) -> "TeamFrames":
        return Client(node).certify_frames(report, number, resource=resource, timeout=timeout)

    if table is None:
        names = MemberNames(folder)
        stated = parse_words(links or [], "frames", tolerance, None, one_sided, abstain, {}, names)
        assert isinstance(stated, Frames | None)
        result = certify(folder, stated)
    else:
        from tmesh.cli.node_links import certify_together, read_reports

        result = certify_together(read_reports(table, folder, tolerance, one_sided), certify)
    _print_frames(result, number, timeout, as_json)
    raise typer.Exit(TIMED_OUT if result.pending else 0)


def _print_frames(result: "TeamFrames", number: int, timeout: float | None, as_json: bool) -> None:
    from tmesh.cli.node_text import print_notes, print_result
    from tmesh.cli.report.plurals import join_words

    if as_json:
        print(json.dumps(result.to_dict()))
    else:
        for certificate in result.certificates.values():
            print_result(certificate, as_json=False, named=True)
            print_notes(certificate)
    if result.already_decided:
        teams = join_words(result.already_decided)
        where = f", in {teams}" if teams else ""
        line = (
            f"tmesh: warning: round {number} was already decided before this call{where}. "
            "These frames are not new; give each new instant a new --number"
        )
        print(escape_controls(line), file=sys.stderr)
    for cause in result.pending.values():
        line = f"tmesh: no certificate after {timeout:g} s: {cause}"
        print(escape_controls(line), file=sys.stderr)


def glue(
    folder: Folder,
    number: RoundNumber = 0,
    resource: RoundResource = "frames",
    as_json: AsJson = False,
    tolerance: GluingTolerance = 8.0,
    resilience: Resilience = 0,
) -> None:
    """Glue the frames of all teams whose certificates this node holds by now.

    `tmesh glue FOLDER` also works if the node is off.
    """
    from tmesh.cli.report.glued_summary import print_glued
    from tmesh.node.client import Client

    glued = Client(folder).glue(
        number, resource=resource, tolerance_degrees=tolerance, resilience=resilience
    )
    print_glued(glued, as_json)
    raise typer.Exit(0 if glued.backed else 1)
