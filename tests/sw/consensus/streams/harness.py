"""Swarms that run streams in simulated time, with a record of all that they sign and report."""

import functools
import hashlib
import random
from collections import defaultdict

from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import Estimate, OtherRate, StreamName
from tmesh.consensus.streams.items import OPENING_HEAD, join_references
from tmesh.consensus.streams.message import TickMessage, decode_message
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.core.devices import open_core
from tmesh.fusion import Point
from tmesh.simulation.streams import Computer, StreamSimulation

WHERE = StreamName.of("where", 10)

open_model = functools.cache(lambda: open_core("model"))
derive_signer = functools.cache(lambda seed: Signer.simulated(0, seed))


def compute_tag(key, message):
    return hashlib.blake2b(message, key=key).digest()


class CheapKeys(KeySet):
    """Checks keyed hashes in place of signatures. The liars of these tests forge none."""

    checks = 0

    def verify_uncached(self, author, message, signature):
        CheapKeys.checks += 1
        return signature == compute_tag(self[author], self.swarm + message)


class CheapSigner(Signer):
    def __init__(self, author, genesis):
        self.author, self.swarm, self.key = author, genesis.id, genesis.keys[author]

    def sign(self, message):
        return compute_tag(self.key, self.swarm + message)


class Links:
    """A medium of 4 to 6 ms, whose loss, extra delay and cuts a test changes at any time."""

    def __init__(self, rng):
        self.rng, self.loss, self.delay, self.jitter, self.apart = rng, 0.0, 0.004, 0.002, set()
        self.messages = 0

    def transmit(self, source, target):
        self.messages += 1
        if (source in self.apart) != (target in self.apart) or self.rng.random() < self.loss:
            return []
        return [self.delay + self.jitter * self.rng.random()]


def make_genesis(size, links=None, previous=b"", *, is_real=False, **rules):
    keys = KeySet if is_real else CheapKeys
    public = keys.skip_curve_check([derive_signer(seed).public for seed in range(size)])
    sections = SectionRules(**rules)
    return Genesis(public, (size - 1) // 3, links, previous=previous, sections=sections)


class Swarm(StreamSimulation):
    """Agent a measures the point (a, time), unless a test replaces `measure`."""

    def __init__(self, size=7, links=None, liars=(), *, seed=0, genesis=None, generation=0):
        self.rng = random.Random(seed)
        self.links = Links(self.rng)
        genesis = genesis or make_genesis(size, links)
        computers = [Computer(self.make_signer(genesis, a)) for a in range(len(genesis.keys))]
        for agent, kind in dict(liars).items():
            computers[agent].agent_class = kind
        super().__init__(genesis, computers, self.links, open_model(), self.note, generation)
        self.honest = [agent for agent in range(len(computers)) if agent not in dict(liars)]
        #: By agent: (time, estimate), and (time, estimate, certificate or None).
        self.estimates, self.settled = defaultdict(list), defaultdict(list)
        #: (agent, notice) of each `OtherRate`.
        self.notices = []
        #: A list, if a test wants (source, target, decoded message) of each delivery.
        self.tape = None
        self._sensing, self._frozen_until, self._wakes = set(), defaultdict(float), (None, 0)

    @staticmethod
    def make_signer(genesis, agent):
        if isinstance(genesis.keys, CheapKeys):
            return CheapSigner(agent, genesis)
        return genesis.signer(agent, derive_signer(agent).secret)

    def note(self, agent, event):
        if isinstance(event, Estimate):
            self.estimates[agent].append((self.now, event))
        else:
            self.settled[agent].append((self.now, event.estimate, event.certificate))

    def measure(self, agent):
        return Point([agent, self.now])

    def launch(self, agents=None, stream=WHERE):
        """Boot agents that are off, and start a stream with a sensor of the same rate."""
        for agent in range(len(self.computers)) if agents is None else agents:
            if self.computers[agent].agent is None:
                self.boot(agent)
            self.start(agent, stream)
            if (agent, stream) not in self._sensing:
                self._sensing.add((agent, stream))
                self._sense(agent, stream)
        return self

    def _sense(self, agent, stream):
        self.update(agent, stream, self.measure(agent), max_age=10 * stream.period)
        self.call_at(self.now + stream.period, functools.partial(self._sense, agent, stream))

    def flash(self, agent, stream):
        """Run a stream for one opening, with evidence that claims to be newer than any other."""
        running = self.computers[agent].agent
        if running is not None and len(running.trackers) < 8:
            self.start(agent, stream)
            running.update(stream, Point([0, 0]), 1e9 + self.now, 1, self.now)
            self.call_at(self.now + 1.5 * stream.period, lambda: running.stop(stream))

    def freeze(self, agent, seconds):
        """Pause a process. Its clock runs on, and its messages wait in the socket."""
        self._frozen_until[agent] = self.now + seconds

    def deliver(self, source, target, message):
        if self.tape is not None and isinstance(decoded := decode_message(message), TickMessage):
            self.tape.append((source, target, decoded))
        self._call_awake(target, super().deliver, source, target, message)

    def _wake(self, computer, deadline):
        self._wakes = (deadline, self._wakes[1] + 1 if deadline == self._wakes[0] else 0)
        assert self._wakes[1] < 1000, "an agent's deadline does not advance"
        self._call_awake(computer.signer.author, super()._wake, computer, deadline)

    def _finish_collapse(self, computer, agent, job):
        self._call_awake(agent.me, super()._finish_collapse, computer, agent, job)

    def _call_awake(self, agent, function, *arguments):
        if self.now < self._frozen_until[agent]:
            self.call_at(self._frozen_until[agent], lambda: function(*arguments))
        else:
            function(*arguments)

    def _act(self, computer, effects):
        self.notices += [(computer.signer.author, e) for e in effects if isinstance(e, OtherRate)]
        super()._act(computer, effects)

    def list_taped(self, tick, form=None):
        """List the different items of a tick on the tape, the openings first."""
        items = {item for _, _, m in self.tape if m.tick == tick for item in m.items}
        items = sorted(items, key=lambda item: (item.form != Form.OPENING, item))
        return [item for item in items if form in (None, item.form)]

    def sign_opening(self, author, tick, count=0, *, stream=WHERE, time=0, report=b""):
        body = OPENING_HEAD.pack(count, time) + report
        return stream.sign_item(self.computers[author].signer, tick, Form.OPENING, body)

    def sign_proposal(self, author, tick, openings, stream=WHERE):
        signer = self.computers[author].signer
        return stream.sign_item(signer, tick, Form.PROPOSAL, join_references(openings))

    def send_items(self, source, target, tick, items, stream=WHERE):
        """Deliver items at once, each in a message of its own."""
        for item in items:
            self.deliver(source, target, TickMessage(stream, tick, 0, (item,)).encode())

    def bury(self, *agents):
        """Kill agents for good, and tell their neighbours, as a node's transport would."""
        for agent in agents:
            self.kill(agent)
        for number, computer in enumerate(self.computers):
            if computer.agent is not None:
                computer.agent.connect(self.genesis.neighbours[number] & ~bitmap(agents))

    def run(self, seconds):
        """Run on, and forget the earlier reports."""
        self.estimates.clear()
        self.settled.clear()
        self.run_until(self.now + seconds)
        return self

    def list_certificates(self, agent, stream=WHERE):
        return [c for _, e, c in self.settled[agent] if c is not None and e.stream == stream]

    def find_certified_share(self, agents=None):
        rows = [row for agent in agents or self.honest for row in self.settled[agent]]
        return sum(certificate is not None for *_, certificate in rows) / len(rows)
