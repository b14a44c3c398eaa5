"""A simulator of netlists that counts the toggles of each net.

It is driven by events, so cells behind a stopped clock cost no time. Cells have no delay.
"""

import functools
import re
from typing import Any

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.support.compiled import compiled
from tmesh.support.errors import SimulationError
from tmesh_hw.asic.library import find_cell
from tmesh_hw.asic.netlist import Netlist
from tmesh_hw.vendor.sg13g2 import BITS, ROWS, SRAM
from tmesh_sim.payload_rows import fields, pack, unpack

#: The kinds of nodes. A node drives the net of its number, and a macro has one for each port.
LOGIC, _GATE, _REGISTER, _PORT = range(4)

#: The pins of a macro's port that select the kind of access.
CONTROLS = ("MEN", "WEN", "REN")
_ADDRESS_BITS = (ROWS - 1).bit_length()
_BUSES = {"ADDR": _ADDRESS_BITS, "DIN": BITS, "BM": BITS, "DOUT": BITS}
_PORT_PINS = (*CONTROLS, *(f"{bus}[{n}]" for bus, bits in _BUSES.items() for n in range(bits)))


@functools.cache
def tabulate(function: str, inputs: tuple[str, ...]) -> list[int]:
    """Return the values of a Liberty expression. Input k is bit k of the list's index."""
    if not re.fullmatch(r"[\w\s!*&+^()]+", function):
        raise SimulationError(f"a cell has the unknown function {function!r}")
    code = function.translate(str.maketrans("!*+", "~&|"))
    rows = ({pin: n >> k & 1 for k, pin in enumerate(inputs)} for n in range(64))
    return [eval(code, {"__builtins__": {}}, row) & 1 for row in rows]


