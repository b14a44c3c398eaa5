"""RELAX of `tmesh.core.golden.relax`, with all 32 hypotheses in one vector of int32.

A link's motion and sums stay in registers while its rows pass. Logarithms and powers are the bits
of float32 numbers, so the kernel needs neither tables nor divisions.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.golden.logarithms import ANGLE_BITS, MAX_SCALE, MIN_SCALE, SINE_BITS, SINE_TERMS
from tmesh.core.golden.relax import (
    LEVER_BITS,
    LINK_SEED,
    LOSS_SCALE,
    MOMENTUM_BITS,
    OFFSET_BITS,
    PULL_SCALE,
    ROW_SEED,
    SHIFT_BITS,
    SUM_BITS,
    TURN_BITS,
)
from tmesh.core.isa.relax import (
    BIAS,
    COORDINATES,
    FRACTION_BITS,
    HEADING,
    HEADING_BITS,
    HYPOTHESES,
    OCTAVE,
    PLACE_BITS,
    Framework,
    RelaxReply,
    Table,
    X,
    Y,
    Z,
)
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tuned.lanes import (
    Lanes,
    copy_aligned,
    from_float_bits,
    load,
    maximum,
    minimum,
    store,
    to_float_bits,
)
from tmesh.support.compiled import compiled, inlined

Rows = npt.NDArray[np.int32]

#: A body's rows in the kernel's memory: its coordinates, its momenta, and three more. The mask is
#: −1 in the hypotheses in which the body exerts forces.
_MOMENTA, _COS, _SIN, _MASK, _STRIDE = COORDINATES, 10, 11, 12, 13

#: The logarithm in the upper bits of the float32 number 1.
_FLOAT_ONE = 127 * OCTAVE


def relax(
    framework: Framework, coordinates: IntArray, silenced: BoolArray, schedule: Table, noisy: bool
) -> RelaxReply:
    """Run a sweep for each entry of `schedule`; `tmesh.Device.run_relax` has the arguments."""
    state = copy_aligned(np.zeros((len(coordinates), _STRIDE, HYPOTHESES), np.int32))
    state[:, :COORDINATES], state[:, _MASK] = coordinates, silenced.astype(np.int32) - 1
    losses = np.empty((len(framework.links), HYPOTHESES), np.int32)
    flags = np.arange(HYPOTHESES, dtype=np.int32)[None]
    tables = framework.bodies, framework.links, framework.rows, schedule
    _relax(state.reshape(-1, HYPOTHESES), *tables, noisy, losses, flags)
    moved = state[:, :COORDINATES].astype(np.int64)
    return RelaxReply(moved, losses.astype(np.int64), flags[0] != 0)


@compiled
def _relax(
    state: Rows,
    bodies: Any,
    links: Any,
    rows: Any,
    schedule: Any,
    noisy: bool,
    losses: Rows,
    flags: Rows,
) -> None:
    """Update `state` in place. `flags` brings the lanes' numbers, and takes their overflows."""
    hypotheses = load(flags, 0)
    zero, shaken = hypotheses & 0, -hypotheses >> 31
    store(flags, 0, zero)
    for sweep in schedule:
        for body in range(0, len(state), _STRIDE):
            angle = load(state, body + HEADING) >> HEADING_BITS - ANGLE_BITS
            store(state, body + _COS, _sine(angle + (1 << ANGLE_BITS - 2)))
            store(state, body + _SIN, _sine(angle))
        first_row, white, constant = 0, ROW_SEED, LINK_SEED
        for n, link in enumerate(links):
            if link.renew:
                constant = _step_generator(constant)
            i, j = _STRIDE * link.ends[0], _STRIDE * link.ends[1]
            cos, sin, tx, ty, tz = _relate_bodies(state, i, j)
            radio_i, radio_j = _STRIDE * link.radios[0] + BIAS, _STRIDE * link.radios[1] + BIAS
            bias = _round(load(state, radio_i) + load(state, radio_j), FRACTION_BITS)
            shift_a, shift_b = bodies[link.ends[0]].lever_shift, bodies[link.ends[1]].lever_shift
            leaning = ((zero + constant) << 31 - hypotheses >> 31) | 1
            fx = fy = fz = torque_a = torque_b = pull = loss = zero

            for k in range(first_row, first_row + link.rows):
                row, error = rows[k], zero
                if noisy:
                    white = _step_generator(white)
                    signs = ((zero + white) << 31 - hypotheses >> 31) | 1
                    size = (32 + (row.deviation & 31)) << (row.deviation >> 5)
                    error = (signs * (size >> 5) + leaning * (size >> 6)) & shaken
                # MAC
                bx = _round(cos * row.b[X] - sin * row.b[Y], SINE_BITS)
                by = _round(sin * row.b[X] + cos * row.b[Y], SINE_BITS)
                x = _limit(bx + tx - row.a[X], OFFSET_BITS)
                y = _limit(by + ty - row.a[Y], OFFSET_BITS)
                z = _limit(tz + (row.b[Z] - row.a[Z]), OFFSET_BITS)
                width = row.deviation + sweep.row_width
                level = PULL_SCALE - max(row.deviation - link.deviation, 0)
                if link.planar:
                    nx, ny, nz = row.normal[X], row.normal[Y], row.normal[Z]
                    excess = x * nx + y * ny + z * nz - (error << 7)
                    force, row_loss = _weigh_row(excess, width + 7 * OCTAVE, level)
                    x, y, z = force * nx, force * ny, force * nz
                else:
                    stated = minimum(maximum(error + row.range - bias, 0), 32767)
                    square = (x * x >> 2) + (y * y >> 2) + (z * z >> 2)
                    distance = _log(square) + 2 * OCTAVE >> 1
                    exponent, fraction = distance >> 5, distance & 31
                    divisor = _log_short(_exp(distance) + stated) + (width - 2 * OCTAVE)
                    excess = square - (stated * stated >> 2)
                    force, row_loss = _weigh_row(excess, divisor, level - fraction)
                    half = 1 << exponent >> 1
                    x = force * minimum((x << 7) + half >> exponent, 255)
                    y = force * minimum((y << 7) + half >> exponent, 255)
                    z = force * minimum((z << 7) + half >> exponent, 255)
                    pull = pull + _round(force * (fraction + 32), 5)
                # Kronecker product. Pairs of entries are subtracted at once, to spare registers.
                x, y, z = _round(x, 7), _round(y, 7), _round(z, 7)
                fx, fy, fz, loss = fx + x, fy + y, fz + z, loss + row_loss
                ax, ay = _shorten_shared(row.a[X], shift_a), _shorten_shared(row.a[Y], shift_a)
                torque_a = torque_a + y * ax - x * ay
                torque_b = torque_b + y * _shorten(bx, shift_b) - x * _shorten(by, shift_b)
            first_row += link.rows
            store(losses, n, loss)

            widths = (pull >> 31 & OCTAVE) + (sweep.row_width - sweep.link_width)
            ratio = _log_short(loss) - _log_short(zero + link.rows) - LOSS_SCALE + (widths << 1)
            gain = link.gain - (_log_one_plus(ratio) << 1)
            # Partial trace
            cos, sin = _round(load(state, i + _COS), 2), _round(load(state, i + _SIN), 2)
            fx, fy = _limit(fx, SUM_BITS), _limit(fy, SUM_BITS)
            x = _amplify(_round(cos * fx - sin * fy, SINE_BITS - 2), gain)
            y = _amplify(_round(sin * fx + cos * fy, SINE_BITS - 2), gain)
            z = _amplify(fz, gain)
            on_i, on_j, clipped = load(state, j + _MASK), load(state, i + _MASK), load(flags, 0)
            for axis, force in ((X, x), (Y, y), (Z, z)):
                clipped = clipped | _push(state, i + axis, force & on_i)
                clipped = clipped | _push(state, j + axis, -force & on_j)
            torque_a, torque_b = _round(torque_a, 7), _round(torque_b, 7)
            clipped = clipped | _push(state, i + HEADING, _amplify(torque_a, gain) & on_i)
            clipped = clipped | _push(state, j + HEADING, -_amplify(torque_b, gain) & on_j)
            if not link.planar:
                stretch = -_amplify(pull, gain)
                clipped = clipped | _push(state, radio_i, stretch & on_i)
                clipped = clipped | _push(state, radio_j, stretch & on_j)
            store(flags, 0, clipped)
        for n, body in enumerate(bodies):
            store(flags, 0, load(flags, 0) | _move_body(state, _STRIDE * n, body, sweep, zero))


