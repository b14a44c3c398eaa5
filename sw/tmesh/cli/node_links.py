"""Reads the table of `tmesh node frames --links`, and gives each node its own rows."""

import sys
from collections.abc import Callable, Mapping
from multiprocessing.pool import ThreadPool
from pathlib import Path

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.formats import read_evidence
from tmesh.fusion import Frames
from tmesh.node.client import Client
from tmesh.node.home import SECRET, SWARM
from tmesh.node.member_names import MemberNames
from tmesh.node.team_frames import TeamFrames
from tmesh.support.errors import InvalidInput, LinkError
from tmesh.support.settings import within
from tmesh.support.text import escape_controls


def read_reports(
    table: Path, folder: Path, tolerance: float, one_sided: bool
) -> dict[Path, Frames | None]:
    """Return the report of the node in `folder`, or of each running node in its subfolders.

    A node that the `table` does not name abstains. Raises `InvalidInput` for a bad table, and
    `LinkError` if no node runs.
    """
    agents = _find_running_nodes(folder)
    # A robot's own table has one end of each link, which the reader would otherwise refuse.
    has_one_end = one_sided or folder in agents
    read = read_evidence(table, "frames", tolerance_degrees=tolerance, one_sided=has_one_end)
    for note in read.notes:
        _print_note(note)
    names = MemberNames(next(iter(agents)))
    with within(table):
        numbers = [names.find_agent(name) for name in read.names]
        if len(set(numbers)) < len(numbers):
            raise InvalidInput("links: two names mean the same member")
    reports = dict[int, Frames]()
    for agent, own in zip(numbers, read.evidence, strict=True):
        assert isinstance(own, Frames)
        links = {numbers[neighbour]: link for neighbour, link in own.links.items()}
        # The edges of a g2o file are one-sided by their format.
        reports[agent] = Frames(links, tolerance, one_sided if has_one_end else own.one_sided)
    reporters = {agent for agent, report in reports.items() if report.links or report.one_sided}
    if reporters.isdisjoint(agents.values()):
        raise InvalidInput(f"{table}: no row has a node of {folder} as its source")
    return {node: reports.get(agent) for node, agent in agents.items()}


def certify_together(
    reports: Mapping[Path, Frames | None], certify: Callable[[Path, Frames | None], TeamFrames]
) -> TeamFrames:
    """Call `certify` for all nodes at once, since they share one window, and merge the results.

    A team's certificate is `late` if any of these nodes was.
    """
    # Unlike those of an executor, this pool's threads do not outlive Ctrl-C.
    with ThreadPool(len(reports)) as pool:
        results = list(pool.imap_unordered(lambda job: certify(*job), reports.items()))
    certificates = dict[str, Certificate]()
    pending = dict[str, str]()
    for result in results:
        pending |= result.pending
        for prefix, own in result.certificates.items():
            if prefix not in certificates or (isinstance(own, ValueCertificate) and own.late):
                certificates[prefix] = own
    return TeamFrames(
        dict(sorted(certificates.items())),
        {prefix: cause for prefix, cause in sorted(pending.items()) if prefix not in certificates},
        tuple(sorted({prefix for result in results for prefix in result.already_decided})),
    )


def _find_running_nodes(folder: Path) -> dict[Path, int]:
    """Return the agent number of each member that runs in `folder`, or else in its subfolders."""
    nodes = sorted(file.parent for file in folder.glob(f"*/{SWARM}"))
    if not nodes or (folder / SECRET).exists():
        return {folder: Client(folder).status()["agent"]}
    statuses = {}
    for node in nodes:
        try:
            statuses[node] = Client(node).status()
        except LinkError as error:
            _print_note(f"the round goes on without {error}")
    members = {node: status for node, status in statuses.items() if status["agent"] is not None}
    if not members:
        raise LinkError(f"{folder}: none of its nodes runs; `tmesh testnet --folder` starts them")
    if len({status["swarm"] for status in members.values()}) > 1:
        raise InvalidInput(f"{folder}: its nodes belong to several swarms")
    return {node: status["agent"] for node, status in members.items()}


def _print_note(note: str) -> None:
    print(escape_controls(f"note: {note}"), file=sys.stderr)