class GateSimulator:
    """Runs a `netlist` like a `VerilatedCore`. Registers and macros start with random bits.

    `layouts` are those of the input and output payloads. `toggles` counts the transitions of each
    net, whose index is in `nets`. At the index of a register's output, `unclocked` counts the
    transitions of its input while its clock is low. `accesses` counts the cycles of each macro's
    two ports, by the bits of `CONTROLS`.
    """

    def __init__(self, layouts: tuple[Any, Any], netlist: Netlist) -> None:
        self._i, self._o = map(fields, layouts)
        cells, rng = list(netlist.cells.values()), np.random.default_rng(0)
        nodes: list[tuple[str, int, list[str], list[int]]] = []  # net, kind, inputs, truth table
        for cell in (cells[n] for n in netlist.order if cells[n].kind != SRAM):
            pins = find_cell(cell.kind).pins
            inputs = tuple(sorted((p for p in pins if not pins[p].output), key="CLK".__ne__))
            (output,) = cell.pins.keys() - inputs
            kind, function = LOGIC, pins[output].function
            if output == "GCLK":
                kind, function = _GATE, "+".join(inputs[1:])
            elif cell.is_clocked:
                kind, function = _REGISTER, "D" if output == "Q" else "!D"
            sources = [cell.pins[pin] for pin in inputs]
            nodes.append((cell.pins[output], kind, sources, tabulate(function, inputs)))
        ports = [(cell.pins, side) for cell in cells if cell.kind == SRAM for side in "AB"]
        for n, (wired, side) in enumerate(ports):
            nodes.append((f"port{n}", _PORT, [wired[f"{side}_CLK"]], [0] * 64))
        self.nets = nets = {node[0]: n for n, node in enumerate(nodes)}

        def number(name: str) -> int:
            return nets.setdefault(netlist.copies.get(name, name), len(nets))

        self._pins = {
            port: np.array([number(f"{port}[{n}]" if bits > 1 else port) for n in range(bits)])
            for port, (_, bits) in netlist.ports.items()
        }
        wiring = [[number(wired[f"{side}_{pin}"]) for pin in _PORT_PINS] for wired, side in ports]
        loads = [(number(x), n << 3 | k) for n, it in enumerate(nodes) for k, x in enumerate(it[2])]
        sources, sinks = np.array(sorted(loads), np.uint32).T.copy()
        tables = np.packbits([node[3] for node in nodes], axis=1, bitorder="little")
        kinds = np.array([node[1] for node in nodes], np.uint8)
        self._values, counts = np.zeros(len(nets), np.uint8), np.zeros((2, len(nets)), np.int64)
        self.toggles, self.unclocked = counts
        self.accesses, self.cycles = np.zeros((len(ports), 8), np.int64), 0
        starts = np.searchsorted(sources, np.arange(len(nets) + 1)).astype(np.uint32)
        words = rng.integers(0, 2, (len(ports) // 2, ROWS, BITS), np.uint8)
        dirty = (np.arange(-(-len(nodes) // 8) * 8) < len(nodes)).astype(np.uint8)
        self._arrays = (
            *(kinds, tables.view(np.uint64)[:, 0].copy(), starts, sinks, np.zeros_like(kinds)),
            *(dirty, self._values, counts),
            *(np.array(wiring, np.int64).reshape(-1, len(_PORT_PINS)), words, self.accesses),
        )
        is_set = (kinds == _REGISTER) & (rng.random(len(kinds)) < 0.5)
        _settle(np.flatnonzero(is_set), *self._arrays)
        self._drive(m_axis_tready=1)
        self.wait(2)
        self._drive(aresetn=1)
        self.wait(2)

    def _drive(self, **ports: int) -> None:
        bits = ((net, x >> n) for p, x in ports.items() for n, net in enumerate(self._pins[p]))
        changed = [net for net, bit in bits if self._values[net] != bit & 1]
        _settle(np.array(changed, np.int64), *self._arrays)

    def _read(self, port: str) -> int:
        return sum(bit << n for n, bit in enumerate(self._values[self._pins[port]].tolist()))

    def wait(self, clocks: int) -> None:
        """Run `clocks` cycles with the present inputs."""
        for _ in range(2 * clocks):
            _settle(self._pins["aclk"], *self._arrays)
        self.cycles += clocks

    def run(self, inputs: IntArray, answers: int, patience: int) -> tuple[IntArray, int]:
        """Send the rows `inputs`; return that many `answers`, and the number of cycles taken.

        Raises `SimulationError` after `patience` cycles without a transfer.
        """
        words, replies = [pack(row, self._i) for row in inputs[::-1]], list[IntArray]()
        start = moved = self.cycles
        while words or len(replies) < answers:
            self._drive(s_axis_tvalid=bool(words), **({"s_axis_tdata": words[-1]} if words else {}))
            if words and self._read("s_axis_tready"):
                moved, _ = self.cycles, words.pop()
            if self._read("m_axis_tvalid"):
                moved = self.cycles
                replies.append(unpack(self._read("m_axis_tdata"), self._o))
            self.wait(1)
            if self.cycles - moved > patience:
                raise SimulationError(f"the netlist made no progress for {patience} cycles")
        self._drive(s_axis_tvalid=0)
        return np.array(replies[:answers]).reshape(answers, len(self._o)), self.cycles - start

    def close(self) -> None:
        """Do nothing: unlike Verilator's model, this one holds only arrays."""


@compiled
def _settle(first: Any, *arrays: Any) -> None:
    """Toggle the nets `first`, and propagate that until no register or macro sees a clock edge.

    A node's `state` has its inputs, and in bit 7 its last clock, or a clock gate's latch.
    """
    kinds, tables, starts, sinks, state, dirty, values, counts, wiring, words, accesses = arrays

    def toggle(net: int) -> None:
        values[net] ^= 1
        counts[0, net] += 1
        for k in range(starts[net], starts[net + 1]):
            node, pin = sinks[k] >> 3, sinks[k] & 7
            state[node] ^= 1 << pin
            dirty[node] = 1
            # An edge passes all clock gates before any register follows it, so bit 0 is up to date.
            if kinds[node] == _REGISTER and pin == 1:
                counts[1, node] += ~state[node] & 1

    due, eights = list(first), dirty.view(np.uint64)
    while due:
        for net in due:
            toggle(net)
        due, clocked = due[:0], due[:0]
        for eight in range(len(eights)):
            for node in range(8 * eight, 8 * eight + 8 * (eights[eight] != 0)):
                if not dirty[node]:
                    continue
                dirty[node], (held, inputs) = 0, divmod(np.int64(state[node]), 128)
                value = np.int64(tables[node] >> np.uint64(inputs)) & 1
                if kinds[node] == _GATE:
                    held = held if inputs & 1 else value
                    state[node], value = inputs | held << 7, held & inputs
                if kinds[node] >= _REGISTER:
                    state[node] = inputs | (inputs & 1) << 7
                    if inputs & 1 > held and kinds[node] == _PORT:
                        clocked.append(node - len(kinds) + len(wiring))
                    elif inputs & 1 > held and value != values[node]:
                        due.append(node)
                elif value != values[node]:
                    toggle(node)
        written = -1
        for port in clocked:
            bits, buses = values[wiring[port]], wiring[port, -3 * BITS :].reshape(3, BITS)
            accesses[port, bits[0] + 2 * bits[1] + 4 * bits[2]] += 1
            row = (bits[3 : -3 * BITS] << np.arange(_ADDRESS_BITS)).sum()
            word, place = words[port // 2, row], port // 2 * ROWS + row
            for bit in range(BITS * bits[0]):
                # A read of the word that the first port writes is undefined.
                if bits[2] and word[bit] ^ (place == written) != values[buses[2, bit]]:
                    due.append(buses[2, bit])
                if bits[1] and values[buses[1, bit]]:
                    word[bit] = values[buses[0, bit]]
            written = place if bits[0] and bits[1] else -1
