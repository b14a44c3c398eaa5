"""The numbering of slots, which depends on the lanes of the running pass."""

from collections.abc import Callable
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.hdl import ValueLike

from tmesh.core.config import CoreConfig
from tmesh.core.isa import relax_records
from tmesh_hw.relax.formats import slots_layout


def _by_pass(config: CoreConfig, sweep: Any, function: Callable[[int], ValueLike]) -> Value:
    """Return `function` of the bits that number a lane in the pass of `sweep`."""
    narrow, wide = (relax_records.count_lanes(config, each) for each in (True, False))
    return Mux(sweep.narrow, *(function(lanes.bit_length() - 1) for lanes in (narrow, wide)))


def count_lanes(config: CoreConfig, sweep: Any) -> Value:
    """Return the number of lanes in the pass of `sweep`."""
    return _by_pass(config, sweep, lambda bits: 1 << bits)


def to_body(config: CoreConfig, sweep: Any, slot: Value) -> Value:
    """Return the body that `slot` holds."""
    return _by_pass(config, sweep, slot.shift_right)


def to_lane(config: CoreConfig, sweep: Any, slot: Value) -> Value:
    """Return the lane of `slot`."""
    return _by_pass(config, sweep, lambda bits: slot[:bits])


def spread_link(m: Module, config: CoreConfig, sweep: Any, link: Any, begins: Value) -> Any:
    """Return the slots of `link` in one lane after another, from the cycle after `begins`.

    The result has the members of `slots_layout`. `link` is read only while `begins` is high.
    """
    slots, left = Signal(slots_layout(config)), Signal(range(config.relax_lanes))
    targets, bodies = [*slots.ends, *slots.radios], [*link.ends, *link.radios]
    lane_bits = (config.relax_lanes - 1).bit_length()
    with m.If(begins):
        m.d.sync += [slots.valid.eq(1), left.eq(count_lanes(config, sweep) - 1)]
        for target, body in zip(targets, bodies, strict=True):
            m.d.sync += target.eq(_by_pass(config, sweep, body.shift_left))
    with m.Elif(left != 0):
        m.d.sync += left.eq(left - 1)
        m.d.sync += [each.eq(Cat((each + 1)[:lane_bits], each[lane_bits:])) for each in targets]
    with m.Else():
        m.d.sync += slots.valid.eq(0)
    return slots
