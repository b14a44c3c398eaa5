"""The network of a schedule: unequal links, and a storm that loses, delays and copies messages."""

import itertools

from tmesh.consensus.seam import SetTimer
from tmesh.consensus.sections.items import OPENINGS
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.returns import PRESENCE

from .generations import ChangingSwarm
from .harness import DELTA, HOP

#: The delays of unequal links. A member waits Δ/2 for a vouched entry, so none is longer.
LINK_SECONDS = (0.02 * DELTA, 0.45 * DELTA)


class StormySwarm(ChangingSwarm):
    """A swarm whose messages and timers are unreliable until the time `storm`."""

    def __init__(self, rng, size, **options):
        super().__init__(size, **options)
        self.rng = rng
        #: The names of all that happens in this run.
        self.features = set()
        self.storm = rng.choice([0, 1, 2, 3])
        self.loss = rng.choice([0, 0, 0.05, 0.3])
        self.crashes = rng.choice([0, 0.01, 0.05])
        pairs = map(frozenset, itertools.combinations(range(self.size), 2))
        self.link_seconds = dict.fromkeys(pairs, HOP)
        if rng.random() < 0.7:
            self.features.add("unequal links")
            self.link_seconds = {pair: rng.uniform(*LINK_SECONDS) for pair in self.link_seconds}
        #: The agents that neither send nor hear anything.
        self.unplugged = set()
        #: The agents whose reports and presence never leave them.
        self.withholding = set()

    def send_message(self, source, to, message):
        if source in self.withholding:
            gossip = Gossip.decode(message, self.size)
            own = ((OPENINGS, source), (PRESENCE, source))
            items = tuple(item for item in gossip.items if (item.topic, item.author) not in own)
            message = gossip._replace(items=items).encode()
        super().send_message(source, to, message)

    def transmit(self, source, to, hear, message):
        if {source, to} & self.unplugged:
            return
        rng = self.rng
        author = source % self.size
        delays = [self.link_seconds[frozenset({author, to})]]
        if self.now < self.storm:
            copies = 0 if rng.random() < self.loss else 1 + (rng.random() < 0.05)
            delays = [rng.random() * (1 if rng.random() < 0.05 else 0.03) for _ in range(copies)]
        for receiver, delay in itertools.product((to, to + self.size), delays):
            if receiver in self.hosts:
                self.call_later(delay, self._deliver, self.genesis, hear, receiver, message, author)

    def _deliver(self, genesis, hear, receiver, message, author):
        if genesis is self.genesis and receiver not in self.unplugged:  # a handover ends all links
            hear(receiver, message, author)

    def choose_duration(self, number, effect):
        seconds = super().choose_duration(number, effect)
        if self.now >= self.storm:
            return seconds
        if isinstance(effect, SetTimer):
            return seconds * self.rng.choice([0.1, 0.5, 1, 1, 1.5])
        return self.rng.choice([0, 0, 0, 0, 0.1, 0.6])

    def choose_step_delay(self):
        return self.rng.choice([0, 0, 0.05]) if self.now < self.storm else 0
