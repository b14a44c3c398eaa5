"""The pipelines of RELAX as blocks under test, with operands and the golden model's results."""

import functools
from collections.abc import Callable
from typing import Any

import numpy as np

from tmesh.core.isa import relax_records
from tmesh.core.isa.relax_records import Bits
from tmesh.core.numeric import IntArray, saturate
from tmesh_robots.hw.relax.formats import SUMS
from tmesh_robots.hw.relax.gradient import LinkGradient
from tmesh_robots.hw.relax.link_forces import LinkForces
from tmesh_robots.hw.relax.motions import MotionPipeline
from tmesh_robots.hw.relax.mover import FoldedMover, Mover
from tmesh_robots.hw.relax.residual import RowResidual
from tmesh_robots.hw.relax.sums import RowSums
from tmesh_robots.relax import commands as relax
from tmesh_robots.relax.commands import HEADING_BITS, OCTAVE, PLACE_BITS, Table
from tmesh_robots.relax.golden import relax as golden
from tmesh_robots.relax.golden.logarithms import ANGLE_BITS, cosine, exp, scale, sine
from tmesh_robots.sim.relax_packets import draw_numbers, draw_records
from tmesh_sim.payload_rows import rows

Vectors = tuple[IntArray, IntArray]
Rng = np.random.Generator

#: The operands that share one sweep, and are either all usual or all extreme.
_GROUP = 10


