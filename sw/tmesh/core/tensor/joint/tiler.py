"""The driver of TILES. It sends each call whole, so joint states stay on the chip."""

import functools
import itertools
from collections.abc import Iterator

import numpy as np

from tmesh.core.isa.commands import Command
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.channel import Packet, cut_orders, cut_packets
from tmesh.core.tensor.chip import ChannelDriver
from tmesh.core.tensor.commands import PASS_BITS, Pass, TileRun
from tmesh.core.tensor.golden.joint import IDENTITY, Gates
from tmesh.core.tensor.host import TunedTensor
from tmesh.core.tensor.joint.hyperedges import list_batches
from tmesh.core.tensor.joint.layout import PassPlan
from tmesh.core.tensor.sweeper import STEPS_PER_PACKET
from tmesh.core.tensor.tuned.pass_plans import plan_circuit

#: A tile takes as long as two steps, and a packet must end as soon as one of sweeps.
_TILES_PER_PACKET = STEPS_PER_PACKET // 2

#: The columns of an array of runs.
_KIND, _OPERATOR, _AXIS, _MASK, _FIRST, _LAST, _LINE, _QUBIT = range(len(TileRun._fields))

#: These passes name a stored qubit, so each hyperedge needs a run of its own.
_SEPARATE = Pass.PAIR, Pass.JOIN, Pass.NORMALISE


class TileDriver(ChannelDriver):
    """Gives the bits of `tmesh.core.tensor.golden.joint` on a tensor engine.

    A call is refused if any run has a flag, since a clipped result might depend on the layout.
    """

    def run_gates(self, gates: Gates, states: IntArray) -> tuple[IntArray, bool]:
        qubits = states.ndim - 1
        block = 4 ** (qubits - 1)
        self._require_room(states=block)
        size = self.config.tensor_states // block
        plan = plan_circuit(gates, qubits)
        single = plan.runs

        @functools.cache
        def plan_batch(count: int) -> list[Packet]:
            runs = single.copy()
            runs[:, _LAST] = (runs[:, _LAST] + 1) * count - 1
            reads = cut_orders(Command.GET_STATES, count * block)
            return [*self._cut_runs(runs, plan.operators), *reads]

        quads = states.reshape(len(states), block, 4)
        packets: list[Packet] = []
        for start in range(0, len(quads), size):
            batch = quads[start : start + size]
            packets += cut_packets(Command.PUT_STATES, batch.reshape(-1, 4))
            packets += plan_batch(len(batch))
        results = self._channel.exchange(packets)
        length = len(single) + size * block  # a batch's notes, and then its states
        replies = [results[start : start + length] for start in range(0, len(results), length)]
        self._require_range(not any(reply[: len(single)].any() for reply in replies))
        mixed = np.concatenate([reply[len(single) :] for reply in replies]).reshape(states.shape)
        return mixed.transpose(0, *plan.places + 1), False

    def run_hyperedges(
        self, gates: Gates, states: IntArray, hyperedges: IntArray, repeats: int
    ) -> tuple[IntArray, bool]:
        plan = PassPlan(gates, len(set(itertools.chain(*gates.pairs))))
        plan.add_splits(gates.members, identity=len(gates.pairs))
        self._require_room(states=len(states) + plan.block)
        start = self.config.tensor_states - len(states)  # the qubits lie at the memory's end
        size = start // plan.block

        repeat_runs = functools.cache(functools.partial(_repeat_runs, plan))
        batches = []
        for rows in list_batches(hyperedges, len(states), size):
            runs, owners = repeat_runs(len(rows))
            addresses = start + hyperedges[rows][owners[:, None], runs[:, _LINE:]]
            batches.append(np.hstack([runs[:, :_LINE], addresses]))
        operators = np.concatenate([plan.operators, IDENTITY[None]])
        sweep = list(self._cut_runs(np.concatenate(batches), operators))
        packets = itertools.chain(
            cut_packets(Command.PUT_STATES, states, address=start),
            itertools.chain.from_iterable(itertools.repeat(sweep, repeats)),
            cut_packets(Command.GET_STATES, states[:, :0], address=start),
        )
        results = self._channel.exchange(packets)
        if has_flag := results[: -len(states)].any():
            # A hyperedge that vanishes is bad input, and only the host can name it.
            TunedTensor(self.config).run_hyperedges(gates, states, hyperedges, repeats)
        self._require_range(not has_flag)
        return results[-len(states) :], False

    def _cut_runs(self, runs: IntArray, operators: IntArray) -> Iterator[Packet]:
        """Yield the packets of `runs`. Their `operators` load in pages that fill the memory."""
        size = self.config.tensor_operators
        stores = [
            list(cut_packets(Command.PUT_OPERATORS, operators[start : start + size].reshape(-1, 4)))
            for start in range(0, len(operators), size)
        ]
        pages, runs[:, _OPERATOR] = np.divmod(runs[:, _OPERATOR], size)
        runs[:, _MASK] %= self.config.tensor_states
        stretches = np.cumsum(runs[:, _LAST] + 1) // _TILES_PER_PACKET
        cuts = 1 + np.flatnonzero(np.diff(pages) | np.diff(stretches))
        for start, end in itertools.pairwise([0, *cuts.tolist(), len(runs)]):
            if start == 0 or pages[start] != pages[start - 1]:
                yield from stores[pages[start]]
            yield from cut_packets(Command.TILES, runs[start:end])


def _repeat_runs(plan: PassPlan, count: int) -> tuple[IntArray, IntArray]:
    """Return the runs for a batch of `count` hyperedges, and the first hyperedge of each run."""
    runs = plan.tabulate_runs()
    is_separate = np.isin(runs[:, _KIND] % (1 << PASS_BITS), _SEPARATE)
    runs[~is_separate, _LAST] = (runs[~is_separate, _LAST] + 1) * count - 1
    sources, owners = np.nonzero(is_separate[:, None] | (np.arange(count) == 0))
    runs = runs[sources]
    runs[:, _FIRST] += owners * plan.block
    return runs, owners
