"""The work of the tuned RELAX on links and bodies, in int32. See `relax.golden.relax`."""

import functools
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.support.compiled import inlined
from tmesh_robots.lanes import Lanes, load, maximum, minimum, read, store, write
from tmesh_robots.relax.commands import (
    BIAS,
    COORDINATES,
    FRACTION_BITS,
    HEADING,
    HEADING_BITS,
    OCTAVE,
    PLACE_BITS,
    X,
    Y,
    Z,
)
from tmesh_robots.relax.golden.logarithms import (
    ANGLE_BITS,
    MAX_SCALE,
    MIN_SCALE,
    SINE_BITS,
    cosine,
    sine,
)
from tmesh_robots.relax.golden.relax import (
    ARM_BITS,
    LOSS_SCALE,
    MOMENTUM_BITS,
    SHIFT_BITS,
    SUM_BITS,
    TURN_BITS,
)
from tmesh_robots.relax.tuned.rows import (
    OCTAVE_SHIFT,
    SIGN_SHIFT,
    UNIT_BITS,
    Index,
    limit,
    log_one_plus,
    to_mantissa,
    zero_like,
)
from tmesh_robots.relax.tuned.short_lanes import gather, log_small, narrow, round_off, widen

Waves = npt.NDArray[np.int32]

#: Headings and angles wrap after a whole turn. An angle is the upper bits of a heading.
_HEADING_MASK, _ANGLE_MASK = (1 << HEADING_BITS) - 1, (1 << ANGLE_BITS) - 1
_ANGLE_SHIFT = HEADING_BITS - ANGLE_BITS

#: An entry of `Waves` has the cosine in its lower half, and the sine in its upper half.
_HALF_BITS, _LOWER_HALF = 16, 0xFFFF


def define_state(width: int) -> np.dtype[np.void]:
    """Return the type of a body's state, for `width` hypotheses."""
    return np.dtype(
        [
            ("coordinates", np.int32, (COORDINATES, width)),
            ("momenta", np.int32, (COORDINATES, width)),
            ("cos", np.int32, width),  # of its heading
            ("sin", np.int32, width),
            ("exerts", np.int32, width),  # a mask that is 0 where it is silenced, and else −1
        ]
    )


def define_link_slot(width: int) -> np.dtype[np.void]:
    """Return the type of a link's slot: its motion, the sums over its rows, and their gain."""
    return np.dtype(
        [
            ("cos", np.int16, width),
            ("sin", np.int16, width),
            ("shift", np.int32, (3, width)),
            ("bias", np.int32, width),  # of both radios together
            ("force", np.int32, (3, width)),
            ("torques", np.int32, (2, width)),  # about the first body and the second
            ("pull", np.int32, width),
            ("loss", np.int32, width),
            ("gain", np.int32, width),  # as a logarithm
        ]
    )


@functools.cache
def tabulate_waves() -> Waves:
    """Return the cosine and sine of every angle, packed so that one look-up reads both."""
    angles = np.arange(1 << ANGLE_BITS)
    return ((sine(angles) << _HALF_BITS) | (cosine(angles) & _LOWER_HALF)).astype(np.int32)


@inlined
def orient_body(state: Any, waves: Waves) -> None:
    """Write the cosine and sine of a body's heading."""
    cos, sin = _look_up_wave(_read_angle(state), waves)
    write(state.cos, cos)
    write(state.sin, sin)


@inlined
def relate_bodies(states: Any, link: Any, waves: Waves, slot: Any) -> None:
    """Write the motion that takes a link's second body into the frame of its first."""
    first, second = get_both(states, link.ends)
    cos, sin = _look_up_wave((_read_angle(second) - _read_angle(first)) & _ANGLE_MASK, waves)
    write(slot.cos, narrow(cos))
    write(slot.sin, narrow(sin))
    x, y = _subtract_places(second, first, X), _subtract_places(second, first, Y)
    cos, sin = read(first.cos), read(first.sin)
    store(slot.shift, X, round_off(cos * x + sin * y, SINE_BITS))
    store(slot.shift, Y, round_off(cos * y - sin * x, SINE_BITS))
    store(slot.shift, Z, _subtract_places(second, first, Z))
    own, other = get_both(states, link.radios)
    bias = load(own.coordinates, BIAS) + load(other.coordinates, BIAS)
    write(slot.bias, round_off(bias, FRACTION_BITS))


@inlined
def weigh_link(link: Any, sweep: Any, slot: Any) -> None:
    """Write a link's gain. Range rows that push their bodies apart have half the width."""
    loss, pushes_apart = read(slot.loss), narrow(read(slot.pull)) >> SIGN_SHIFT
    widths = (pushes_apart & (0 if link.planar else OCTAVE)) + (sweep.row_width - sweep.link_width)
    ratio = log_small(loss) - log_small(zero_like(loss) + link.rows) - LOSS_SCALE + 2 * widths
    gain = link.gain - 2 * log_one_plus(ratio)
    write(slot.gain, widen(minimum(maximum(gain, MIN_SCALE), MAX_SCALE)))


