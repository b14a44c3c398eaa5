"""The microcode of `TensorPurify`: one row for each product of an agent.

The rows repeat without a pause, and each repeat is a *period*. Each phase of an agent waits for the
results of the one before. The phases of several agents therefore share a period, as in a modulo
schedule, and each agent has its own registers. A row's *age* tells whose they are: that of the
agent which arrived so many periods ago.
"""

import enum
import functools
import itertools
from collections.abc import Iterator
from typing import NamedTuple

from tmesh.core.isa.packets import AXES
from tmesh_hw.layouts import struct
from tmesh_hw.tensor.shared.accumulator import Accumulator

#: An agent's registers: the components of its vectors, those plus the cross products, and a gain.
COMPONENTS = AXES * AXES
_VECTORS = range(COMPONENTS)
_CROSSED = range(COMPONENTS, 2 * COMPONENTS)
_GAIN = 2 * COMPONENTS

#: The bits of a register's number, and of an age.
REGISTER_BITS = 5
AGE_BITS = 3

#: The cycles from a row until its operands are chosen, until they reach the accumulator, and until
#: their sum is rounded.
CHOSEN = 4
ISSUED = CHOSEN + 2
ROUNDED = ISSUED + Accumulator.latency + 3

#: The cycles from `asks` to the first qubit, and from a qubit until its first number is stored.
LEAD = 12
_UNPACKED = 1

#: A row, with each field in the cycle in which it acts.
ROW = struct(
    a=REGISTER_BITS,
    b=REGISTER_BITS,
    read_age=AGE_BITS,
    takes_start=1,
    takes_slope=1,
    takes_unit=1,
    negates=1,
    continues=1,
    target=REGISTER_BITS,
    write_age=AGE_BITS,
    stores=1,
    loads=1,
    looks_up=1,
    checks=1,
    emits=1,
    asks=1,
    ends=1,
)


class _Operand(enum.Enum):
    """An operand that no register holds. Its value is the field that selects it."""

    START = "takes_start"  #: the gain at the start of the last norm's segment
    SLOPE = "takes_slope"  #: its change up to the next; the other factor is the norm's place
    UNIT = "takes_unit"


class _Term(NamedTuple):
    a: int | _Operand
    b: int | _Operand
    negates: bool = False


class _Sum(NamedTuple):
    terms: list[_Term]
    result: dict[str, int]  #: the fields that dispose of it


def _list_phases() -> dict[str, list[_Sum]]:
    """List the sums of `tmesh.core.tensor.golden.purify.purify`, phase by phase."""
    interpolation = [_Term(_Operand.START, _Operand.UNIT), _Term(_Operand.SLOPE, _GAIN)]
    gain = [_Sum(interpolation, _store(_GAIN))]
    return {
        "norm": [_Sum([_Term(n, n) for n in _VECTORS], {"looks_up": 1, "checks": 1})],
        "gain": gain,
        "scale": [_Sum([_Term(n, _GAIN)], _store(n)) for n in _VECTORS],
        "cross": list(_list_cross_products()),
        "second norm": [_Sum([_Term(n, n) for n in _CROSSED], {"looks_up": 1})],
        "second gain": gain,
        "second scale": [_Sum([_Term(n, _GAIN)], {"emits": 1}) for n in _CROSSED],
    }


def _list_cross_products() -> Iterator[_Sum]:
    def locate(vector: int, part: int) -> int:
        return AXES * (vector % AXES) + part % AXES

    for n, (i, k) in enumerate(itertools.product(range(AXES), repeat=2)):
        terms = [
            _Term(n, _Operand.UNIT),
            _Term(locate(i + 2, k + 1), locate(i + 1, k + 2)),
            _Term(locate(i + 2, k + 2), locate(i + 1, k + 1), negates=True),
        ]
        yield _Sum(terms, _store(_CROSSED[n]))


def _store(register: int) -> dict[str, int]:
    return {"stores": 1, "target": register}


#: The order of the phases in a period. Each gain is interpolated before the next norm is looked up.
_ORDER = "norm", "cross", "gain", "second norm", "second scale", "scale", "second gain"


class PurifyProgram(NamedTuple):
    """The rows of a period, and the ages of an agent at three of its events."""

    rows: list[dict[str, int]]
    checked_age: int  #: when its flag is known
    emitted_age: int  #: when its first new number leaves
    latency: int  #: the cycles from its first qubit until its first new number is rounded


@functools.cache
def build_program() -> PurifyProgram:
    """Schedule the phases. All times count from the start of the period in which an agent comes."""
    phases = _list_phases()
    lengths = [sum(len(each.terms) for each in phases[name]) for name in _ORDER]
    slots = dict(zip(_ORDER, itertools.accumulate(lengths, initial=0), strict=False))
    period = sum(lengths)
    rows: list[dict[str, int]] = [{} for _ in range(period)]

    def put(time: int, **fields: int) -> None:
        row = rows[time % period]
        assert not row.keys() & fields.keys(), f"two operations need {fields} at once"
        row.update(fields)

    # The new numbers need no register, so the next agent's are stored in their cycles.
    loaded = slots["second scale"] + ROUNDED
    arrival = loaded - _UNPACKED
    put(arrival - LEAD, asks=1)
    put(period - 1, ends=1)
    for time, register in enumerate(_VECTORS, loaded):
        put(time, loads=1, write_age=time // period, **_store(register))

    ready = loaded + 1
    finished: dict[str, int] = {}
    for name, sums in phases.items():
        time = ready + (slots[name] - ready) % period
        for terms, result in sums:
            for term in terms:
                put(time, read_age=time // period)
                for side, operand in ("a", term.a), ("b", term.b):
                    if isinstance(operand, _Operand):
                        put(time + CHOSEN, **{operand.value: 1})
                    else:
                        put(time, **{side: operand})
                put(time + CHOSEN + 1, negates=term.negates, continues=term is not terms[-1])
                time += 1
            rounded = time - 1 + ROUNDED
            put(rounded, **result)
            if "stores" in result:
                put(rounded, write_age=rounded // period)
            finished.setdefault(name, rounded)
        ready = rounded + 1
    assert ready < period << AGE_BITS, "an agent's registers are reused too early"
    emitted = finished["second scale"]
    return PurifyProgram(rows, finished["norm"] // period, emitted // period, emitted - arrival)
