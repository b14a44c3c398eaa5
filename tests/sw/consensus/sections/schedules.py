"""Whole agents under an adversarial scheduler: `make sections`.

A seed draws 4 to 7 members, a mesh, Byzantine agents and evidence. During a storm, the scheduler
delays, loses and copies messages, fires timers early, slows collapses and restarts agents. Random
loss seldom leaves a lock without a certificate, so it also withholds drawn topics from drawn
agents. Messages are timely afterwards, and every honest agent must get a certificate.

A quarter as many further runs aggregate their votes. In a tenth as many, of either sort, agents
broadcast frames of a drawn size, and some hold false lists of neighbours. In a tenth of all runs,
agents begin with members that they count as absent. Odd seeds propose by hashes. A fiftieth as many
are `sieges`. A tenth as many decide rival transactions, across partitions.

For speed, a keyed hash stands in for Ed25519, and `StandIn` for BLS.
"""

import contextlib
import hashlib
import itertools
import random
import sys
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Any
from unittest import mock

import cbor2

from tmesh.consensus.seam import Persist, SetTimer
from tmesh.consensus.sections import Collapse, Excluded, Slot, aggregator, offers
from tmesh.consensus.sections.fragments import FRAGMENT_TAG, Reassembly
from tmesh.consensus.sections.frame import decode_frame, encode_frames
from tmesh.consensus.sections.items import Item
from tmesh.consensus.sections.message import MAX_MESSAGE_BYTES, Gossip
from tmesh.consensus.sections.notes import Quorum, Tally, decode_note
from tmesh.consensus.sections.proposal import Listing, encode_proposal
from tmesh.consensus.sections.quick_turns import QuickTurns
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bls import Scheme
from tmesh.fusion import Point, Transaction
from tmesh.simulation.adversaries.colluders import COLLUDERS, Colluder, Collusion

from .harness import HOP, STAND_IN, Host, Swarm
from .oracle import ATTEST, COMMIT, EXHIBIT, OPENING, PROPOSAL, Oracle, require


class Usurper(Colluder):
    """Ignores locks as a proposer. It proposes its section, or a random part of it."""

    def forge(self, to: int, slot: Slot, item: Item) -> bytes | None:
        if item.topic.form != PROPOSAL or slot.id not in self.instances:
            return item.body
        rng, section = self.collusion.rng, self.instances[slot.id].section.items
        share = rng.choice([1, 1, 0.7, 0.3])
        return encode_proposal(Listing.of_section([i for i in section if rng.random() < share]))


class SumForger(Colluder):
    """Claims votes that it lacks, places that it does not have, and quorums of the wrong form."""

    def tamper(self, to: int, gossip: Gossip) -> Iterable[bytes]:
        notes = tuple(self._forge_note(decode_note(note)).encode() for note in gossip.notes)
        return [gossip._replace(notes=notes).encode()]

    def _forge_note(self, note: Tally | Quorum) -> Tally | Quorum:
        rng = self.collusion.rng
        if isinstance(note, Quorum):
            return note._replace(form=rng.choice([ATTEST, COMMIT]))
        claimed = rng.choice([0, rng.getrandbits(len(self.genesis.keys))])
        parts = tuple(part._replace(signers=part.signers | claimed) for part in note.aggregates)
        return note._replace(depth=rng.choice([note.depth, 0, 1]), aggregates=parts)


LIARS = {**COLLUDERS, "usurper": Usurper, "sum-forger": SumForger}

#: Without frames, a liar about links is the kind `evidence`.
KINDS = [name for name, kind in COLLUDERS.items() if not kind.joint_lie]
KINDS += 3 * ["twins", "usurper"]

#: Simulated seconds after the storm in which a run must end.
PATIENCE = 60

ITEM_RECORD = 18


@contextlib.contextmanager
def swap_signatures() -> Iterator[None]:
    def sign_hash(signer: Signer, message: bytes) -> bytes:
        return hashlib.blake2b(message, key=signer.swarm + bytes([signer.author])).digest()

    def verify_hash(keys: KeySet, author: int, message: bytes, signature: bytes) -> bool:
        return signature == hashlib.blake2b(message, key=keys.swarm + bytes([author])).digest()

    with (
        mock.patch.object(Signer, "sign", sign_hash),
        mock.patch.object(KeySet, "verify", verify_hash),
    ):
        yield


def draw_sparse_links(
    honest: list[int], liars: list[int], rng: random.Random
) -> list[tuple[int, int]]:
    """Draw a tree of the honest agents with one more link, and two links for each liar."""
    pairs = [(agent, rng.choice(honest[:i])) for i, agent in enumerate(honest) if i]
    pairs += [(liar, agent) for liar in liars for agent in rng.sample(honest, 2)]
    return sorted({(min(pair), max(pair)) for pair in [*pairs, rng.sample(honest, 2)]})


