"""Tells the gossip and the sheaf check of arithmetic 1 and 2, for `tmesh run`."""

from collections.abc import Iterator, Sequence

import numpy as np

from tmesh.cli.report.plurals import format_count, join_words
from tmesh.fusion.density.stages import STEP, Cycle, Stages

Rows = Iterator[tuple[str, str]]


def tell_stages(stages: Stages, names: Sequence[str]) -> dict[str, Rows]:
    """Return the title and the rows of each stage between the states and the collapse."""
    return {
        f"Gossip: {STEP}, at both ends of each link": _tell_gossip(stages),
        "Sheaf check: a global section needs each cycle to compose to the identity": (
            _tell_sheaf_check(stages, names)
        ),
    }


def _tell_gossip(stages: Stages) -> Rows:
    fitting = format_count(int(stages.gossiped.sum()), "link")
    yield "sweeps", f"{max(stages.sweeps, default=0):,}, over the {fitting} that the guess fits"
    if stages.snapshots:
        first, *_, last = stages.measure_coherence()
        yield "coherence", f"{first:.6f} → {last:.6f}, where 1 means equal Bloch vectors"
        first, *_, last = stages.read_entropies().mean(axis=1)
        yield "mean entropy", f"{first:.6f} → {last:.6f} nat"


def _tell_sheaf_check(stages: Stages, names: Sequence[str]) -> Rows:
    pruned = stages.links.select_links(~stages.kept).list_links()
    yield "before pruning", _describe_cycles(stages.list_cycles(pruned=False), names)
    links = join_words([_name_path(link, names) for link in pruned])
    suspected = f"the first guess had set {np.count_nonzero(~stages.gossiped):,} aside"
    listed = f"{format_count(len(pruned), 'link')}: {links}; {suspected}"
    yield "pruned", listed if pruned else "no link"
    cycles = stages.list_cycles(pruned=True)
    remark = "; yet each link fits the frames within the tolerance"
    is_obstructed = any(cycle.obstructs for cycle in cycles)
    yield "after pruning", _describe_cycles(cycles, names) + (remark if is_obstructed else "")


def _describe_cycles(cycles: Sequence[Cycle], names: Sequence[str]) -> str:
    if not cycles:
        return "the mesh has no cycle, so nothing can expose a false link"
    obstructing = [cycle for cycle in cycles if cycle.obstructs]
    verb = "obstructs" if 1 in (len(obstructing), len(cycles)) else "obstruct"
    count = f"{len(obstructing):,} of {format_count(len(cycles), 'cycle')} {verb}"
    if not obstructing:
        return f"{count}; the worst misses by {cycles[0].degrees:.1f}°"
    misses = [f"{_name_path(each.agents, names)} by {each.degrees:.1f}°" for each in obstructing]
    return f"{count}: {join_words(misses)}"


def _name_path(agents: Sequence[int], names: Sequence[str]) -> str:
    return "–".join(names[agent] for agent in agents)