@inlined
def _relate_bodies(state: Rows, i: int, j: int) -> tuple[Lanes, Lanes, Lanes, Lanes, Lanes]:
    """Return the cosine, sine and translation that take the body at row j into that at row i."""
    coarse = HEADING_BITS - ANGLE_BITS
    angle = (load(state, j + HEADING) >> coarse) - (load(state, i + HEADING) >> coarse)
    x = _limit(_round(load(state, j + X) - load(state, i + X), FRACTION_BITS), SHIFT_BITS)
    y = _limit(_round(load(state, j + Y) - load(state, i + Y), FRACTION_BITS), SHIFT_BITS)
    z = _limit(_round(load(state, j + Z) - load(state, i + Z), FRACTION_BITS), SHIFT_BITS)
    cos, sin = load(state, i + _COS), load(state, i + _SIN)
    x, y = _round(cos * x + sin * y, SINE_BITS), _round(cos * y - sin * x, SINE_BITS)
    return _sine(angle + (1 << ANGLE_BITS - 2)), _sine(angle), x, y, z


@inlined
def _weigh_row(excess: Lanes, divisor: Any, level: Any) -> tuple[Lanes, Lanes]:
    """Return the signed size of a row's force, and its loss."""
    residual = _log(abs(excess)) - divisor
    damped = residual - _log_one_plus(residual << 1)
    sign = excess >> 31
    return (_exp(damped + level) ^ sign) - sign, _exp(damped + residual + LOSS_SCALE)


