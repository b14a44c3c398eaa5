"""A problem for the block `relax` that keeps its lanes busy, however small its memories are.

The bodies stand on a circle, so each link to the next body has the same motion. Any row therefore
fits any link, and long links can run through a short memory of rows again and again.
"""

import numpy as np
import numpy.typing as npt

from tmesh.core.isa.commands import Command
from tmesh.core.numeric import IntArray
from tmesh_robots.hw.poses.relax_block import RelaxBlock
from tmesh_robots.relax.commands import FRACTION_BITS, HEADING_BITS, OCTAVE, OFF
from tmesh_sim.payload_rows import fields

#: The rows of each link, which is the most that a record can state.
LINK_ROWS = 128

#: In units: the circle's radius, the greatest coordinate of a point, and a row's deviation.
_RADIUS, _REACH, _DEVIATION = 3000, 1000, 16

#: The bits that shorten `_REACH` to a lever.
_LEVER_SHIFT = 4


def build_ring(block: RelaxBlock, rng: np.random.Generator) -> tuple[IntArray, IntArray, IntArray]:
    """Return the operands that load the problem, those of one sweep, and reads of all slots.

    The bodies start a few deviations from their true poses. Masses follow the data sheet.
    """
    columns, count = len(fields(block.i.payload.shape())), block.bodies

    def to_operands(command: Command, *words: npt.ArrayLike) -> IntArray:
        table = np.column_stack(np.broadcast_arrays([command], *words))
        return np.pad(np.rint(table), [(0, 0), (0, columns - table.shape[1])]).astype(np.int64)

    turn = np.exp(2j * np.pi / count)
    a, b = rng.uniform(-_REACH, _REACH, (2, block.rows, 2)) @ [1, 1j]
    rises, errors = rng.uniform(-_REACH, _REACH, block.rows), rng.normal(0, _DEVIATION, block.rows)
    ranges = np.hypot(np.abs((b + _RADIUS) * turn - _RADIUS - a), rises) + errors
    measured = a.real, a.imag, b.real, b.imag, rises, ranges.clip(0)

    deviation, width, links = OCTAVE * np.log2(_DEVIATION), 2 * OCTAVE, np.arange(block.links)
    ends, mass = (links % count, (links + 1) % count), 2 * LINK_ROWS * -(-block.links // count)
    mobility = OCTAVE * np.log2(_DEVIATION / 1024 / mass)
    turning = mobility + OCTAVE * np.log2(2 ** (23 + _LEVER_SHIFT) / (2 * np.pi * _REACH**2))

    slots = np.arange(count * block.lanes)
    bodies, (x, y, z) = slots // block.lanes, rng.normal(0, 3 * _DEVIATION, (3, len(slots)))
    true = _RADIUS * turn**bodies
    places = np.array([true.real + x, true.imag + y, z]) * 2**FRACTION_BITS
    masses = mobility, mobility, mobility, turning, mobility
    setup = [
        to_operands(Command.WRITE_BODIES, np.arange(count), *masses, 0, _LEVER_SHIFT),
        to_operands(
            Command.WRITE_BODY_LINKS, links, *ends, *ends, LINK_ROWS - 1, 0, deviation, 64, 1
        ),
        to_operands(Command.WRITE_ROWS, np.arange(block.rows), *measured, deviation),
        to_operands(Command.WRITE_SLOTS, slots, *places, bodies * 2**HEADING_BITS // count),
    ]
    sweep = links[-1], count - 1, 31, 1, width, 2 * width, width, 2 * OCTAVE, -OFF - 1
    return (
        np.concatenate(setup),
        to_operands(Command.RELAX, *sweep),
        to_operands(Command.READ_SLOTS, slots),
    )
