"""RELAX of `tmesh.core.golden.relax`, with all 32 hypotheses in one vector.

A row's step runs in int16, but for its precise products. Logarithms are the bits of float32
numbers, so nothing is divided. The step is a long chain of dependent operations. Each link's rows
therefore pass through several short loops, whose iterations the processor can overlap.
"""

import functools
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.golden.logarithms import ANGLE_BITS, MAX_SCALE, MIN_SCALE, SINE_BITS, cosine, sine
from tmesh.core.golden.relax import (
    ARM_BITS,
    LEVER_BITS,
    LOSS_SCALE,
    MOMENTUM_BITS,
    PULL_SCALE,
    SHIFT_BITS,
    SUM_BITS,
    TURN_BITS,
    mix_seed,
    seed_generators,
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
from tmesh.core.tuned.lanes import Lanes, allocate_aligned, load, maximum, minimum, store
from tmesh.core.tuned.short_lanes import (
    dot,
    exp,
    gather,
    multiply_high,
    narrow,
    pair,
    shift_up,
    to_float_bits,
)
from tmesh.support.compiled import compiled, compiled_without_gil, inlined

Words = npt.NDArray[np.int32]
Shorts = npt.NDArray[np.int16]

#: A body's rows in the kernel's memory: its coordinates, its momenta, the pair of its cosine and
#: sine, and a mask that is −1 in the hypotheses in which it exerts forces.
_MOMENTA, _WAVE, _MASK, _STRIDE = COORDINATES, 10, 11, 12

#: A row in the form that its step reads. `b`, `normal` and `lever` are pairs of int16.
_STEP = np.dtype(
    [
        (name, np.int32)
        for name in ("b", "ax", "ay", "dz", "range", "normal", "nz", "lever", "deviation", "level")
    ]
)

#: A row's slots in the kernel's working memory, behind x, y and z. `_SIZE` first has only the sign.
_LEVER_X, _LEVER_Y, _STATED, _RESIDUAL, _FRACTION, _SIZE, _SLOTS = range(3, 10)

#: So many rows' forces add up within int16.
_CHUNK = 8

#: The logarithm in the upper bits of the float32 number 1.
_FLOAT_ONE = 127 * OCTAVE

_LANE_NUMBERS = np.arange(HYPOTHESES, dtype=np.int32)[None]

_COARSE = HEADING_BITS - ANGLE_BITS


def relax(
    framework: Framework,
    coordinates: IntArray,
    silenced: BoolArray,
    schedule: Table,
    noisy: bool | BoolArray,
    seed: int = 0,
) -> RelaxReply:
    """Run a sweep for each entry of `schedule`, as `tmesh.core.golden.relax.relax` does.

    The results are int32, so that a device converts only those that its caller wants.
    """
    bodies, links, rows = framework.bodies, framework.links, framework.rows
    state = allocate_aligned((len(bodies), _STRIDE, HYPOTHESES), np.int32)
    state[:, _MOMENTA:_WAVE] = 0
    state[:, :COORDINATES], state[:, _MASK] = coordinates, silenced.astype(np.int32) - 1
    steps, noisy = np.empty(len(rows), _STEP), np.full(len(links), noisy)
    errors = allocate_aligned((len(rows) if noisy.any() else 1, HYPOTHESES), np.int32)
    _prepare_steps(bodies, links, rows, noisy, seed_generators(mix_seed(seed)), steps, errors)
    losses = allocate_aligned((len(links), HYPOTHESES), np.int32)
    flags = np.zeros((1, HYPOTHESES), np.int32)
    work = allocate_aligned((_SLOTS * links["rows"].max(), HYPOTHESES), np.int16)
    tables = bodies, links, steps, errors, schedule, _tabulate_waves(), work
    _relax(state.reshape(-1, HYPOTHESES), *tables, losses, flags)
    return RelaxReply(state[:, :COORDINATES], losses, flags[0] != 0)


@functools.cache
def _tabulate_waves() -> Words:
    angles = np.arange(1 << ANGLE_BITS)
    return pair(cosine(angles), sine(angles))


@compiled
def _prepare_steps(
    bodies: Any,
    links: Any,
    rows: Any,
    noisy: BoolArray,
    generators: tuple[int, int],
    steps: Any,
    errors: Words,
) -> None:
    """Do all that is the same in each sweep: fill `steps`, and the `errors` of `noisy` links."""
    first, (white, constant) = 0, generators
    lanes = load(_LANE_NUMBERS, 0)
    for n, link in enumerate(links):
        shift, bound = bodies[link.ends[0]].lever_shift, 1 << LEVER_BITS - 1
        if link.renew:
            constant = _step_generator(constant)
        for k in range(first, first + link.rows):
            row, step = rows[k], steps[k]
            step.b, step.dz = row.b[X] & 0xFFFF | row.b[Y] << 16, row.b[Z] - row.a[Z]
            step.ax, step.ay, step.range = row.a[X], row.a[Y], row.range
            step.normal, step.nz = row.normal[X] & 0xFFFF | row.normal[Y] << 16, row.normal[Z]
            x = min(max(row.a[X] + (1 << shift >> 1) >> shift, -bound), bound - 1)
            y = min(max(row.a[Y] + (1 << shift >> 1) >> shift, -bound), bound - 1)
            step.lever, step.deviation = -y & 0xFFFF | x << 16, row.deviation
            step.level = PULL_SCALE - max(row.deviation - link.deviation, 0)
            white = _step_generator(white)
            size = ((32 + (row.deviation & 31)) << (row.deviation >> 5) >> 5) * noisy[n]
            own, shared = 1 - (white >> lanes << 1 & 2), 1 - (constant >> lanes << 1 & 2)
            error = own * size + shared * (size >> 1)
            # Hypothesis 0 has no errors. If no link is noisy, all share one row of zeros.
            store(errors, min(k, len(errors) - 1), error * minimum(lanes, 1))
        first += link.rows


@compiled_without_gil
def _relax(
    state: Words,
    bodies: Any,
    links: Any,
    steps: Any,
    errors: Words,
    schedule: Any,
    waves: Words,
    work: Shorts,
    losses: Words,
    flags: Words,
) -> None:
    """Update `state` in place, and set the `flags` of the hypotheses that overflow."""
    zero, noisy = load(flags, 0) & 0, int(len(errors) == len(steps))
    clipped = zero
    for sweep in schedule:
        for body in range(0, len(state), _STRIDE):
            store(state, body + _WAVE, gather(waves, load(state, body + HEADING) >> _COARSE))
        end = 0
        for n, link in enumerate(links):
            i, j = _STRIDE * link.ends[0], _STRIDE * link.ends[1]
            first, end = end, end + link.rows
            rows, noise = steps[first:end], errors[first * noisy :]
            motion, second = _relate_bodies(state, i, j, waves), bodies[link.ends[1]]
            _move_points(motion, second, rows, work)
            if link.planar:
                _compare_planes(rows, noise, noisy, work)
            else:
                own, other = _STRIDE * link.radios[0] + BIAS, _STRIDE * link.radios[1] + BIAS
                bias = _round(load(state, own) + load(state, other), FRACTION_BITS)
                _compare_ranges(rows, noise, noisy, bias, work)
            loss, pull = _weigh_rows(rows, sweep.row_width, zero, work)
            sums = _sum_forces(rows, zero, work)
            store(losses, n, loss)

            pull = pull & link.planar - 1
            widths = (narrow(pull) >> 15 & OCTAVE) + (sweep.row_width - sweep.link_width)
            ratio = _log(loss) - _log(zero + link.rows) - LOSS_SCALE + (widths << 1)
            gain = _widen(link.gain - (_log_one_plus(ratio) << 1))
            wrench = _trace_link(sums, load(state, i + _WAVE), motion, link, bodies)
            clipped = clipped | _push_bodies(state, link, wrench, pull, gain)
        for n, body in enumerate(bodies):
            clipped = clipped | _move_body(state, _STRIDE * n, body, sweep)
    store(flags, 0, clipped)


@inlined
def _trace_link(
    sums: tuple[Lanes, ...], wave: Lanes, motion: tuple[Lanes, ...], link: Any, bodies: Any
) -> tuple[Lanes, ...]:
    """Take the partial trace: return the force in the map's frame, and both torques."""
    fx, fy = _limit(sums[X], SUM_BITS), _limit(sums[Y], SUM_BITS)
    own, other = _round(sums[3], 7), _round(sums[4], 7)
    if link.planar:
        shift = bodies[link.ends[0]].lever_shift
        x = _limit(motion[2] + (1 << shift >> 1) >> shift, ARM_BITS)
        y = _limit(motion[3] + (1 << shift >> 1) >> shift, ARM_BITS)
        own = _limit(other, SUM_BITS) << bodies[link.ends[1]].lever_shift >> shift
        own = own + _round(x * fy - y * fx, 7)
    cos, sin = _round(wave << 16 >> 16, 2), _round(wave >> 16, 2)
    x, y = _round(cos * fx - sin * fy, SINE_BITS - 2), _round(sin * fx + cos * fy, SINE_BITS - 2)
    return x, y, sums[Z], own, other


@inlined
def _push_bodies(
    state: Words, link: Any, wrench: tuple[Lanes, ...], pull: Lanes, gain: Lanes
) -> Lanes:
    """Add a link's forces to the momenta, and return lanes that are not zero on an overflow."""
    i, j = _STRIDE * link.ends[0], _STRIDE * link.ends[1]
    on_i, on_j = load(state, j + _MASK), load(state, i + _MASK)
    clipped = _push(state, i + HEADING, _amplify(wrench[3], gain) & on_i)
    clipped = clipped | _push(state, j + HEADING, -_amplify(wrench[4], gain) & on_j)
    for axis, total in ((X, wrench[X]), (Y, wrench[Y]), (Z, wrench[Z])):
        force = _amplify(total, gain)
        clipped = clipped | _push(state, i + axis, force & on_i)
        clipped = clipped | _push(state, j + axis, -force & on_j)
    if not link.planar:
        stretch = -_amplify(pull, gain)
        clipped = clipped | _push(state, _STRIDE * link.radios[0] + BIAS, stretch & on_i)
        clipped = clipped | _push(state, _STRIDE * link.radios[1] + BIAS, stretch & on_j)
    return clipped


@inlined
def _relate_bodies(state: Words, i: int, j: int, waves: Words) -> tuple[Lanes, ...]:
    """Return the motion that takes the body at row j into that at row i.

    It is the two rows of the rotation, as pairs, and the translation.
    """
    angle = (load(state, j + HEADING) >> _COARSE) - (load(state, i + HEADING) >> _COARSE)
    turn, own = gather(waves, angle & (1 << ANGLE_BITS) - 1), load(state, i + _WAVE)
    x = _limit(_round(load(state, j + X) - load(state, i + X), FRACTION_BITS), SHIFT_BITS)
    y = _limit(_round(load(state, j + Y) - load(state, i + Y), FRACTION_BITS), SHIFT_BITS)
    z = _limit(_round(load(state, j + Z) - load(state, i + Z), FRACTION_BITS), SHIFT_BITS)
    cos, sin = own << 16 >> 16, own >> 16
    x, y = _round(cos * x + sin * y, SINE_BITS), _round(cos * y - sin * x, SINE_BITS)
    return turn & 0xFFFF | -(turn & -0x10000), turn << 16 | turn >> 16 & 0xFFFF, x, y, z


@inlined
def _move_points(motion: tuple[Lanes, ...], second: Any, rows: Any, work: Shorts) -> None:
    """Write each row's offset b − a, and its lever on the `second` body. This starts the MAC."""
    to_x, to_y, tx, ty, tz = motion
    # A shift by 0 cannot be a product, but this one differs only where the lever is clipped.
    shift, factor = max(second.lever_shift - 8, 0), min(1 << 15 >> second.lever_shift, 32767)
    for k, row in enumerate(rows):
        x, y = _round(dot(to_x, row.b), SINE_BITS), _round(dot(to_y, row.b), SINE_BITS)
        store(work, _SLOTS * k + X, narrow(x + tx - row.ax))
        store(work, _SLOTS * k + Y, narrow(y + ty - row.ay))
        store(work, _SLOTS * k + Z, narrow(tz + row.dz))
        if shift:
            x, y = x >> shift, y >> shift
        x, y = multiply_high(narrow(x), factor << shift), multiply_high(narrow(y), factor << shift)
        store(work, _SLOTS * k + _LEVER_X, _limit(x, LEVER_BITS))
        store(work, _SLOTS * k + _LEVER_Y, _limit(y, LEVER_BITS))


@inlined
def _compare_planes(rows: Any, errors: Words, noisy: int, work: Shorts) -> None:
    """Write each plane row's residual, and replace its offset by 16 times its direction."""
    for k, row in enumerate(rows):
        at = _SLOTS * k
        x, y, z = load(work, at + X), load(work, at + Y), load(work, at + Z)
        excess = dot(pair(x, y), row.normal) + dot(pair(z, 0), row.nz)
        excess = excess - (load(errors, k * noisy) << 7)
        store(work, at + _SIZE, narrow(excess))
        store(work, at + _RESIDUAL, _log(abs(excess)) - (7 * OCTAVE + _FLOAT_ONE))
        zero = x & 0
        store(work, at + _FRACTION, zero)
        store(work, at + X, zero + (row.normal << 4))
        store(work, at + Y, zero + (row.normal >> 16 << 4))
        store(work, at + Z, zero + (row.nz << 4))


@inlined
def _compare_ranges(rows: Any, errors: Words, noisy: int, bias: Lanes, work: Shorts) -> None:
    """Write each range row's residual, and replace its offset by 16 times its direction."""
    for k, row in enumerate(rows):
        at = _SLOTS * k
        x, y, z = load(work, at + X), load(work, at + Y), load(work, at + Z)
        stated = maximum(narrow(load(errors, k * noisy) + row.range - bias), 0)
        # x²/4, rounded down, is the product of x/2 rounded down and x/2 rounded up.
        hx, hy, hz, hr = x >> 1, y >> 1, z >> 1, stated >> 1
        halves = pair(hz, hr)
        square = dot(pair(hx, hy), pair(x - hx, y - hy)) + dot(halves, pair(z - hz, 0))
        excess = square + dot(halves, pair(x & 0, hr - stated))
        store(work, at + _SIZE, narrow(excess))
        store(work, at + _RESIDUAL, _log(abs(excess)))
        store(work, at + _FRACTION, _log(square))
        store(work, at + _STATED, stated)
    for at in range(0, _SLOTS * len(rows), _SLOTS):
        distance = load(work, at + _FRACTION) + (2 * OCTAVE - _FLOAT_ONE) >> 1
        divisor = _log(pair(exp(distance), 0) + pair(load(work, at + _STATED), 0))
        store(work, at + _RESIDUAL, load(work, at + _RESIDUAL) - divisor + 2 * OCTAVE)
        store(work, at + _FRACTION, distance & 31)
        # Both shifts together leave 9 bits. Only the greatest exponent needs a longer second one.
        up = 14 - (distance >> 5)
        up, down = maximum(up, 0), 256 + (up >> 15 & -128)
        for axis in (X, Y, Z):
            direction = multiply_high(shift_up(load(work, at + axis), up), down)
            store(work, at + axis, minimum(direction, 255) << 4)


@inlined
def _weigh_rows(rows: Any, width: int, zero: Lanes, work: Shorts) -> tuple[Lanes, Lanes]:
    """Write 16 times the signed size of each row's force; return the link's loss and pull."""
    loss = pull = zero
    for chunk in range(0, len(rows), _CHUNK):
        losses = pulls = narrow(zero)
        for k, row in enumerate(rows[chunk : chunk + _CHUNK], chunk):
            at = _SLOTS * k
            residual = load(work, at + _RESIDUAL) - (row.deviation + width)
            damped = residual - _log_one_plus(residual + residual)
            fraction, sign = load(work, at + _FRACTION), load(work, at + _SIZE) >> 15
            size = (exp(damped + row.level - fraction) << 4 ^ sign) - sign
            store(work, at + _SIZE, size)
            losses = losses + exp(damped + residual + LOSS_SCALE)
            pulls = pulls + multiply_high(size, fraction + 32 << 6)
        loss, pull = loss + pair(losses, 0), pull + _widen(pulls)
    return loss, pull


@inlined
def _sum_forces(rows: Any, zero: Lanes, work: Shorts) -> tuple[Lanes, ...]:
    """Sum the Kronecker products. The two entries that make a torque are subtracted at once."""
    fx = fy = fz = torque_a = torque_b = zero
    for chunk in range(0, len(rows), _CHUNK):
        sum_x = sum_y = sum_z = narrow(zero)
        for k, row in enumerate(rows[chunk : chunk + _CHUNK], chunk):
            at = _SLOTS * k
            size = load(work, at + _SIZE)
            x, y = multiply_high(size, load(work, at + X)), multiply_high(size, load(work, at + Y))
            sum_x, sum_y = sum_x + x, sum_y + y
            sum_z = sum_z + multiply_high(size, load(work, at + Z))
            lever = pair(-load(work, at + _LEVER_Y), load(work, at + _LEVER_X))
            torque_a = torque_a + dot(pair(x, y), row.lever)
            torque_b = torque_b + dot(pair(x, y), lever)
        fx, fy, fz = fx + _widen(sum_x), fy + _widen(sum_y), fz + _widen(sum_z)
    return fx, fy, fz, torque_a, torque_b


@inlined
def _move_body(state: Words, first: int, body: Any, sweep: Any) -> Lanes:
    """Move the body at row `first`, and return lanes that are not zero where it overflowed."""
    spring = body.spring - sweep.row_width
    clipped = _push(state, first + BIAS, -_scale_all(load(state, first + BIAS), spring))
    for axis in range(COORDINATES):
        old, momentum = load(state, first + axis), load(state, first + _MOMENTA + axis)
        step = _scale_all(momentum, body.mobility[axis] + sweep.step)
        if axis == HEADING:
            new = old + _limit(step, TURN_BITS) & (1 << HEADING_BITS) - 1
        else:
            new = _limit(old + step, PLACE_BITS)
            clipped = clipped | new ^ old + step
        if axis == Z:
            new = new - _scale_all(new, sweep.flattening)
        store(state, first + axis, new)
        store(state, first + _MOMENTA + axis, momentum - _scale_all(momentum, sweep.damping))
    return clipped


@inlined
def _push(state: Words, coordinate: int, force: Lanes) -> Lanes:
    """Add to a coordinate's momentum, and return lanes that are not zero where it overflowed."""
    total = load(state, coordinate + _MOMENTA) + force
    momentum = _limit(total, MOMENTUM_BITS)
    store(state, coordinate + _MOMENTA, momentum)
    return momentum ^ total


@inlined
def _log(x: Lanes) -> Lanes:
    """Return the logarithms of int32 as int16, plus `_FLOAT_ONE`."""
    return maximum(narrow(to_float_bits(x) >> 18), _FLOAT_ONE)


@inlined
def _log_one_plus(logarithm: Lanes) -> Lanes:
    return maximum(logarithm, 0) + exp(5 * OCTAVE - abs(logarithm))


@inlined
def _scale(x: Lanes, logarithm: Lanes) -> Lanes:
    logarithm = minimum(maximum(logarithm, MIN_SCALE), MAX_SCALE)
    return (x * ((logarithm & 31) + 32) >> 4 - (logarithm >> 5)) + 1 >> 1


@inlined
def _scale_all(x: Lanes, logarithm: int) -> Lanes:
    """Scale all lanes by one factor, which is 0 for a frozen body."""
    if logarithm <= MIN_SCALE:
        return x & 0
    logarithm = min(logarithm, MAX_SCALE)
    return (x * ((logarithm & 31) + 32) >> 4 - (logarithm >> 5)) + 1 >> 1


@inlined
def _amplify(total: Lanes, gain: Lanes) -> Lanes:
    return _scale(_limit(total, SUM_BITS), gain)


@inlined
def _widen(x: Lanes) -> Lanes:
    return pair(x, x) >> 16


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
