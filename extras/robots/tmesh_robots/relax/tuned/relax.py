"""RELAX of `relax.golden.relax`, with a hypothesis in each lane of the processor's vectors.

Hypotheses never meet. So a call is cut into *blocks* of as many as suit the registers, and threads
run whole blocks without waiting for each other.

Most links have only a few rows. A sweep therefore takes a *batch* of links through one stage after
the other, and the processor overlaps their work. `links` and `rows` have the stages.
"""

import functools
from typing import Any

import numpy as np

from tmesh.core.compiler.helpers import allocate_aligned
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.support.compiled import compiled, compiled_without_gil, inlined
from tmesh.support.threads import count_threads, spread_jobs
from tmesh_robots.lanes import Lanes, minimum, read, write
from tmesh_robots.relax.commands import HYPOTHESES, MAX_ROWS, Framework, RelaxReply, Table, X, Y, Z
from tmesh_robots.relax.golden.relax import (
    LEVER_BITS,
    PULL_SCALE,
    mix_seed,
    seed_generators,
    step_generator,
)
from tmesh_robots.relax.tuned import links as relax_links
from tmesh_robots.relax.tuned import rows as relax_rows
from tmesh_robots.relax.tuned.rows import OCTAVE_SHIFT, STEP, Index, to_mantissa
from tmesh_robots.relax.tuned.short_lanes import choose_emitter

#: A call with fewer steps is over before another thread is worth its start.
MIN_SHARED_STEPS = 400_000

#: A batch ends once it has so many rows, so that its slots stay in the processor's first cache.
_BATCH_ROWS = 24

#: A row's random error: its size, and a sign bit for each hypothesis, of the row and of its link.
_NOISE = np.dtype([("size", np.int32), ("row_signs", np.int32), ("link_signs", np.int32)])

_step_generator = inlined(step_generator)


def relax(
    framework: Framework,
    coordinates: IntArray,
    silenced: BoolArray,
    schedule: Table,
    noisy: bool | BoolArray,
    seed: int = 0,
    *,
    threads: int | None = None,
) -> RelaxReply:
    """Run a sweep for each entry of `schedule`, as `tmesh_robots.relax.golden.relax.relax` does.

    By default, a large call has the `threads` that ``TMESH_THREADS`` allows, and a small one has 1.
    The results are int32, so that a device converts only those that its caller wants.
    """
    bodies, links, rows = framework.bodies, framework.links, framework.rows
    is_large = HYPOTHESES * len(rows) * len(schedule) >= MIN_SHARED_STEPS
    threads = threads or min(count_threads(), HYPOTHESES if is_large else 1)
    wide, narrow = choose_emitter().widths
    width = narrow if threads * narrow >= HYPOTHESES else wide
    steps, noisy = np.empty(len(rows), STEP), np.full(len(links), noisy)
    noise = np.empty(len(rows) if noisy.any() else 0, _NOISE)
    _prepare_rows(bodies, links, rows, noisy, seed_generators(mix_seed(seed)), steps, noise)
    tables = bodies, links, steps, noise, schedule, relax_links.tabulate_waves()
    reply = RelaxReply(
        np.empty(coordinates.shape, np.int32),
        np.empty((len(links), HYPOTHESES), np.int32),
        np.empty(HYPOTHESES, np.bool_),
    )

    def run_block(first: int) -> None:
        block = slice(first, first + width)
        state, link_slot, row_slot, vector = define_records(width)
        states = allocate_aligned((len(bodies),), state)
        states["coordinates"], states["momenta"] = coordinates[..., block], 0
        states["exerts"] = silenced[:, block] - np.int32(1)
        link_slots = allocate_aligned((_BATCH_ROWS,), link_slot)
        row_slots = allocate_aligned((_BATCH_ROWS + MAX_ROWS,), row_slot)
        errors = allocate_aligned((len(noise) or len(row_slots),), vector)
        losses, flags = np.empty(len(links), vector), np.zeros(1, vector)
        hypotheses = tuple(range(HYPOTHESES)[block])
        _relax(hypotheses, states, *tables, errors, link_slots, row_slots, losses, flags)
        reply.coordinates[..., block] = states["coordinates"]
        reply.losses[:, block], reply.saturated[block] = losses["lanes"], flags["lanes"][0]

    spread_jobs(run_block, range(0, HYPOTHESES, width), threads)
    return reply


@functools.cache
def define_records(width: int) -> tuple[np.dtype[np.void], ...]:
    """Return the types of a body's state, a link's slot, a row's slot and one vector."""
    return (
        relax_links.define_state(width),
        relax_links.define_link_slot(width),
        relax_rows.define_slot(width),
        np.dtype([("lanes", np.int32, width)]),
    )