def draw_vectors(name: str, rng: Rng, n: int) -> Vectors:
    """Draw about `n` operands of the pipeline `name` and their results, in four equal parts."""
    draw = PIPELINES[name][1]
    groups = [draw(rng, group % 2 == 1) for group in range(4 * max(1, n // (4 * _GROUP)))]
    inputs, expected = map(np.concatenate, zip(*groups, strict=True))
    return inputs, expected


def _draw(rng: Rng, width: int, count: int = 1, *, signed: bool = True) -> IntArray:
    """Draw a group of numbers, with a last axis for one hypothesis."""
    return draw_numbers(rng, Bits(width, signed, count), _GROUP)[..., None]


def _to_table(dtype: np.dtype[np.void], **columns: Any) -> Table:
    table = np.zeros(_GROUP, dtype)
    for name in columns.keys() & set(dtype.names or ()):
        table[name] = np.reshape(columns[name], table[name].shape)
    return table


def _draw_sweep(rng: Rng, extreme: bool) -> tuple[IntArray, np.void]:
    """Draw one sweep, as a row of its record for each operand, and for the golden model."""
    record = draw_records(rng, relax_records.SWEEP, 1, extreme=extreme)
    values = (record[n] if n in record else -record[f"minus_{n}"] for n in relax.SWEEP_FIELDS)
    sweep = np.concatenate(list(values)).astype(np.int32).view(relax.SWEEP)[0]
    return rows(*record.values()).repeat(_GROUP, axis=0), sweep


def _draw_residuals(rng: Rng, extreme: bool) -> Vectors:
    angle, planar = _draw(rng, ANGLE_BITS), rng.random((_GROUP, 1)) < 0.3
    cos, sin, size = cosine(angle), sine(angle), 16 if extreme else int(rng.integers(4, 15))
    shift, bias = _draw(rng, size + 2, 3), _draw(rng, size + 2 if extreme else 4) * ~planar
    a, b, normal = _draw(rng, size, 3), _draw(rng, size, 3), _draw(rng, 8, 3)
    measured, deviation = (_draw(rng, width, signed=False) for width in (15, 9))
    width, least = int(rng.integers(512 if extreme else 100)), _draw(rng, 9, signed=False)
    if not extreme:  # the range nearly fits
        turned = (b[:, 0] + 1j * b[:, 1]) * (cos + 1j * sin) / (1 << 14)
        offset = np.stack([turned.real, turned.imag, b[:, 2]], axis=1) + shift - a
        measured = (np.linalg.norm(offset, axis=1) + _draw(rng, 8)).clip(0, 32767).astype(int)
        deviation = rng.integers(0, 200, deviation.shape)
    white, constant, noisy = rng.integers(0, 2, (3, _GROUP, 1))
    large, small = exp(deviation), exp(deviation - OCTAVE)
    pulls = golden.mac(
        golden.Motions(cos, sin, shift, bias),
        _to_table(relax.ROW, a=a, b=b, range=measured, normal=normal, deviation=deviation),
        _to_table(relax.LINK, planar=planar, deviation=least),
        noisy * ((1 - 2 * white) * large + (1 - 2 * constant) * small),
        width,
    )
    motion = rows(cos, sin + cos, sin - cos, shift, bias)
    points = rows(a[:, :2], b[:, :2], b[:, 0] + b[:, 1], b[:, 2] - a[:, 2])
    weights = rows(deviation + width, np.maximum(deviation - least, 0))
    noise = rows(large + small, large - small, white, constant, noisy)
    inputs = rows(motion, points, measured * ~planar, normal, planar, weights, noise)
    return inputs, rows(pulls.force, pulls.turned, pulls.pull, pulls.loss)


def _draw_products(rng: Rng, extreme: bool) -> Vectors:
    force, pull = _draw(rng, 13, 3).clip(-4032, 4032), _draw(rng, 13)
    pulls = golden.Pulls(force, _draw(rng, 17, 2), pull, _draw(rng, 11, signed=False))
    a, shift = _draw(rng, 8, 2), rng.integers(0, 16 if extreme else 10, (_GROUP, 1))
    products = golden.kronecker(pulls, a, np.stack([0 * shift, shift], axis=1))
    clears = (rng.random(_GROUP) < 0.2) | (np.arange(_GROUP) == _GROUP - 1)
    links = np.split(rows(products, pull, pulls.loss), np.flatnonzero(clears) + 1)
    inputs = rows(force, pulls.turned, pull, pulls.loss, a, shift, clears)
    return inputs, np.concatenate([np.cumsum(terms, axis=0) for terms in links])


def _draw_sums(rng: Rng, extreme: bool) -> tuple[IntArray, IntArray, IntArray]:
    """Draw sums of f ⊗ (1, a, b) and the rest of `LinkGradient.i`; return both and the trace."""
    force, moments = (SUMS[name].shape.elem_shape.width for name in ("force", "moments"))
    spare, heading = 0 if extreme else 3, _draw(rng, HEADING_BITS, signed=False)
    sums = np.hstack([_draw(rng, force - spare, 3), _draw(rng, moments - spare, 4)])
    angle = heading >> HEADING_BITS - ANGLE_BITS
    translation, planar = _draw(rng, 18 - spare, 2), rng.random((_GROUP, 1)) < 0.5
    shifts = rng.integers(0, 16 if extreme else 6, (_GROUP, 2, 1))
    wrench = golden.partial_trace(sums, heading)
    carried = golden.carry_torque(sums, wrench[:, 4], translation, shifts)
    wrench[:, 3] = np.where(planar, carried, wrench[:, 3])
    return sums, rows(cosine(angle), sine(angle), translation, shifts, planar), wrench


def _draw_gradients(rng: Rng, extreme: bool) -> Vectors:
    sums, link, wrench = _draw_sums(rng, extreme)
    return rows(sums, link), rows(wrench)


def _draw_forces(rng: Rng, extreme: bool) -> Vectors:
    (sums, frame, wrench), (_, sweep) = _draw_sums(rng, extreme), _draw_sweep(rng, extreme)
    pull, loss = _draw(rng, SUMS["pull"].width), _draw(rng, SUMS["loss"].width, signed=False)
    link = draw_records(rng, relax_records.LINK, _GROUP, extreme=extreme)
    links = _to_table(relax.LINK, **link, rows=link["last_row"] + 1)
    gains = golden.weigh_links(links, loss, pull, sweep)
    forces, stretch = (
        scale(wrench, gains[:, None]),
        scale(saturate(pull, golden.SUM_BITS)[0], gains),
    )
    narrowing = np.full(_GROUP, sweep["row_width"] - sweep["link_width"])
    inputs = rows(sums, pull, loss, frame, link["last_row"], link["gain"], narrowing)
    return inputs, rows(forces[:, [0, 1, 2, 3, 0, 1, 2, 4]], stretch)


def _draw_poses(rng: Rng, extreme: bool) -> IntArray:
    """Draw the coordinates of a group of bodies, a fifth of them near a multiple of 45°."""
    poses = draw_records(rng, relax_records.POSE, _GROUP, extreme=extreme)
    near = (rng.integers(8, size=_GROUP) << HEADING_BITS - 3) + rng.integers(-99, 99, _GROUP)
    heading = np.where(rng.random(_GROUP) < 0.2, near, rng.integers(1 << HEADING_BITS, size=_GROUP))
    return rows(poses["place"], heading % (1 << HEADING_BITS), poses["bias"])[..., None]


def _draw_motions(rng: Rng, extreme: bool) -> Vectors:
    first, second, *radios = bodies = [_draw_poses(rng, extreme) for _ in range(4)]
    ends = np.arange(_GROUP)[:, None] + [0, _GROUP]
    links = _to_table(relax.LINK, ends=ends, radios=ends + 2 * _GROUP)
    motions = golden.relate_bodies(np.concatenate(bodies), links)
    planar, *silenced = rng.random((3, _GROUP, 1)) < 0.3
    angle = first[:, relax.HEADING] >> HEADING_BITS - ANGLE_BITS
    biases = (radio[:, relax.BIAS] for radio in radios)
    inputs = rows(first[:, :4], silenced[0], second[:, :4], silenced[1], *biases, planar)
    cos, sin, bias = motions.cos, motions.sin, saturate(motions.bias, PLACE_BITS - 4)[0] * ~planar
    return inputs, rows(cos, sin + cos, sin - cos, motions.shift, bias, cosine(angle), sine(angle))


def _draw_mover(rng: Rng, extreme: bool) -> Vectors:
    poses, momenta = _draw_poses(rng, extreme), _draw(rng, 24 if extreme else 18, 5)
    body = draw_records(rng, relax_records.BODY, _GROUP, extreme=extreme)
    (record, sweep), table = _draw_sweep(rng, extreme), _to_table(relax.BODY, **body)
    # The model has one flag for all bodies, so it moves each alone.
    moved = [golden.move_bodies(poses[[n]], momenta[[n]], table[[n]], sweep) for n in range(_GROUP)]
    inputs = rows(poses, momenta, body["mobility"], body["spring"], body["lever_shift"], record)
    return inputs, rows(*map(np.concatenate, zip(*moved, strict=True)))


#: Each pipeline's class, and the function that draws a group of its operands.
PIPELINES: dict[str, tuple[Callable[[], Any], Callable[[Rng, bool], Vectors]]] = {
    "row_residual": (RowResidual, _draw_residuals),
    "row_sums": (RowSums, _draw_products),
    "link_gradient": (LinkGradient, _draw_gradients),
    "link_forces": (LinkForces, _draw_forces),
    "motions": (MotionPipeline, _draw_motions),
    "mover": (Mover, _draw_mover),
    "compact_residual": (functools.partial(RowResidual, compact=True), _draw_residuals),
    "compact_sums": (functools.partial(RowSums, compact=True), _draw_products),
    "folded_mover": (FoldedMover, _draw_mover),
}
