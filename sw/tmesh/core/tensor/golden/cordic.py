"""CORDIC in integers, equal to the gateware bit for bit (Volder 1959; Walther 1971).

CORDIC has two modes. *Rotation* turns a vector (x, y) by an angle, and *vectoring* finds its length
and angle. Angles are in half turns: 1.0 stands for π, and they wrap around at ±1.

Vectoring returns the angle atan(y/x), which is in [−½, ½], and a length with the sign of x. So
(x, y) = length · (cos, sin) holds in all four quadrants. The angle of (0, 0) is arbitrary, and
comes out as 0.555.
"""

import dataclasses
import functools
import math
from fractions import Fraction
from typing import ClassVar

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.support import checks
from tmesh.support.compiled import compiled
from tmesh.support.errors import InvalidInput


@dataclasses.dataclass(frozen=True)
class CordicFormat:
    """The CORDIC's internal word lengths, for operands and results with `f` fraction bits.

    Coordinates have 4 integer bits and f + 6 fraction bits. The six extra bits absorb rounding
    errors, as the eigensolver chains dozens of rotations. Angles are in half turns, with a sign bit
    and f + 8 fraction bits.
    """

    f: int

    #: The most fraction bits.
    MAX_F: ClassVar[int] = 16

    def __post_init__(self) -> None:
        object.__setattr__(self, "f", checks.integer("f", self.f, least=4, most=self.MAX_F))

    @property
    def fraction(self) -> int:
        """The number of fraction bits of the CORDIC's coordinates x and y."""
        return self.f + 6

    @property
    def width(self) -> int:
        """The total bits of a CORDIC coordinate: its fraction bits and four integer bits.

        Four are needed because an input vector may have the length 2√2, and the CORDIC iterations
        stretch it by about 1.65.
        """
        return self.fraction + 4

    @property
    def angle(self) -> int:
        """Fraction bits of an angle in half turns."""
        return self.f + 8

    @property
    def iterations(self) -> int:
        """The number of CORDIC iterations, enough to resolve an angle to 2^-(f+2) radians."""
        return self.f + 3

    @functools.cached_property
    def angles(self) -> tuple[int, ...]:
        """The angle atan(2⁻ⁱ) by which each CORDIC iteration i turns the vector.

        The angles are in units of π, as integers with `self.angle` fraction bits.
        """
        return tuple(
            round(math.atan(2.0**-i) / math.pi * 2**self.angle) for i in range(self.iterations)
        )

    @functools.cached_property
    def compensation(self) -> tuple[tuple[int, int], ...]:
        """The factor that undoes the growth of a vector during CORDIC, as a sum of powers of two.

        Each of its terms is a pair (sign, shift), which stands for sign·2^−shift. Multiplying
        by the factor therefore takes only shifts and additions.
        """
        gain = math.prod(math.sqrt(1 + 4.0**-i) for i in range(self.iterations))
        rest = Fraction(1 / gain)
        digits: list[tuple[int, int]] = []
        # Eight terms miss the gain by 2.3·10⁻⁷, which would add up over a wide format's rotations.
        tolerance = 2.0 ** -(self.f + 9) if self.f > CordicFormat.MAX_F else 1
        while len(digits) < TERMS or abs(rest) > tolerance:  # canonical signed digits
            shift = -round(math.log2(abs(rest) * 4 / 3) - 0.5)
            sign = 1 if rest > 0 else -1
            digits.append((sign, shift))
            rest -= sign * Fraction(1, 2**shift)
        return tuple(digits)


class WideCordicFormat(CordicFormat):
    """A `CordicFormat` that may be wider than the core's numbers, for the exported eigensolver."""

    MAX_F = 25


#: The least terms of the gain compensation: a tree of three levels of adders.
TERMS = 8

#: Extra fraction bits that the gain compensation keeps below a coordinate.
GUARD = 3

#: The rounding offset of the compensation, just under half an LSB. In gates it fills the empty low
#: bits of the largest term.
HALF = (1 << (GUARD - 1)) - 1