@compiled
def _prepare_rows(
    bodies: Any,
    links: Any,
    rows: Any,
    noisy: BoolArray,
    generators: tuple[int, int],
    steps: Any,
    noise: Any,
) -> None:
    """Fill `steps`, and `noise` unless it is empty. All sweeps and blocks share them."""
    first, (row_signs, link_signs) = 0, generators
    for n, link in enumerate(links):
        shift = bodies[link.ends[0]].lever_shift
        if link.renew:
            link_signs = _step_generator(link_signs)
        for k in range(first, first + link.rows):
            row, step = rows[k], steps[k]
            for axis in range(3):
                step.from_a[axis], step.normal[axis] = -row.a[axis], row.normal[axis]
            step.from_a[Z] += row.b[Z]
            step.b[X], step.b[Y] = row.b[X], row.b[Y]
            step.tangent[X], step.tangent[Y] = -_shorten(row.a[Y], shift), _shorten(row.a[X], shift)
            step.range, step.deviation = row.range, row.deviation
            step.level = PULL_SCALE - max(row.deviation - link.deviation, 0)
            if len(noise):
                row_signs = _step_generator(row_signs)
                size = to_mantissa(row.deviation) << (row.deviation >> OCTAVE_SHIFT)
                noise[k].size = size >> OCTAVE_SHIFT if noisy[n] else 0
                noise[k].row_signs, noise[k].link_signs = row_signs, link_signs
        first += link.rows


@compiled_without_gil
def _relax(
    hypotheses: tuple[int, ...],
    states: Any,
    bodies: Any,
    links: Any,
    steps: Any,
    noise: Any,
    schedule: Any,
    waves: relax_links.Waves,
    errors: Any,
    link_slots: Any,
    row_slots: Any,
    losses: Any,
    flags: Any,
) -> None:
    """Update the `states` of a block, write its `losses`, and set `flags` where it overflows.

    The tuple `hypotheses` also puts the width into the kernel's symbol. Numba names records only by
    a counter, so two widths that different processes have cached could otherwise share a symbol.
    """
    _draw_errors(hypotheses, noise, errors)
    clipped = read(flags[0].lanes)
    for sweep in schedule:
        for n in range(len(states)):
            relax_links.orient_body(states[n], waves)
        first = first_row = 0
        while first < len(links):
            end, rows = _find_batch(links, first)
            batch, own_steps = links[first:end], steps[first_row : first_row + rows]
            own_errors = errors[first_row if len(noise) else 0 :]
            for n in range(len(batch)):
                relax_links.relate_bodies(states, batch[n], waves, link_slots[n])
            _sum_rows(bodies, batch, own_steps, own_errors, sweep, link_slots, row_slots[:rows])
            for n in range(len(batch)):
                write(losses[first + n].lanes, read(link_slots[n].loss))
                relax_links.weigh_link(batch[n], sweep, link_slots[n])
                relax_links.trace_link(states, bodies, batch[n], link_slots[n])
            for n in range(len(batch)):
                clipped = clipped | relax_links.push_bodies(states, batch[n], link_slots[n])
            first, first_row = end, first_row + rows
        for n in range(len(states)):
            clipped = clipped | relax_links.move_body(states[n], bodies[n], sweep)
    write(flags[0].lanes, clipped)


@inlined
def _find_batch(links: Any, first: int) -> tuple[int, int]:
    """Return the end of the batch that starts at link `first`, and its rows, all of one kind."""
    end, rows = first, 0
    while end < len(links) and rows < _BATCH_ROWS and links[end].planar == links[first].planar:
        end, rows = end + 1, rows + links[end].rows
    return end, rows


@inlined
def _sum_rows(
    bodies: Any, batch: Any, steps: Any, errors: Any, sweep: Any, link_slots: Any, slots: Any
) -> None:
    """Take the rows of a `batch` from the motions in `link_slots` to the sums there."""
    end = Index(0)
    for n in range(len(batch)):
        first, end = end, end + Index(batch[n].rows)
        _, second = relax_links.get_both(bodies, batch[n].ends)
        relax_rows.move_points(link_slots[n], second.lever_shift, first, end, steps, errors, slots)
    if batch[0].planar:
        relax_rows.compare_planes(steps, errors, slots)
    else:
        relax_rows.compare_ranges(slots)
        relax_rows.normalise_ranges(slots)
    relax_rows.weigh_rows(steps, sweep.row_width, slots)
    end = Index(0)
    for n in range(len(batch)):
        first, end = end, end + Index(batch[n].rows)
        relax_rows.sum_forces(first, end, steps, slots, link_slots[n])


@inlined
def _draw_errors(hypotheses: tuple[int, ...], noise: Any, errors: Any) -> None:
    """Write each row's random error. Without `noise`, write zeros, which all batches share."""
    for lane, hypothesis in enumerate(hypotheses):
        errors[0].lanes[lane] = hypothesis
    numbers = read(errors[0].lanes)
    for k in range(len(errors)):
        error = relax_rows.zero_like(numbers)
        if len(noise):
            error = _to_signs(noise[k].row_signs, numbers) * noise[k].size
            error = error + _to_signs(noise[k].link_signs, numbers) * (noise[k].size >> 1)
        write(errors[k].lanes, error * minimum(numbers, 1))  # hypothesis 0 has no errors


@inlined
def _to_signs(bits: int, hypotheses: Lanes) -> Lanes:
    return 1 - 2 * ((bits >> hypotheses) & 1)


@inlined
def _shorten(coordinate: int, shift: int) -> int:
    """Round a point's coordinate to that of a lever."""
    half, bound = (1 << shift) >> 1, 1 << (LEVER_BITS - 1)
    return min(max((coordinate + half) >> shift, -bound), bound - 1)
