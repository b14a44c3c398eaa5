"""The layouts of the numbers that pass between the parts of RELAX."""

from typing import Any

from amaranth import Shape, Value, signed
from amaranth.hdl import ShapeLike, ValueLike
from amaranth.lib import data

from tmesh.core.config import CoreConfig
from tmesh.core.isa import relax_records
from tmesh.core.isa.commands import RELAXATION
from tmesh_hw.layouts import NamedArray, struct
from tmesh_robots.hw.geometry.formats import kind_layout
from tmesh_robots.relax.commands import BIAS, COORDINATES
from tmesh_robots.relax.golden.logarithms import SINE_BITS
from tmesh_robots.relax.golden.relax import LEVER_BITS, MOMENTUM_BITS, SHIFT_BITS


def vector(width: int, length: int) -> NamedArray:
    """Return the layout of `length` signed numbers of `width` bits."""
    return NamedArray(signed(width), length)


def record_layout(record: relax_records.Record, *omitted: str) -> data.StructLayout:
    """Return the layout of a `record` of the instruction set, without the `omitted` fields."""
    members: dict[str, ShapeLike] = {}
    for name, field in record.items():
        shape = Shape(field.width, field.signed)
        members[name] = NamedArray(shape, field.count) if field.count > 1 else shape
    return struct(**{name: shape for name, shape in members.items() if name not in omitted})


def view_record(record: relax_records.Record, bits: ValueLike) -> Any:
    """Return the lowest of `bits` as the fields of a `record`."""
    layout = record_layout(record)
    return data.View(layout, Value.cast(bits)[: layout.size])


def assign(target: Any, source: Any) -> list[Any]:
    """Return the statements that copy each member of the view `target` that `source` has too."""
    statements = []
    for name in (name for name in target.shape().members if name in source.shape().members):
        is_array = isinstance(target.shape()[name].shape, data.ArrayLayout)
        pairs = zip(target[name], source[name], strict=True) if is_array else None
        statements += [a.eq(b) for a, b in pairs or [(target[name], source[name])]]
    return statements


#: The bits of a sine, of a logarithm, of a row's force, and of the number of a link's rows.
SINE_WIDTH, LOGARITHM_WIDTH, FORCE_WIDTH, ROW_BITS = SINE_BITS + 2, 12, 13, 7

#: The bits of a point's coordinate after a rotation, of a range, and of a row's loss.
TURNED_WIDTH, RANGE_WIDTH, ROW_LOSS_WIDTH = 17, 15, 11

#: The bits of a link's force, torque or pull after its gain.
WRENCH_WIDTH = MOMENTUM_BITS

#: A record with its command.
ORDER = struct(
    kind=kind_layout(RELAXATION),
    record=max(relax_records.count_bits(each.spec.packed_record) for each in RELAXATION),
)

BODY = record_layout(relax_records.BODY, "body")
SWEEP = record_layout(relax_records.SWEEP)
STORED_ROW = record_layout(relax_records.ROW, "row")
POSE = record_layout(relax_records.POSE)
MOMENTA = vector(MOMENTUM_BITS, COORDINATES)
LOSS = relax_records.LOSS["loss"].width
TURN = struct(cos=signed(SINE_WIDTH), sin=signed(SINE_WIDTH))

#: All that a slot holds.
STATE = struct(pose=POSE, silenced=1, momenta=MOMENTA)

#: The bits by which a link shortens the levers on each end.
LEVER_SHIFTS = NamedArray(4, 2)

#: What the partial trace needs of a link's motion: the turn of its first body, and x and y of the
#: translation.
FRAME = struct(own=TURN, translation=vector(SHIFT_BITS + 1, 2))

#: What a link reads from each of its ends.
END = record_layout(relax_records.START, "slot", "bias")

#: How a link's second body lies in the frame of its first. The sums give a rotation by three
#: products. `bias` is limited to a width that any range stays within.
MOTION = struct(
    cos=signed(SINE_WIDTH),
    sin_plus_cos=signed(SINE_WIDTH),
    sin_minus_cos=signed(SINE_WIDTH),
    shift=vector(SHIFT_BITS + 1, 3),
    bias=signed(18),
)

#: A row as `RowResidual` takes it. A plane row has the range 0. `tolerance` is the logarithm of its
#: deviation times the sweep's width. `errors` are the sum and difference of both random errors.
ROW = struct(
    a=vector(16, 2),
    b=vector(16, 2),
    b_sum=signed(17),
    rise=signed(17),
    range=RANGE_WIDTH,
    normal=vector(8, 3),
    planar=1,
    tolerance=10,
    vagueness=9,
    errors=NamedArray(17, 2),
)

#: The signs of a row's white and constant errors in one hypothesis, and whether it has any.
NOISE = struct(white=1, constant=1, noisy=1)

#: The results of `RowResidual`, as in `golden.relax.Pulls`.
PULLS = struct(
    force=vector(FORCE_WIDTH, 3),
    turned=vector(TURNED_WIDTH, 2),
    pull=signed(FORCE_WIDTH),
    loss=ROW_LOSS_WIDTH,
)

#: What `RowSums` needs of a row: the lever of a, and the shift that makes one of b. If
#: `clears` is high, the next row begins new sums.
LEVERS = struct(a=vector(LEVER_BITS, 2), shift=4, clears=1)

#: A link's sums of f ⊗ (1, a, b) as in `golden.relax.kronecker`, of its pulls, and of its losses.
SUMS = struct(
    force=vector(FORCE_WIDTH + ROW_BITS, 3),
    moments=vector(FORCE_WIDTH + LEVER_BITS - 1 + ROW_BITS, 4),
    pull=signed(FORCE_WIDTH + ROW_BITS),
    loss=LOSS,
)

#: A link's force and torque on each end, and its pull on both biases.
FORCES = struct(ends=NamedArray(vector(WRENCH_WIDTH, BIAS), 2), stretch=signed(WRENCH_WIDTH))


def link_layout(config: CoreConfig) -> data.StructLayout:
    """Return the layout of a stored link, whose addresses are only as wide as needed."""
    pair = NamedArray(range(config.relax_bodies), 2)
    members = record_layout(relax_records.LINK, "link", "mixed_seed").members
    return struct(**{**members, "ends": pair, "radios": pair})


def issued_layout(config: CoreConfig) -> data.StructLayout:
    """Return the layout of a link in a sweep.

    It is `live` unless it is skipped, and `final` if it ends the sweep. `repeats` has a bit for
    each radio that the link before has on the same side.
    """
    return struct(**link_layout(config).members, live=1, final=1, repeats=2)


def count_cluster_lanes(config: CoreConfig) -> int:
    """Count the lanes of one cluster. Its serial parts then keep up with the shortest links."""
    return min(config.relax_lanes, relax_records.MIN_LINK_CYCLES)


def is_compact(config: CoreConfig) -> bool:
    """Tell whether the unit has so few lanes that it should save area rather than cycles."""
    return config.relax_lanes < relax_records.MIN_LINK_CYCLES


def slots_layout(config: CoreConfig) -> data.StructLayout:
    """Return the layout of the slots of a link's ends and radios, in one lane of a cluster."""
    pair = NamedArray(range(config.relax_bodies * count_cluster_lanes(config)), 2)
    return struct(ends=pair, radios=pair, valid=1)
