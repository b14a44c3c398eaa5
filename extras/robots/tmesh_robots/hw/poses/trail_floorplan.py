"""The floorplan of `ecpix5-trail`, which takes nearly all multipliers and block RAMs of an 85F.

A row flows from the bottom of the chip to its top, and each cluster has one half::

    row 10  multipliers   forces   motions | motions   forces
    row 22  RAMs          momenta    poses | poses    momenta     the mover lies between
    row 34  multipliers   Kronecker products of the lanes
    row 46  RAMs          biases, sines, bodies, links
    row 58  multipliers   MACs of the lanes
    row 70  RAMs          rows                                    the slow clock's logic
    row 82  RAMs          rows
"""

from collections.abc import Iterator

from tmesh_hw.vendor.ecp5.strips import Strip

#: The sum of two columns that mirror each other, and the middle column of each lane on the left.
_MIRROR, _LANES = 123, (11, 26, 40, 55)


def list_strips() -> list[Strip]:
    """List the strips of all macros."""
    return [
        *_list_cluster(0),
        *_list_cluster(1),
        Strip(r"\.bodies\.", 46, 57, 66),
        Strip(r"\.scheduler\.", 46, 69, 93, weight=0.3),
        Strip(r"\.feed\.", 76, 4, 120),
        # The rest has the slow clock, and takes the sites that are left.
        Strip(r"\.link\.", 46, 4, 20, weight=0.01),
        Strip(r"\.(align|records)\.", 58, 20, 50, weight=0.01),
        Strip("", 58, 100, 120, weight=0.01),
    ]


def _list_cluster(number: int) -> Iterator[Strip]:
    def lay(pattern: str, row: int, *columns: int, chosen: tuple[int, int] = (0, 99)) -> Strip:
        first, last = (_MIRROR - column if number else column for column in columns)
        return Strip(rf"cluster{number}\..*{pattern}", row, first, last, chosen)

    for lane, middle in enumerate(_LANES):
        # A MAC has six products of the point, the range's square, and two of the force.
        mac, left, right = rf"lane{lane}\.mac", middle - 6, middle + 6
        yield lay(mac, 58, right, left, chosen=(0, 6))
        yield lay(mac, 46, left, left, chosen=(6, 7))
        yield lay(mac, 34, left + 2, left + 4, chosen=(7, 9))
        yield lay(rf"lane{lane}\.kronecker", 34, middle, right)
    yield lay(r"trace\.", 10, 4, 15)
    yield lay("forces", 10, 17, 28)
    yield lay(r"own\.", 46, 46, 48)
    yield lay(r"between\.", 46, 51, 53)
    yield lay("motions", 10, 40, 46)
    for bank in range(2):
        yield lay(f"momenta.*bank{bank}", 22, 5, 29)
        yield lay(f"creeps.*bank{bank}", 22, 33, 38)
        yield lay(f"ends.*bank{bank}", 22, 42, 62)
        yield lay(f"biases.*bank{bank}", 46, 38, 43)
