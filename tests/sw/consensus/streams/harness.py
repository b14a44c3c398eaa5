"""Swarms that run streams in simulated time, with a record of all that they sign and report."""

import functools
import hashlib
import random
from collections import defaultdict

from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.streams import Estimate, StreamName
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.core.devices import open_device
from tmesh.fusion import Point
from tmesh.simulation.streams import Computer, StreamSimulation

WHERE = StreamName.of("where", 10)

open_model = functools.cache(lambda: open_device("model"))
derive_signer = functools.cache(lambda seed: Signer.simulated(0, seed))


def compute_tag(key, message):
    return hashlib.blake2b(message, key=key).digest()


class CheapKeys(KeySet):
    """Checks keyed hashes in place of signatures. The liars of these tests forge none."""

    def verify_uncached(self, author, message, signature):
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
    return Genesis(public, (size - 1) // 3, links, None, previous, sections=SectionRules(**rules))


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
        self._sensing = set()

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
