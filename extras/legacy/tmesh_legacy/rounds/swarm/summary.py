"""Summarising a finished run of *rounds* as its `Result`."""

import itertools
from collections.abc import Collection

import numpy as np

from tmesh.consensus.finality import Certificate
from tmesh.core.numeric import FloatArray
from tmesh.simulation.swarm.result import Suspect
from tmesh_legacy.rounds.adversaries import kind
from tmesh_legacy.rounds.agent.records import Record, RecordKind
from tmesh_legacy.rounds.agent.statement import Statement
from tmesh_legacy.rounds.certificate import mark_run
from tmesh_legacy.rounds.swarm.result import Result
from tmesh_legacy.rounds.swarm.sampler import Sampler
from tmesh_legacy.rounds.swarm.world import RoundsSwarm


def summarise_run(swarm: RoundsSwarm, sampler: Sampler, cycles: int | None) -> Result:
    """Build the `Result` of a finished simulation of *rounds*.

    `cycles` is the number of clock cycles that the device used, or None if it counts none.
    """
    simulation, places = swarm.simulation, range(len(swarm.decisions))
    honest = {number: simulation.agents[number] for number in swarm.honest}
    outcomes = np.full(swarm.roster.members.shape, -1)
    certificates = dict[tuple[int, int], Certificate]()
    for place, (number, agent) in itertools.product(places, honest.items()):
        if (certificate := agent.certificates.get(swarm.decisions[place].id)) is not None:
            outcomes[place, number] = certificate.outcome
            certificates.setdefault((place, certificate.outcome), certificate)
    proofs = {author: proof for agent in honest.values() for author, proof in agent.proofs.items()}
    states = [state for agent in honest.values() for state in agent.deliberations.values()]
    stated = [_average_openings(swarm, place, proofs) for place in places]
    runner_up, leader = np.sort(stated[0])[-2:]
    return Result(
        device=swarm.device.info.device,
        seed=swarm.seed,
        fraction_bits=swarm.genesis.rules.f,
        decisions=tuple(swarm.decisions),
        members=swarm.roster.members,
        opinions=np.stack([swarm.read_opinions(place) for place in places]),
        outcomes=outcomes,
        preferred=swarm.preferred,
        stated=np.array([int(np.argmax(mean)) for mean in stated]),
        margin=float((leader - runner_up) / swarm.genesis.rules.cap),
        byzantine=swarm.byzantine,
        suspects=Suspect.list_all(swarm.kinds, simulation.exposed),
        wrongly_excluded=tuple(sorted(proofs.keys() - swarm.kinds)),
        proofs=tuple(proofs[author] for author in sorted(proofs)),
        hypergraph=_collect_statements(swarm),
        failed=dict(simulation.failed),
        genesis=swarm.genesis,
        certificates=tuple(mark_run(each, swarm.genesis.id) for each in certificates.values()),
        statements=np.array(simulation.statements),
        depths=np.array(simulation.depths),
        generations=max((state.starts for state in states), default=0),
        epochs=max((state.epoch for state in states), default=1),
        tombstones=sum(len(state.voter.tombstones) for state in states),
        frames=swarm.network.frames,
        deliveries=simulation.deliveries,
        bytes=dict(simulation.bytes),
        seconds=swarm.network.now,
        signed=simulation.keys.signed,
        checked=simulation.keys.checked,
        spent=simulation.spent,
        cycles=cycles,
        clock_hz=swarm.device.info.clock_hz,
        refused=sum(agent.refused for agent in honest.values()),
        glued=tuple(sampler.glued),
        positions=swarm.positions,
        links=tuple(sampler.read_links()),
        partitions=tuple((cut.start, cut.end) for cut in swarm.scenario.partitions),
        history=tuple(sampler.history),
        snapshots=tuple(sampler.snapshots),
    )


def _collect_statements(swarm: RoundsSwarm) -> tuple[Statement, ...]:
    records = map(Record.decode, itertools.chain(*swarm.simulation.journals))
    signed = (Statement.decode(r.body) for r in records if r.kind == RecordKind.STATEMENT)
    # An equivocator's journal lacks its second statements, but its listeners checked them.
    checked = (entry.statement for entry in swarm.memo.entries.values())
    return tuple({statement.id: statement for statement in (*signed, *checked)}.values())


def _average_openings(swarm: RoundsSwarm, place: int, excluded: Collection[int]) -> FloatArray:
    """Return the probability of each outcome of a decision, averaged over the agents' evidence.

    `place` is the decision's index in the run. Agents in `excluded` are left out. Byzantine agents
    that are not excluded contribute the evidence that they state, even if it is false.
    """
    beliefs, wanted = swarm.beliefs[place].copy(), swarm.plot.wanted[swarm.decisions[place].id]
    for agent, name in swarm.kinds.items():
        beliefs[agent] = kind(name).believe(beliefs[agent].tolist(), wanted)
    counted = swarm.roster.members[place].copy()
    counted[list(excluded)] = False
    return np.asarray(beliefs[counted].mean(axis=0))