@inlined
def trace_link(states: Any, bodies: Any, link: Any, slot: Any) -> None:
    """Take the partial trace: turn a link's force into the map's frame, and carry its torque."""
    fx, fy = limit(load(slot.force, X), SUM_BITS), limit(load(slot.force, Y), SUM_BITS)
    if link.planar:
        own, other = get_both(bodies, link.ends)
        x = limit(round_off(load(slot.shift, X), own.lever_shift), ARM_BITS)
        y = limit(round_off(load(slot.shift, Y), own.lever_shift), ARM_BITS)
        torque = (limit(load(slot.torques, 1), SUM_BITS) << other.lever_shift) >> own.lever_shift
        store(slot.torques, 0, torque + round_off(x * fy - y * fx, UNIT_BITS))
    first, _ = get_both(states, link.ends)
    cos, sin = round_off(read(first.cos), 2), round_off(read(first.sin), 2)
    store(slot.force, X, round_off(cos * fx - sin * fy, SINE_BITS - 2))
    store(slot.force, Y, round_off(sin * fx + cos * fy, SINE_BITS - 2))


@inlined
def push_bodies(states: Any, link: Any, slot: Any) -> Lanes:
    """Add a link's forces to the momenta, and return lanes that are not zero on an overflow."""
    first, second = get_both(states, link.ends)
    gain, on_first, on_second = read(slot.gain), read(second.exerts), read(first.exerts)
    clipped = _push(first, HEADING, _amplify(load(slot.torques, 0), gain) & on_first)
    clipped = clipped | _push(second, HEADING, -(_amplify(load(slot.torques, 1), gain) & on_second))
    for axis in range(3):
        force = _amplify(load(slot.force, axis), gain)
        clipped = clipped | _push(first, axis, force & on_first)
        clipped = clipped | _push(second, axis, -(force & on_second))
    if not link.planar:
        own, other = get_both(states, link.radios)
        stretch = _amplify(read(slot.pull), gain)
        clipped = clipped | _push(own, BIAS, -(stretch & on_first))
        clipped = clipped | _push(other, BIAS, -(stretch & on_second))
    return clipped


@inlined
def move_body(state: Any, body: Any, sweep: Any) -> Lanes:
    """Move a body by its momenta, and return lanes that are not zero on an overflow."""
    spring = body.spring - sweep.row_width
    clipped = _push(state, BIAS, -_scale_all(load(state.coordinates, BIAS), spring))
    for axis in range(COORDINATES):
        old, momentum = load(state.coordinates, axis), load(state.momenta, axis)
        step = _scale_all(momentum, body.mobility[axis] + sweep.step)
        if axis == HEADING:
            new = (old + limit(step, TURN_BITS)) & _HEADING_MASK
        else:
            new = limit(old + step, PLACE_BITS)
            clipped = clipped | (new ^ (old + step))
        if axis == Z:
            new = new - _scale_all(new, sweep.flattening)
        store(state.coordinates, axis, new)
        store(state.momenta, axis, momentum - _scale_all(momentum, sweep.damping))
    return clipped


@inlined
def get_both(table: Any, numbers: Any) -> tuple[Any, Any]:
    """Return the entries of a link's two ends or radios."""
    return table[Index(numbers[0])], table[Index(numbers[1])]


@inlined
def _read_angle(state: Any) -> Lanes:
    return load(state.coordinates, HEADING) >> _ANGLE_SHIFT


@inlined
def _look_up_wave(angle: Lanes, waves: Waves) -> tuple[Lanes, Lanes]:
    wave = gather(angle, waves)
    return (wave << _HALF_BITS) >> _HALF_BITS, wave >> _HALF_BITS


@inlined
def _subtract_places(state: Any, origin: Any, axis: int) -> Lanes:
    apart = load(state.coordinates, axis) - load(origin.coordinates, axis)
    return limit(round_off(apart, FRACTION_BITS), SHIFT_BITS)


@inlined
def _push(state: Any, axis: int, force: Lanes) -> Lanes:
    """Add to a momentum, and return lanes that are not zero where it overflowed."""
    total = load(state.momenta, axis) + force
    momentum = limit(total, MOMENTUM_BITS)
    store(state.momenta, axis, momentum)
    return momentum ^ total


@inlined
def _amplify(total: Lanes, gain: Lanes) -> Any:  # NumPy's stubs make `Lanes & Lanes` boolean
    return _scale(limit(total, SUM_BITS), gain)


@inlined
def _scale_all(x: Lanes, logarithm: int) -> Lanes:
    """Scale all lanes by one factor, which is 0 for a frozen body."""
    return zero_like(x) if logarithm <= MIN_SCALE else _scale(x, min(logarithm, MAX_SCALE))


@inlined
def _scale(x: Lanes, logarithm: Lanes | int) -> Lanes:
    """Multiply by the factor of a `logarithm` from `MIN_SCALE` to `MAX_SCALE`."""
    doubled = (x * to_mantissa(logarithm)) >> (OCTAVE_SHIFT - 1 - (logarithm >> OCTAVE_SHIFT))
    return round_off(doubled, 1)
