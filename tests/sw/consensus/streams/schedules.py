"""Seeded adversarial schedules of streams. Each has a spell of trouble, and then a timely network.

`python -m tests.sw.consensus.streams.schedules RUNS [FIRST_SEED]` prints the seeds that break a
promise, and what happened in all runs. Its odd seeds track with the toy filter.
"""

import contextlib
import dataclasses
import itertools
import random
import sys
import time
from collections import Counter, defaultdict
from functools import partial
from unittest import mock

import cbor2
import networkx as nx

from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import StreamName
from tmesh.consensus.streams.items import OPENING_HEAD, REFERENCE, TickItem
from tmesh.fusion import Point, encode_evidence
from tmesh.simulation.adversaries.stream_liars import STREAM_LIARS, StreamLiar

from .harness import make_genesis
from .oracle import (
    MAX_AGE,
    MAX_BYTES,
    TickOracle,
    find_first_proposer,
    split_opening,
    split_proposal,
)
from .toy_filter import TrackingSwarm, treat_points_as_trails

#: Periods of trouble, and those after it within which all honest agents must share a certificate.
#: All restarts together may add a second, as their agents skip the ticks up to a stored bound.
TROUBLE, RECOVERY = 7, 10

LIES = [encode_evidence(Point([lie, lie]), 0) for lie in (0, 1e6)]

#: A replayer follows the protocol, but records it for `WatchedSwarm.replay`.
LIARS = STREAM_LIARS | {"replayer": StreamLiar}
ROLES = ["none", "dead", "relay", "relay", "replayer", *LIARS, *5 * ["trickster"]]