@inlined
def _move_body(state: Rows, first: int, body: Any, sweep: Any, zero: Lanes) -> Lanes:
    """Move the body at row `first`, and return lanes that are not zero where it overflowed."""
    spring = zero + (body.spring - sweep.row_width)
    clipped = _push(state, first + BIAS, -_scale(load(state, first + BIAS), spring))
    for axis in range(COORDINATES):
        old, momentum = load(state, first + axis), load(state, first + _MOMENTA + axis)
        step = _scale(momentum, zero + (body.mobility[axis] + sweep.step))
        if axis == HEADING:
            new = old + _limit(step, TURN_BITS) & (1 << HEADING_BITS) - 1
        else:
            new = _limit(old + step, PLACE_BITS)
            clipped = clipped | new ^ old + step
        if axis == Z:
            new = new - _scale(new, zero + sweep.flattening)
        store(state, first + axis, new)
        store(state, first + _MOMENTA + axis, momentum - _scale(momentum, zero + sweep.damping))
    return clipped


@inlined
def _push(state: Rows, coordinate: int, force: Lanes) -> Lanes:
    """Add to a coordinate's momentum, and return lanes that are not zero where it overflowed."""
    total = load(state, coordinate + _MOMENTA) + force
    momentum = _limit(total, MOMENTUM_BITS)
    store(state, coordinate + _MOMENTA, momentum)
    return momentum ^ total


@inlined
def _log(x: Lanes) -> Lanes:
    # A cleared bit behind the leading eight keeps the conversion from rounding them up.
    return _log_short(x & (x >> 8 ^ -1))


@inlined
def _log_short(x: Lanes) -> Lanes:
    """Return the logarithms of numbers that float32 holds exactly."""
    return (to_float_bits(maximum(x, 1)) >> 18) - _FLOAT_ONE


@inlined
def _exp(logarithm: Lanes) -> Lanes:
    """Return the powers of logarithms above −4064, which all valid operands give."""
    return from_float_bits(logarithm + _FLOAT_ONE << 18)


@inlined
def _log_one_plus(logarithm: Lanes) -> Lanes:
    return maximum(logarithm, 0) + _exp(5 * OCTAVE - abs(logarithm))


@inlined
def _scale(x: Lanes, logarithm: Lanes) -> Lanes:
    logarithm = minimum(maximum(logarithm, MIN_SCALE), MAX_SCALE)
    return (x * ((logarithm & 31) + 32) >> 4 - (logarithm >> 5)) + 1 >> 1


@inlined
def _amplify(total: Lanes, gain: Lanes) -> Lanes:
    return _scale(_limit(total, SUM_BITS), gain)


@inlined
def _sine(angle: Lanes) -> Lanes:
    quarter = 1 << ANGLE_BITS - 2
    x = quarter - abs((angle & 2 * quarter - 1) - quarter)
    square, sign = x * x >> 9, angle << 32 - ANGLE_BITS >> 31
    total = SINE_TERMS[2] - (SINE_TERMS[3] * square >> 15)
    total = SINE_TERMS[1] - (total * square >> 15)
    total = SINE_TERMS[0] - (total * square >> 15)
    return (_round(x * total, 13) ^ sign) - sign


@inlined
def _shorten(x: Lanes, shift: int) -> Lanes:
    return _limit(x + (1 << shift >> 1) >> shift, LEVER_BITS)


@inlined
def _shorten_shared(x: int, shift: int) -> int:
    bound = 1 << LEVER_BITS - 1
    return min(max(x + (1 << shift >> 1) >> shift, -bound), bound - 1)


@inlined
def _step_generator(state: int) -> int:
    state ^= state << 13 & 0xFFFF_FFFF
    state ^= state >> 17
    return state ^ state << 5 & 0xFFFF_FFFF


@inlined
def _round(x: Lanes, shift: int) -> Lanes:
    return x + (1 << shift - 1) >> shift


@inlined
def _limit(x: Lanes, width: int) -> Lanes:
    return minimum(maximum(x, -(1 << width - 1)), (1 << width - 1) - 1)
