"""A core before the golden model of an engine, which records the host's packets."""

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices import attach_core
from tmesh.core.devices.client import PacketClient
from tmesh.core.devices.connection import Connection
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa.commands import Command
from tmesh.support.errors import LinkError
from tmesh_robots.units import find_units


class ModelledEngine(Connection):
    """A connection with its `core` and that core's `units`. `sent` has the last headers."""

    name = "modelled engine"

    def __init__(self, config: CoreConfig) -> None:
        super().__init__(config)
        self.engine, self.client = EngineModel(config), PacketClient(config, self._exchange)
        self.sent, self.exchanges, self.is_cut = [], 0, False
        self.client.identify()
        self.core = attach_core(self)
        self.units = find_units(self.core)

    def close(self) -> None:
        pass

    def count_records(self, command: Command) -> list[int]:
        return [last + 1 for code, last in self.sent if code == command]

    def _exchange(self, words, last, answers):
        packets = np.split(words, np.flatnonzero(last) + 1)[:-1]
        self.sent = [(sent.flat[0] & 0xFF, sent.flat[1]) for sent in packets]
        self.exchanges += 1
        replies = np.concatenate(list(map(self.engine.execute, packets)))
        if self.is_cut:
            raise LinkError("the replies were lost")
        return replies
