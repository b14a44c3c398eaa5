"""A simulator of netlists whose cells have delays, so that its toggles include glitches."""

import heapq
from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.support.compiled import compiled
from tmesh.support.errors import SimulationError
from tmesh_hw.asic.library import find_cell
from tmesh_hw.asic.netlist import Netlist
from tmesh_hw.asic.simulator import LOGIC, GateSimulator
from tmesh_lab.asic.placement import CAPACITANCE


def list_delays(netlist: Netlist, lengths: FloatArray) -> dict[str, float]:
    """Return the ns of each net's driver, at the load of its pins and of its wire."""
    delays = {}
    for net, length in zip(netlist.nets, lengths, strict=True):
        ends = (name.split(":") for name in net.pins)
        driver, *loads = (find_cell(netlist.cells[cell].kind).pins[pin] for cell, pin in ends)
        load = CAPACITANCE * length + sum(pin.capacitance for pin in loads)
        delays[net.name] = driver.delay + driver.resistance * load
    return delays


class TimedSimulator(GateSimulator):
    """A `GateSimulator` that replays each cycle's logic with the `delays` of its nets.

    Delays are inertial: a cell swallows a pulse that is shorter than its delay. The clock is ideal.
    """

    def __init__(
        self, layouts: tuple[Any, Any], netlist: Netlist, delays: dict[str, float]
    ) -> None:
        self._replayed: tuple[Any, ...] = ()
        super().__init__(layouts, netlist)
        self._delays = np.array([delays.get(net, 0.0) for net in self.nets])
        self._replayed = self._arrays[4].copy(), self._values.copy(), self.toggles.copy()

    def wait(self, clocks: int) -> None:
        """Run `clocks` cycles with the present inputs."""
        for _ in range(clocks):
            if self._replayed:
                _replay(self._values, self._delays, *self._arrays[:4], *self._replayed)
                _, values, toggles = self._replayed
                if not np.array_equal(values, self._values):
                    raise SimulationError("the netlist settles at other bits with delays")
                np.maximum(self.toggles, toggles, out=self.toggles)  # the replay has no clocks
            super().wait(1)


@compiled
def _replay(settled: Any, delays: Any, *arrays: Any) -> None:
    """Give registers and inputs their `settled` values, and propagate that through the logic."""
    kinds, tables, starts, sinks, state, values, toggles = arrays
    changed = np.flatnonzero(settled != values)
    events = [(delays[net], net) for net in changed if net >= len(kinds) or kinds[net] != LOGIC]
    heapq.heapify(events)
    due = np.full(len(values), np.inf)
    for time, net in events:
        due[net] = time
    while events:
        time, net = heapq.heappop(events)
        if due[net] != time:
            continue
        due[net] = np.inf
        values[net] ^= 1
        toggles[net] += 1
        for sink in sinks[starts[net] : starts[net + 1]]:
            node = np.int64(sink >> 3)
            if kinds[node] != LOGIC:
                continue
            state[node] ^= 1 << (sink & 7)
            if np.int64(tables[node] >> np.uint64(state[node])) & 1 == values[node]:
                due[node] = np.inf
            elif due[node] == np.inf:
                due[node] = time + delays[node]
                heapq.heappush(events, (due[node], node))