@compiled
def _transform(
    words: IntArray, vectoring: bool, half: int, angles: IntArray, digits: IntArray
) -> None:
    """Run CORDIC in place on `words` (3, n), whose rows are the coordinates x, y and an angle z.

    With `vectoring`, it finds each vector's length and angle. Otherwise it rotates each vector by
    z. `half` is the integer that stands for 180°. `angles` and `digits` are the tables
    `CordicFormat.angles` and `CordicFormat.compensation`.

    The loops are compiled for speed: diagonalising one matrix takes up to thousands of CORDIC
    operations, and a search for worst cases diagonalises millions of matrices. The inner loops run
    over the operands, so that the compiler can use vector instructions.
    """
    x, y, z = words[0], words[1], words[2]
    signs = np.empty_like(x)
    for n in range(len(x)):
        if vectoring:
            signs[n] = x[n] >> 63
            z[n] = 0
        else:
            # An angle beyond a quarter turn loses half a turn, and the vector is negated instead.
            signs[n] = -1 if (z[n] + (half >> 1)) & half else 0
            z[n] = ((z[n] + (half >> 1)) & (half - 1)) - (half >> 1)
        x[n] ^= signs[n]
        y[n] ^= signs[n]
    for i in range(len(angles)):
        angle = angles[i]
        near = (1 << i) >> 1  # rounds to the nearest, halves up
        for n in range(len(x)):
            # 0 to turn up, −1 to turn down: the processor would mispredict every other branch.
            d = ~(y[n] >> 63) if vectoring else z[n] >> 63
            right, up = (x[n] + near) >> i, (y[n] + near) >> i
            x[n] -= (up ^ d) - d
            y[n] += (right ^ d) - d
            z[n] -= (angle ^ d) - d
    # A sum of shifted, truncated copies undoes the gain. It rounds to nearest, halves down.
    total = np.empty_like(x)
    for row in range(2):
        word = words[row]
        for n in range(len(x)):
            total[n] = HALF
        for digit in range(len(digits)):
            sign, shift = digits[digit, 0], digits[digit, 1]
            for n in range(len(x)):
                total[n] += sign * ((word[n] << GUARD) >> shift)
        for n in range(len(x)):
            word[n] = (total[n] >> GUARD) ^ (signs[n] if vectoring and row == 0 else 0)


def transform(
    x: IntArray, y: IntArray, z: IntArray, vectoring: bool, cordic: CordicFormat
) -> tuple[IntArray, IntArray, IntArray]:
    """Run CORDIC vectoring or rotation on arrays that broadcast, and return the new (x, y, z).

    Vectoring turns (x, y) onto the x axis. It returns the signed length, the remaining y near zero,
    and the vector's angle. Rotation turns (x, y) by the angle z. It returns the new x and y, and
    the remaining angle near zero. Angles are in half turns, and the CORDIC gain is already divided
    out.
    """
    operands = [checks.integers(*named) for named in (("x", x), ("y", y), ("z", z))]
    try:
        words = np.empty((3, *np.broadcast(*operands).shape), dtype=np.int64)
    except ValueError:
        shapes = ", ".join(str(operand.shape) for operand in operands)
        raise InvalidInput(f"x, y and z must broadcast, not {shapes}") from None
    words[0], words[1], words[2] = operands
    angles, digits = np.array(cordic.angles), np.array(cordic.compensation)
    _transform(words.reshape(3, -1), vectoring, 1 << cordic.angle, angles, digits)
    return words[0], words[1], words[2]


def vector(x: IntArray, y: IntArray, cordic: CordicFormat) -> tuple[IntArray, IntArray]:
    """Return the signed length and the angle z of (x, y): length·(cos πz, sin πz) = (x, y)."""
    length, _, angle = transform(x, y, np.zeros_like(x), True, cordic)
    return length, angle


def rotate(
    x: IntArray, y: IntArray, z: IntArray, cordic: CordicFormat
) -> tuple[IntArray, IntArray]:
    """Return (x, y) rotated by the angle πz."""
    x, y, _ = transform(x, y, z, False, cordic)
    return x, y
