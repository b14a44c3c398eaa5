"""The parts that the loader and the storer share. Both rearrange a tile, one quad in each cycle."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from amaranth import Cat, Module, Signal, Value

from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.timetable import copy_bit


class Pick(NamedTuple):
    """One number that `shuffle_quads` takes from a delay line."""

    turn: Value  #: a pulse in the cycle before
    age: int  #: its quad's place in the line
    source: int  #: its place in that quad
    target: int  #: its place in the result


def shuffle_quads(m: Module, line: Sequence[Any], picks: Iterable[Pick]) -> Any:
    """Return a quad of numbers from the delay `line`. A place without a pick is zero."""
    turns: list[dict[tuple[int, int], list[Value]]] = [defaultdict(list) for _ in range(4)]
    for pick in picks:
        turns[pick.target][pick.age, pick.source].append(pick.turn)
    shuffled = Signal(QUAD)
    for number, choices in zip(shuffled, turns, strict=True):
        selects = [copy_bit(m, Cat(pulses).any()) for pulses in choices.values()]
        numbers = [line[age][source].as_unsigned() for age, source in choices]
        m.d.comb += number.eq(onehot_mux(selects, numbers))
    return shuffled


def delay_data(m: Module, value: Any, cycles: int) -> Any:
    """Return `value` that many `cycles` later, through registers without a reset."""
    return add_delays(m, value, cycles, reset_less=True)[-1]