def make_evidence(entry: Any) -> Any:
    if isinstance(entry, str):
        return {entry: 0.6, "north": 0.4}
    if isinstance(entry, tuple):
        return Transaction(*entry)
    return None if entry is None else Point([entry])


class Schedule(Swarm):
    """One drawn run. The twin of agent a has the host number a + n."""

    beat = 0.25

    def __init__(self, seed: int, scheme: Scheme | None = None) -> None:
        rng = self.rng = random.Random(seed)
        size = self.size = rng.choices([4, 5, 6, 7], [14, 2, 1, 3])[0]
        members, faults = rng.sample(range(size), size), (size - 1) // 3
        liars = members[: faults - (rng.random() < 0.1)]
        self.honest = members[len(liars) :]
        links = draw_sparse_links(self.honest, liars, rng) if rng.random() < 0.5 else None
        self.witnesses = rng.choice([1, faults + 1])
        rules = {"window": 0.1, "delta": 0.08, "beat": self.beat, "witnesses": self.witnesses}
        super().__init__(size, links=links, scheme=scheme, **rules)
        # With short trees, flooding and later epochs begin during the storm.
        self.tree_beats = rng.choice([0, aggregator.TREE_BEATS]) if scheme else 0
        self.storm = rng.choice([0, 1, 1.5, 2, 2, 3])
        self.loss, self.crashes = rng.choice([0, 0, 0.05, 0.3]), rng.choice([0, 0.05, 0.15])
        self.withholding = {OPENING: 0.25, ATTEST: 0.3, COMMIT: 0.8, PROPOSAL: 0.1, EXHIBIT: 0.2}
        self.withheld = dict[tuple[int, ...], bool]()
        self.features = {"sparse mesh" if links else "complete mesh"}
        collusion = Collusion({liar: self.signers[liar] for liar in liars}, rng)
        collusion.frame_bytes = self.frame_bytes
        for liar in liars:
            kind = rng.choice(KINDS + 4 * ["sum-forger"] if scheme else KINDS)
            self.features.add(f"kind {kind}")
            if kind == "twins":
                self.hosts[liar + size] = Host(self.make_agent(liar))
            else:
                self.hosts[liar] = Host(LIARS[kind](self.genesis, liar, collusion))
        self.slots = [Slot(str(seed), n) for n in range(4 if rng.random() < 0.04 else 1)]
        self.oracles = [self._draw_question(slot) for slot in self.slots]
        self.has_absent = seed % 10 == 7
        for agent in self.honest if self.has_absent else ():
            absent = rng.getrandbits(size) & ~(1 << agent)
            self.hosts[agent].agent._scope.absent = absent

    def _draw_entries(self) -> tuple[Sequence[Any], Sequence[Any]]:
        """Return the entries from which honest agents draw their evidence, and two lies."""
        if self.rng.random() < 0.75:
            return range(100), [-500, 500]
        return self.rng.choice([["east"], ["east", "west"]]), ["north", "west"]

    def _draw_question(self, slot: Slot) -> Oracle:
        rng = self.rng
        truths, lies = self._draw_entries()
        evidence = {agent: rng.choice(truths) for agent in self.honest}
        if rng.random() < 0.2:
            evidence |= dict.fromkeys(self.honest[rng.randint(self.witnesses, self.size) :])
        for number, host in self.hosts.items():
            if number in evidence:
                stated = make_evidence(evidence[number])
                if stated is not None:  # on disk before the storm, so that it is never late
                    super().carry_out(number, host.agent.believe(slot, stated))
                is_caller = number == self.honest[0] or rng.random() < 0.6
                if is_caller:
                    self.call_later(rng.uniform(0, 0.05), self.call, number, "open", slot, stated)
                self.call_later(self.storm + 1, self.call, number, "open", slot, stated)
            elif isinstance(host.agent, Colluder):
                true, false = make_evidence(rng.choice(truths)), make_evidence(rng.choice(lies))
                self.call_later(0, self.call, number, "open_with_lie", slot, true, false)
            else:
                false = make_evidence(lies[number // self.size])
                self.call_later(0, self.call, number, "open", slot, false)
        return Oracle(self.size, evidence)

    def carry_out(self, number: int, effects: Sequence[Any]) -> None:
        if number not in self.honest:
            super().carry_out(number, effects)
            return
        # Crashes matter most beside a write.
        chance = self.crashes * (1 if Persist in map(type, effects) else 0.05)
        is_killed = self.now < self.storm and self.rng.random() < chance
        done = effects[: self.rng.randint(0, len(effects))] if is_killed else effects
        for effect in done:
            super().carry_out(number, [effect])
            if isinstance(effect, Persist) and effect.record[0] == ITEM_RECORD:
                _, slot_number, body = cbor2.loads(effect.record[33:])
                self.oracles[slot_number].see_batch(number, *cbor2.loads(body), [effect.record])
        if is_killed:
            self.features.add("restart")
            if 0 < len(done) < len(effects):
                self.features.add("restart between two effects")
            self.restart_agent(number)

    def choose_duration(self, number: int, effect: SetTimer | Collapse) -> float:
        seconds = super().choose_duration(number, effect)
        if self.now >= self.storm:
            return seconds
        if isinstance(effect, Collapse):
            return self.rng.choice([0, 0, 0, 0, 0.1, 0.6])
        return seconds * self.rng.choice([0.1, 0.5, 1, 1, 1.5])

    def send_message(self, source: int, to: int, message: bytes) -> None:
        rng, delays = self.rng, [HOP]
        if source in self.honest:
            message = self._intercept(source, to, message)
        if self.now < self.storm:
            copies = 0 if rng.random() < self.loss else 1 + (rng.random() < 0.05)
            delays = [rng.random() * (1 if rng.random() < 0.05 else 0.03) for _ in range(copies)]
        author = source % self.size
        if author + self.size in self.hosts and to % 2 != source // self.size:
            return  # each twin talks to half of the swarm, and hears all of it
        for receiver, delay in itertools.product((to, to + self.size), delays):
            if receiver in self.hosts:
                self.call_later(delay, self.call, receiver, "receive", message, author)

    def _intercept(self, source: int, to: int, message: bytes) -> bytes:
        """Show an honest message to the oracle, and return as much of it as may arrive."""
        fields = cbor2.loads(message)
        for batch in fields[8]:
            self.oracles[fields[2]].see_batch(source, batch, self.hosts[source].records)
        for note in fields[12:]:
            self.oracles[fields[2]].see_note(cbor2.loads(note))
        if self.now < self.storm and (fields[8] or fields[9] or fields[12:]):
            return self._withhold_topics(to, fields)
        return message

    def _withhold_topics(self, to: int, fields: list[Any]) -> bytes:
        def is_withheld(form: int, epoch: int, body: bytes = b"") -> bool:
            key = (to, form, int.from_bytes(body) if form == OPENING else epoch)
            if form == OPENING and self.now > 0.6:
                return False
            return self.withheld.setdefault(key, self.rng.random() < self.withholding.get(form, 0))

        fields[8] = [batch for batch in fields[8] if not is_withheld(*batch[:3])]
        if fields[9] and is_withheld(*cbor2.loads(fields[9])[3:5]):
            fields[9] = b""
        fields[12:] = [note for note in fields[12:] if not is_withheld(decode_note(note).form, 1)]
        return cbor2.dumps(fields)

    def run_and_judge(self) -> set[str]:
        """Return the features of the run. Raises `Violation`."""
        hosts = [self.hosts[agent] for agent in self.honest]

        def is_done() -> bool:
            return all(len(host.agent.certificates) == len(self.slots) for host in hosts)

        # With such small quotas, four slots already rotate and displace each other.
        with (
            mock.patch.multiple(offers, OFFERED_SLOTS=1, QUOTA=2),
            mock.patch.object(aggregator, "TREE_BEATS", self.tree_beats),
        ):
            self.run_until(self.storm + PATIENCE, is_done)
        require(is_done(), "no end")
        for slot, oracle in zip(self.slots, self.oracles, strict=True):
            for agent in self.honest:
                self._judge_agent(agent, slot, oracle)
            locks = oracle.list_quorums(ATTEST)
            commits = [e for (form, e), votes in oracle.bodies.items() if form == COMMIT and votes]
            features = {
                "several slots": slot.number,
                "values differ in epoch 1": len(set(oracle.bodies[ATTEST, 1].values())) > 1,
                "commit after epoch 1": max(commits) > 1,
                "commits in several epochs": len(commits) > 1,
                "locks of two values": len({digest for _, digest in locks}) > 1,
            }
            self.features |= {name for name, holds in features.items() if holds}
        return self.features

    def _judge_agent(self, agent: int, slot: Slot, oracle: Oracle) -> None:
        value = self.hosts[agent].agent.certificates[slot.id].verdict
        oracle.check_value(value.digest, value.result, value.backed)
        is_timely = not self.storm and self.genesis.links is None and len(self.slots) == 1
        for request in self.list_effects(agent, Collapse):
            if request.token.startswith(slot.id):
                oracle.check_section(set(request.reports), is_timely and not self.has_absent)
                if is_timely and self.has_absent and len(request.reports) < len(self.honest):
                    self.features.add("absent member skipped")
        for exclusion in self.list_effects(agent, Excluded):
            require(exclusion.proof.author not in self.honest, "honest agent excluded")
            self.features.add("fraud proof")


class RadioSchedule(Schedule):
    """A run whose agents broadcast. In the smallest frames, every item needs fragments."""

    beat = 0.03

    def __init__(self, seed: int, scheme: Scheme | None = None) -> None:
        self.frame_bytes = random.Random(-seed).choice([64, 116, 1106, 1106])
        self._reassembly = Reassembly()
        super().__init__(seed, scheme)
        self.features.add(f"broadcast in {self.frame_bytes} bytes")
        for host in self.hosts.values() if seed % 3 == 2 else ():
            self.features.add("false lists of neighbours")
            for neighbour in range(self.size):
                host.agent.note_neighbours(neighbour, self.rng.getrandbits(self.size))

    def run_and_judge(self) -> set[str]:
        take_turn = QuickTurns._take_turn

        def note_turn(turns: QuickTurns, reason: Any, retries: int) -> None:
            self.features.add(f"quick turn: {reason.name.lower()}")
            if retries:
                self.features.add("quick turn after a reservation")
            take_turn(turns, reason, retries)

        with mock.patch.object(QuickTurns, "_take_turn", note_turn):
            return super().run_and_judge()

    def _intercept(self, source: int, to: int, message: bytes) -> bytes:
        is_fragment = message.startswith(FRAGMENT_TAG)
        frame = self._reassembly.add(message, source) if is_fragment else message
        if frame is None:
            return message
        gossip = decode_frame(frame, self.size)
        sent = gossip.encode()
        if (passed := super()._intercept(source, to, sent)) == sent:
            return message
        rest = Gossip.decode(passed, self.size)
        gossip = gossip._replace(items=rest.items, certificate=rest.certificate, notes=rest.notes)
        return b"".join(encode_frames(gossip, self.size, MAX_MESSAGE_BYTES))


class TransactionSchedule(Schedule):
    """A run in which liars back two rival transactions, and the storm splits the swarm."""

    def __init__(self, seed: int, scheme: Scheme | None = None) -> None:
        super().__init__(seed, scheme)
        self._side = self.rng.sample(self.honest, self.rng.randrange(len(self.honest)))
        self._split = sorted(self.rng.uniform(0, self.storm) for _ in range(2))

    def _draw_entries(self) -> tuple[Sequence[Any], Sequence[Any]]:
        names = self.rng.choice(["a", "aab", "ab"])
        beliefs = self.rng.choice([[0.55, 0.9], [0.55, 0.9], [0.1, 0.45], [0.3, 0.5, 0.7]])
        return [*itertools.product(names, beliefs)], [("a", self.rng.choice([0, 1])), ("b", 1)]

    def send_message(self, source: int, to: int, message: bytes) -> None:
        start, end = self._split
        crosses = {source, to} <= {*self.honest} and (source in self._side) != (to in self._side)
        if crosses and start < self.now < end:  # liars reach both sides
            self.features.add("transaction across a partition")
            self._intercept(source, to, message)
        else:
            super().send_message(source, to, message)

    def _judge_agent(self, agent: int, slot: Slot, oracle: Oracle) -> None:
        super()._judge_agent(agent, slot, oracle)
        value = self.hosts[agent].agent.certificates[slot.id].verdict
        if value.kind == "transaction":
            self.features.add(f"transaction: {value.result.verdict}")


def run_schedules(
    count: int, first: int = 0, scheme: Scheme | None = None, kind: type[Schedule] = Schedule
) -> Counter[str]:
    """Run consecutive seeds, and count the runs with each feature."""
    counts = Counter[str]()
    with swap_signatures():
        for seed in range(first, first + count):
            try:
                counts.update(kind(seed, scheme).run_and_judge())
            except Exception as error:
                error.add_note(f"seed {seed}")
                raise
    return counts


if __name__ == "__main__":
    count, first = [*map(int, sys.argv[1:]), 0][:2]
    for total, scheme, votes in (count, None, "single"), (-(-count // 4), STAND_IN, "aggregate"):
        started = time.process_time()
        counts = run_schedules(total, first, scheme)
        counts += run_schedules(total // 10, first, scheme, RadioSchedule)
        counts += run_schedules(total // 10, first, scheme, TransactionSchedule)
        for feature, runs in sorted(counts.items()):
            print(f"{runs:7,}  {feature}")
        all_runs = total + 2 * (total // 10)
        each = f"{1000 * (time.process_time() - started) / all_runs:.0f} ms each"
        print(f"{all_runs:7,}  schedules with {votes} votes and without a violation, {each}")
    from .sieges import run_sieges

    slots, share = run_sieges(total := -(-count // 50), first)
    print(f"{total:7,}  sieges: {slots:,} decisions, the slowest in {share:.0%} of its deadline")
