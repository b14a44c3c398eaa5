"""The floorplans of the tensor engines, which take nearly all multipliers of their chips."""

from tmesh_hw.vendor.ecp5.strips import Strip

#: The first and last column of the multipliers for each column of T, and for its terms of Y.
_T_COLUMNS = (4, 26), (27, 50), (73, 96), (97, 119)
_Y_COLUMNS = (4, 27), (31, 54), (69, 92), (96, 119)

#: The multipliers of a lane of the MAC, for T and for Y.
_T_SIZE, _Y_SIZE = 11, 6

#: The middle column of each lane of the eigensolver.
_SOLVERS = 16, 46, 78, 108


def list_85f_strips() -> list[Strip]:
    """List the strips of `ecpix5-tensor`.

    Each column of T has a quarter of the chip's width. The rest of a step lies in the middle, from
    where U and X spread to both sides::

        row 10  multipliers   T, upper row    | Kronecker |    T, upper row
        row 22  RAMs          Ethernet           states               links
        row 34  multipliers   Y, both rows    |   swap    |    Y, both rows
        row 46  RAMs          Ethernet          operators             links
        row 58  multipliers   T, lower row    | normalise |    T, lower row
        row 70  RAMs          eigensolver     |  purify   | eigensolver, levels
        row 82  RAMs          the eigensolver's four lanes, side by side
    """
    strips = []
    for lane in range(8):
        (half, column), t, y = divmod(lane, 4), _T_SIZE * lane, 8 * _T_SIZE + _Y_SIZE * lane
        strips += [
            Strip(r"\.mac\.", (10, 58)[half], *_T_COLUMNS[column], chosen=(t, t + _T_SIZE)),
            Strip(r"\.mac\.", 34, *_Y_COLUMNS[column], chosen=(y, y + _Y_SIZE)),
        ]
    for lane, middle in enumerate(_SOLVERS):
        strips += [
            Strip(rf"lane{lane}\.(bank_._[ab]|results)", 70, middle - 6, middle + 6),
            Strip(rf"lane{lane}\.bank", 82, middle - 6, middle + 6),
        ]
    return [
        *strips,
        Strip(r"\.kronecker\.", 10, 53, 70),
        Strip(r"\.swap\.", 34, 58, 63),
        Strip(r"\.normalise\.", 58, 53, 58),
        Strip(r"\.spectra\.", 58, 69, 70),
        Strip(r"\.accumulator\.", 58, 63, 63),
        Strip(r"\.purifier\.", 70, 62, 71),
        Strip(r"\.states\.", 22, 19, 98),
        Strip(r"\.operators\.", 46, 22, 93),
        Strip(r"\.links\.levels\.", 70, 116, 120),
        Strip(r"\.links\..*column0", 22, 102, 120),
        Strip(r"\.links\.", 46, 96, 120),
        Strip(r"\.sequencer\.", 70, 53, 60),
        # The rest has the slow clock, and takes the sites that are left.
        Strip(r"\.inward\.", 34, 4, 18, weight=0.01),
        Strip("", 70, 4, 64, weight=0.01),
    ]


def list_25f_strips() -> list[Strip]:
    """List the strips of `ulx3s-25f-tensor`.

    A step runs from left to right along the top, and the eigensolver lies below its end::

        row 13  multipliers   swap | Kronecker |     T     |   Y   | normalise, entropy
        row 25  RAMs          operators     | states      |                   purify
        row 37  RAMs          packets       | links       |              eigensolver
    """
    return [
        Strip(r"\.swap\.", 13, 4, 6),
        Strip(r"\.kronecker\.", 13, 13, 13),
        Strip(r"\.mac\.", 13, 15, 56),
        Strip(r"\.(normalise|spectra|accumulator)\.", 13, 58, 65),
        Strip(r"\.purifier\.", 25, 55, 66),
        Strip(r"\.operators\.", 25, 4, 19),
        Strip(r"\.memory\.(states|scratch)", 25, 22, 42),
        Strip(r"\.links\.", 37, 26, 35),
        Strip(r"\.jacobi\.", 37, 55, 66),
        Strip("", 37, 4, 19),
    ]