class Trickster(StreamLiar):
    """Forges, withholds, hurries, replays and garbles at random. `heard` is what all liars got."""

    def __init__(self, rng, heard, *identity):
        super().__init__(*identity)
        self.rng, self.heard, self.vigour = rng, heard, rng.choice([0.1, 0.3, 0.6])
        self.distant = rng.choice([0, 127])
        self.tricks = Counter()  # by tick: without a limit, two tricksters incite each other

    def receive(self, message, source, now):
        self.heard += [message] * (len(message) < 1000)
        return super().receive(message, source, now)

    def forge(self, to, item):
        rng, body = self.rng, item.body
        if rng.random() > self.vigour:
            return body
        if rng.random() < 0.3:
            return None
        if item.form == Form.OPENING:
            return body[:8] + rng.choice([0, 1 << 62]).to_bytes(8) + rng.choice([b"", *LIES])
        if item.form == Form.PROPOSAL:  # without one opening, or with one twice
            at = REFERENCE.size * rng.randrange(len(body) // REFERENCE.size)
            return body[:at] + rng.choice([b"", body[-REFERENCE.size :]]) + body[at:][36:]
        return rng.randbytes(len(body))

    def tamper(self, to, message):
        rng = self.rng
        if rng.random() < self.vigour / 2:
            items = (item._replace(signature=bytes(64)) for item in message.items)
            message = message._replace(items=tuple(items))
        yield from super().tamper(to, message._replace(distant=rng.choice([0, self.distant])))
        tick = max((tracker.tick for tracker in self.trackers.values()), default=0)
        if rng.random() > self.vigour or self.tricks[tick] > 10:
            return
        self.tricks[tick] += 1
        trick = rng.choice(["hurry", "hurry", "junk", "replay", "replay", "ask", "long"])
        if trick == "replay" and self.heard:
            yield rng.choice(self.heard)
        elif trick == "ask":
            yield message._replace(items=(), held=(0, 0, 0)).encode()
        elif trick == "long":
            item = TickItem(Form.OPENING, to, bytes(8000), bytes(64))
            yield message._replace(items=(item,) * rng.choice([1, 2, 16])).encode()
        else:
            if trick == "junk":
                message = message._replace(stream=StreamName(rng.randbytes(2), 5000))
            message = message._replace(tick=message.tick + rng.choice([1, 1, 2, 9, 1 << 40]))
            body = OPENING_HEAD.pack(rng.choice([0, 0, 5]), rng.choice([0, 1 << 60])) + rng.choice(
                LIES
            )
            yield message._replace(items=(self.sign_item(message, Form.OPENING, body),)).encode()


class TrackTrickster(Trickster):
    """Also states and names old or invented checkpoints, and serves false ones."""

    def forge(self, to, item):
        rng = random.Random(item.body)  # a lie can be certified only if all get the same
        if item.form == Form.ATTEST or rng.random() < 0.4:
            return super().forge(to, item)
        held = [n for relay in self.relays.values() for n in relay.checkpoints.certificates]
        newest = max(held, default=0)
        number = rng.choice([0, *held[-3:], newest + 1])
        if item.form == Form.PROPOSAL:
            return b"".join(split_proposal(item.body)[0]) + number.to_bytes(8) * bool(number)
        if rng.random() < 0.5:
            return item.body
        statement = b"\0" + number.to_bytes(8) + rng.choice([b"\0", b"\1"])
        return item.body[:16] + statement * bool(number) + split_opening(item.body)[1]

    def tamper(self, to, message):
        yield from super().tamper(to, message)
        relay = self.relays.get(message.stream.id)
        if relay and (newest := relay.checkpoints.newest) and self.rng.random() < self.vigour:
            false = dataclasses.replace(relay.checkpoints.certificates[newest], number=newest + 1)
            yield b"\2" + message.stream.id + false.number.to_bytes(8) + false.encoded

    def tamper_checkpoint(self, to, message):
        data = message.encode()
        return self.rng.choice([[data], [], [data[:-1]]]) if message.certificate else [data]


class WatchedSwarm(TrackingSwarm):
    """One generation of a schedule, under the eyes of an oracle."""

    def __init__(self, rng, stream, heard, happened, previous, tracks):
        size = rng.choice([4, 4, 4, 4, 4, 4, 4, 5, 5, 7])
        odd = rng.sample(range(size), (size - 1) // 3)
        role = rng.choice(ROLES)
        trickster = TrackTrickster if tracks else Trickster
        kind = partial(trickster, rng, heard) if role == "trickster" else LIARS.get(role)
        mesh = draw_mesh(rng, size, odd if kind or role == "dead" else [])
        if role == "relay" and rng.random() < 0.5:  # each message passes an idle agent
            mesh = nx.star_graph([odd[0], *(a for a in range(size) if a != odd[0])])
        genesis = make_genesis(size, sorted(map(sorted, mesh.edges)), previous)
        liars = dict.fromkeys(odd if kind else (), kind)
        options = {"seed": rng.random(), "genesis": genesis, "generation": int(bool(previous))}
        super().__init__(liars=liars, **options)
        self.stream, self.happened, self.role = stream, happened, role
        self.signers = [a for a in self.honest if role == "none" or a not in odd]
        self.present = [a for a in range(size) if role != "dead" or a not in odd]
        self.idle = odd if role == "relay" else []
        self.hops = nx.diameter(mesh.subgraph(set(self.present) - set(liars)))
        name = stream.resource, stream.microseconds
        self.oracle = TickOracle(genesis, *name, liars, genesis.keys.verify_uncached)
        self.certified, self._judged, self._last = defaultdict(set), set(), {}
        happened.update([role, f"{size} agents", *["relayed"] * (self.hops > 1)])
        for computer in self.computers:
            computer.clock_rate = rng.uniform(0.98, 1.02)
        self.interval = rng.choice([0.5, 1.5, 2.5]) * stream.period if tracks else None
        self.is_doubtful = tracks and rng.random() < 0.5

    def _collapse(self, reports, faults, start):
        verdict = super()._collapse(reports, faults, start)
        self.oracle.note_value(verdict.encoded)
        return verdict

    def _act(self, computer, effects):
        for message in {getattr(effect, "message", None) for effect in effects} - {None}:
            self.oracle.note_message(computer.signer.author, message, self.now)
            self.happened["fetch"] += message[0] == 2
        super()._act(computer, effects)

    def deliver(self, source, target, message):
        if len(message) <= MAX_BYTES or target not in self.honest:
            super().deliver(source, target, message)
            return
        self.happened["long message"] += 1
        with mock.patch.object(cbor2, "loads", wraps=cbor2.loads) as loads:
            super().deliver(source, target, message)
        if any(call.args[0] == message for call in loads.call_args_list):
            self.oracle.note_decoding(target, message)

    def start(self, number, stream):
        if stream == self.stream and stream.id not in self.computers[number].agent.trackers:
            self._last[number] = 0, 0
            self.oracle.note_start(number)
        super().start(number, stream)

    def note(self, agent, event):
        estimate = getattr(event, "estimate", event)
        if agent not in self.honest or estimate.stream != self.stream:
            return
        super().note(agent, event)
        if getattr(event, "fresh", None) or getattr(event, "certificate", None):
            opened = estimate.opened / self.computers[agent].clock_rate
            self.oracle.note_fresh(agent, estimate.number, opened)
        if not hasattr(event, "certificate"):
            if (event.number, event.count) <= self._last[agent]:
                self.oracle.breaches.append(f"agent {agent}: its ticks do not rise")
            self._last[agent] = event.number, event.count
            self.happened["repeat"] += event.count > 0
        elif certificate := event.certificate:
            self.certified[certificate.number].add(agent)
            self.happened["certificate"] += 1
            self.oracle.note_delivery(agent, certificate.number, certificate.verdict.encoded)
            if (verdict := certificate.verdict).checkpoint and verdict.start:
                self.happened["checkpoint" if verdict.answer.tracked else "new track"] += 1
            if certificate.encoded not in self._judged:
                self._judged.add(certificate.encoded)
                self.oracle.note_certificate(certificate.encoded)

    def switch_on(self, agent):
        if agent in self.idle:
            self.boot(agent)
        else:
            self.launch([agent], self.stream)

    def restart(self, agent):
        self.kill(agent)
        self.call_at(self.now + self.rng.random() * self.stream.period, partial(self.revive, agent))

    def revive(self, agent):
        if self.computers[agent].agent is None:
            self.switch_on(agent)

    def perturb(self):
        rng, links, period = self.rng, self.links, self.stream.period
        event = rng.choice(["restart", "restart", "restarts", "partition", "loss", "delay", "slow"])
        event = rng.choice([event, event, event, "heal", "stop and start", "pause"])
        self.happened[event] += 1
        agent = rng.choice(self.present)
        if event.startswith("restart"):
            for agent in rng.sample(self.present, len(self.present) - 1 if event[-1] == "s" else 1):
                self.restart(agent)
        elif event == "partition":
            links.apart = {agent for agent in self.present if rng.random() < 0.4}
        elif event == "loss":
            links.loss = rng.choice([0.1, 0.3, 0.6])
        elif event == "delay":
            links.jitter = rng.choice([0.3, 1, 3]) * period
        elif event == "slow":
            self.computers[agent].collapse_seconds = rng.uniform(0, 2) * period
        elif event == "pause":
            self.freeze(agent, rng.random() * period)
        elif event == "heal":
            self.calm()
        elif self.computers[agent].agent and agent not in self.idle:
            self.computers[agent].agent.stop(self.stream)
            self.start(agent, self.stream)

    def calm(self):
        """Make the network timely: two delays across the mesh fit a third of the period."""
        links, hop = self.links, self.stream.period / 6 / self.hops
        links.apart, links.loss, links.delay, links.jitter = set(), 0, 0.4 * hop, 0.4 * hop
        for computer in self.computers:
            computer.collapse_seconds = 0

    def start_alone(self):
        """Start one robot many times while all others are off."""
        agent = self.rng.choice(self.signers)
        self.happened["starts alone"] += 1
        for _ in range(20):
            self.switch_on(agent)
            self.run(1.1 * self.stream.period)
            self.kill(agent)

    def replay(self):
        """Keep up to f robots away for long. The liars then show them the first missed ticks."""
        rng, period = self.rng, self.stream.period
        victims = rng.sample(self.honest, rng.randint(1, len(self.oracle.liars)))
        absence = rng.choice(["off", "killed", "cut off", "paused"])
        self.happened[f"replay to {absence}"] += 1
        for agent in set(self.present) - set(victims if absence == "off" else ()):
            self.switch_on(agent)
        self.run(1.5 * period)
        first = 2 + round(1 / period) if absence == "killed" else 3
        away = (first + MAX_AGE + 2) * period
        self.tape, self.links.apart = [], set() if absence == "paused" else set(victims)
        for victim in victims:
            if absence == "killed":
                self.kill(victim)
            elif absence == "paused":
                self.freeze(victim, away)
        self.run(away)
        self.links.apart = rng.choice([set(), set(victims)])
        for victim in victims:
            self.switch_on(victim)
        for tick in (first, first + 1):
            self.replay_tick(tick, victims)
        self.tape = None

    def replay_tick(self, tick, victims):
        """Repeat a tick's items. The liars sign receipts for the victims' new openings."""
        liars, items = sorted(self.oracle.liars), self.list_taped(tick)
        items = [i for i in items if i.form != Form.PROPOSAL or i.author not in liars]
        for victim in victims:
            self.send_items(liars[0], victim, tick, items, self.stream)
        self.run(self.stream.period / 2)
        openings = {item.author: item for item in self.list_taped(tick, Form.OPENING)}
        openings = [item for item in openings.values() if not any(item.body[:8])]
        for victim in victims if openings else ():
            receipts = [self.sign_proposal(liar, tick, openings, self.stream) for liar in liars]
            self.send_items(liars[0], victim, tick, [*items, *openings, *receipts], self.stream)
        self.run(self.stream.period / 2)

    def flash_streams(self):
        """Let one member or all run many short streams, one after the other."""
        members = [agent for agent in self.present if agent not in self.idle]
        members = self.rng.choice([members, self.rng.sample(members, 1)])
        self.happened["many streams"] += 1
        count = self.rng.choice([9, 18])
        for number, agent in itertools.product(range(count), members):
            flash = partial(self.flash, agent, StreamName.of(f"short {number}", 200))
            self.call_at(self.now + 5 * self.stream.period * number / count, flash)

    def suffer(self):
        rng, period = self.rng, self.stream.period
        self.calm()
        if self.role == "replayer":
            self.replay()
        elif rng.random() < 0.1:
            self.start_alone()
        for agent in self.present:
            is_late = rng.random() < 0.15
            self.happened["late start"] += is_late
            start = rng.random() * period * (TROUBLE if is_late else 1)
            self.call_at(self.now + start, partial(self.switch_on, agent))
        for _ in range(rng.randint(1, 5)):
            self.call_at(self.now + rng.uniform(1, TROUBLE - 1) * period, self.perturb)
        if rng.random() < (0.5 if self.idle else 0.05):
            self.call_at(self.now + 1.5 * period, self.flash_streams)
        self.run(TROUBLE * period)

    def recover(self):
        """Check that certificates come again, then at each honest turn and at the right pace."""
        period, size, signers = self.stream.period, len(self.computers), set(self.signers)
        self.calm()
        self.run(period)
        self.certified.clear()
        deadline = self.now + RECOVERY * period + 1
        while not any(agents >= signers for agents in self.certified.values()):
            if self.now > deadline:
                return ["no certificates on a timely network"]
            self.run(period)
        self.run(period)  # an agent that has just caught up may not be awaited yet
        first = max(self._last[agent][0] for agent in signers) + 1
        self.run(1.25 * (size + 1) * period)
        breaches = [
            f"tick {tick} of an honest proposer is not certified"
            for tick in range(first, first + size)
            if find_first_proposer(tick, size) in signers and self.certified[tick] < signers
        ]
        for agent in signers:
            (_, early), *_, (_, late) = self.estimates[agent]
            seconds = (late.opened - early.opened) / self.computers[agent].clock_rate
            if not -0.4 < seconds / period - 0.96 * (late.number - early.number) < 0.3 * size:
                breaches.append(f"agent {agent}: its ticks are hurried or stalled")
            values = [c.verdict for c in self.list_certificates(agent, self.stream)]
            if self.interval and not any(
                value.checkpoint or value.start != values[0].start for value in values
            ):
                breaches.append(f"agent {agent}: its track stalls")
            for now, _, certificate in self.settled[agent]:
                if certificate and not self.is_plausible(certificate, now):
                    breaches.append(f"agent {agent}: {certificate} is stale or false")
        return breaches

    def is_plausible(self, certificate, now):
        """Tell whether a value lies among the honest evidence of the last few periods."""
        if not certificate.backed:
            return bool(self.oracle.liars)  # their abstentions count among the n − f openings
        (agent, measured), oldest = certificate.value, now - 3 * self.stream.period
        is_fresh = oldest < measured <= now and oldest < certificate.time <= now + 1e-6
        return is_fresh and min(self.signers) <= agent <= max(self.signers)

    def check_memory(self):
        authors = len(self.present if self.happened["many streams"] else self.oracle.liars)
        for agent in filter(None, (self.computers[agent].agent for agent in self.honest)):
            relays = agent.relays.values()
            if len(relays) > 1 + 16 * authors or any(len(relay.pools) > 10 for relay in relays):
                return ["memory grows"]
        return []


def draw_mesh(rng, size, faulty):
    """Draw all links, or else so few that only the agents without a fault stay connected."""
    mesh = nx.complete_graph(size)
    links = list(itertools.combinations(range(size), 2))
    for link in rng.sample(links, rng.choice([0, 0, 2, len(links)])):
        mesh.remove_edge(*link)
        if not nx.is_connected(mesh) or not nx.is_connected(mesh.subgraph(mesh.nodes - faulty)):
            mesh.add_edge(*link)
    return mesh


def play(seed, tracks=False):
    """Play one schedule. Return its broken promises, and the counts of its events."""
    with treat_points_as_trails() if tracks else contextlib.nullcontext():
        return play_generations(seed, tracks)


def play_generations(seed, tracks):
    rng, heard, happened, breaches, previous = random.Random(seed), [], Counter(), [], b""
    stream = StreamName.of("where", rng.choice([1, 2, 2, 3, 3, 10]))
    generations = rng.choice([1, 1, 1, 1, 2])
    happened["change of members"] += generations - 1
    for generation in range(generations):  # the liars can replay all that they heard in the first
        swarm = WatchedSwarm(rng, stream, heard, happened, previous, tracks)
        swarm.suffer()
        if generation == generations - 1:
            breaches += swarm.recover()
        breaches += swarm.oracle.breaches + swarm.check_memory()
        previous = swarm.genesis.id
    return breaches, +happened


def main():
    runs, first = int(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else 0
    bad, happened, began = [], Counter(), time.process_time()
    for seed in range(first, first + runs):
        breaches, events = play(seed, tracks=bool(seed % 2))
        happened += events
        if breaches:
            bad.append(seed)
            print(f"seed {seed}: {breaches[:3]}, {dict(events)}", flush=True)
    print(f"{runs} schedules, {len(bad)} broke a promise: seeds {bad[:20]}")
    print(f"processor seconds of a schedule: {(time.process_time() - began) / runs:.3f}")
    print(", ".join(f"{name} {count}" for name, count in sorted(happened.items())))
    return len(bad) > 0


if __name__ == "__main__":
    sys.exit(main())
