"""Tells the stages of the protocol on density matrices, for a question with `stages = true`."""

import textwrap
from collections.abc import Iterator, Sequence

import numpy as np

from tmesh.cli.report.plurals import format_count, inflect_noun, join_words
from tmesh.fusion.density.stages import Cycle, Stages
from tmesh.simulation.swarm.result import Answer, SectionResult
from tmesh.support.text import escape_controls

#: The equation of one step of gossip.
STEP = "ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†)"


def format_stages(result: SectionResult, answer: Answer, columns: int) -> str:
    """Return a paragraph for each stage of a certified answer, or "" if none were recorded."""
    if not (answer.fused and (stages := answer.fused.stages)):
        return ""
    paragraphs = {
        "1. States: an agent's frame is three qubits ρ, one for each axis": (
            _tell_states(answer, stages)
        ),
        f"2. Gossip: {STEP}, at both ends of each link": _tell_gossip(stages),
        "3. Sheaf check: a global section needs each cycle to compose to the identity": (
            _tell_sheaf_check(answer, stages)
        ),
        "4. Collapse: an agent gets its frame if the entropy is below ε": (
            _tell_collapse(answer, stages)
        ),
        "5. Certificate: a quorum signs the digest of the frames": _tell_votes(result, answer),
    }
    lines = textwrap.wrap(" ".join(_tell_swarm(result, answer)), columns)
    for title, rows in paragraphs.items():
        lines += ["", title]
        for name, text in rows:
            lead = f"   {name:17}"
            lines += textwrap.wrap(
                escape_controls(text), columns, initial_indent=lead, subsequent_indent=" " * 20
            )
    return "\n".join(lines)


def _tell_swarm(result: SectionResult, answer: Answer) -> Iterator[str]:
    yield f"{len(result.byzantine):,} agents look for a common frame, on {result.device}."
    if liars := [escape_controls(answer.table.names[liar.agent]) for liar in result.suspects]:
        verb = "is" if len(liars) == 1 else "are"
        yield f"{inflect_noun(len(liars), 'Agent')} {join_words(liars)} {verb} Byzantine."
    for start, end in result.partitions:
        if start < min(end, result.seconds):
            yield f"The network splits at {start:g} s" + (
                f", and heals at {end:g} s." if end <= result.seconds else "."
            )


def _tell_states(answer: Answer, stages: Stages) -> Iterator[tuple[str, str]]:
    assert answer.fused is not None
    links, unmatched = len(stages.links.pairs), len(answer.fused.unmatched)
    others = f", and {unmatched:,} that an end omits or contradicts" if unmatched else ""
    rotations = f"the rotations of {format_count(links, 'link')}{others}"
    yield "reports", f"{answer.fused.witnesses:,} signed, with {rotations}"
    fitting = f"{np.count_nonzero(stages.gossiped):,} of the links"
    yield "qubits", f"{3 * len(stages.frames):,}, from the host's first guess, which fits {fitting}"


def _tell_gossip(stages: Stages) -> Iterator[tuple[str, str]]:
    yield "sweeps", f"{max(stages.sweeps, default=0):,}, over the links that fit"
    if stages.snapshots:
        first, *_, last = stages.measure_coherence()
        yield "coherence", f"{first:.6f} → {last:.6f}, where 1 means equal Bloch vectors"
        first, *_, last = stages.read_entropies().mean(axis=1)
        yield "mean entropy", f"{first:.6f} → {last:.6f} nat"


def _tell_sheaf_check(answer: Answer, stages: Stages) -> Iterator[tuple[str, str]]:
    names, pruned = answer.table.names, stages.links.select_links(~stages.kept).list_links()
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


def _tell_collapse(answer: Answer, stages: Stages) -> Iterator[tuple[str, str]]:
    if entropies := stages.final_entropies.values():
        yield "entropy", f"at most {max(entropies):.6f} nat, in the neighbours' predictions"
    if not stages.kept.all():
        unpruned = stages.measure_unpruned_entropies().max()
        yield "unpruned", f"{unpruned:.6f} nat, if the pruned links predicted too"
    yield "ε", f"{stages.entropy_limit:.6f} nat, for a tolerance of {stages.tolerance_degrees:g}°"
    yield "frames", f"{len(answer.value or ()):,} of {len(answer.table.names):,} agents get one"


def _tell_votes(result: SectionResult, answer: Answer) -> Iterator[tuple[str, str]]:
    certificate = answer.certificate
    assert certificate is not None
    yield "digest", certificate.verdict.digest.hex()[:32]
    signers = f"{certificate.signers.bit_count():,} of {len(result.byzantine):,} agents"
    yield "signed by", f"{signers}, in {len(certificate.encoded):,} bytes"
    first, last = min(answer.decided_at.values()), max(answer.decided_at.values())
    yield "held after", f"{first:,.3f} s by the first honest agent, {last:,.3f} s by the last"


def _name_path(agents: Sequence[int], names: Sequence[str]) -> str:
    return "–".join(names[agent] for agent in agents)
