"""The entries of a partial swap U = cos η · I − i sin η · G, from its rotation's quaternion.

Up to their signs, the entries of G = (u ⊗ u†) SWAP are ten real numbers. Each is a sum or a
difference of two products of the quaternion's components, and has a name such as ``ww+zz``.
"""

from amaranth import Value

from tmesh.core.tensor.commands import FRACTION
from tmesh.core.tensor.golden.partial_swap import SWAP_LIMIT

#: The pairs of products that give a sum and a difference. The first two sums are G's diagonal.
PRODUCTS = (("ww", "zz"), ("xx", "yy"), ("wy", "xz"), ("yz", "wx"), ("xy", "xy"), ("wz", "wz"))

#: The diagonal of G, which is real; and the real and imaginary parts of the entries below it.
_DIAGONAL = ("ww+zz", "xx+yy", "xx+yy", "ww+zz")
_BELOW_DIAGONAL = {
    (1, 0): ((-1, "wy-xz"), (1, "yz+wx")),
    (2, 0): ((1, "wy+xz"), (1, "yz-wx")),
    (3, 0): ((1, "xx-yy"), (1, "xy+xy")),
    (2, 1): ((1, "ww-zz"), (1, "wz+wz")),
    (3, 1): ((-1, "wy+xz"), (-1, "yz-wx")),
    (3, 2): ((1, "wy-xz"), (-1, "yz+wx")),
}


def list_entries() -> dict[tuple[int, int, str], tuple[int, str]]:
    """Return a sign and a name for each row, column and part of U.

    The name is ``cos``, or that of a number of G, which the sine must still scale.
    """
    entries = {}
    for i, name in enumerate(_DIAGONAL):
        entries[i, i, "re"] = 1, "cos"
        entries[i, i, "im"] = -1, name
    for (i, j), ((re_sign, re), (im_sign, im)) in _BELOW_DIAGONAL.items():
        entries[i, j, "re"] = im_sign, im
        entries[j, i, "re"] = -im_sign, im
        entries[i, j, "im"] = entries[j, i, "im"] = -re_sign, re
    return entries


def exceeds_limit(x: Value) -> Value:
    """Return a bit that is high unless −`SWAP_LIMIT` ≤ `x` < `SWAP_LIMIT`."""
    quarters, limit = x.shift_right(FRACTION - 2), SWAP_LIMIT >> FRACTION - 2
    return ~quarters.matches(*range(-limit, limit))
