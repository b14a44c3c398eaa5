"""Computes the 4×4 unitary with which a gossip step mixes the qubits of two linked agents.

The unitary depends on the rotation between the agents' frames, and on the *coupling angle*. That
angle sets how strongly the qubits mix: 0 leaves them unchanged, and π/2 swaps them.
"""

from typing import Any

from amaranth import Cat, Module, Signal, Value, signed
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import onehot_mux, round_shift
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.vendor import MULTIPLY_LATENCY, vendor_of
from tmesh_legacy.hw.sweeps.formats import LINK_CYCLES, Term

#: The ten numbers that make up G = (u ⊗ u†) SWAP, from the quaternion (w, x, y, z) of u.
PARTS = ("ww+zz", "xx+yy", "xz-wy", "wx+yz", "wy+xz", "yz-wx", "xx-yy", "xy+xy", "ww-zz", "wz+wz")

#: The diagonal of G, which is real.
_DIAGONAL = ("ww+zz", "xx+yy", "xx+yy", "ww+zz")

#: Sign, real part and imaginary part of the entries below the diagonal. G is Hermitian.
_BELOW_DIAGONAL = {
    (1, 0): (1, "xz-wy", "wx+yz"),
    (2, 0): (1, "wy+xz", "yz-wx"),
    (3, 0): (1, "xx-yy", "xy+xy"),
    (2, 1): (1, "ww-zz", "wz+wz"),
    (3, 1): (-1, "wy+xz", "yz-wx"),
    (3, 2): (-1, "xz-wy", "wx+yz"),
}


def unitary_layout(f: int) -> data.StructLayout:
    """Return the layout that stores a gossip step's 4×4 unitary U = cos η · I − i sin η · G.

    η is the coupling angle. The matrix G swaps two agents' qubits and rotates each into the other's
    frame. Up to sign, its entries consist of only ten real numbers. The layout holds cos η, those
    ten numbers times sin η, and an overflow flag.
    """
    number = signed(f + 2)
    parts = data.ArrayLayout(number, len(PARTS))
    return data.StructLayout({"cosine": number, "parts": parts, "overflow": 1})


def select_entry(u: data.View, row: int, column: int) -> tuple[Term, Term]:
    """Return the real and imaginary part of one entry of a gossip step's 4×4 unitary `u`.

    `u` is stored compactly, in `unitary_layout`. Each part is returned as a pair (sign, value),
    where the sign is +1 or −1.
    """
    if row == column:
        return (1, u.cosine), (-1, u.parts[PARTS.index(_DIAGONAL[row])])
    sign, *names = _BELOW_DIAGONAL[max(row, column), min(row, column)]
    re, im = (u.parts[PARTS.index(name)] for name in names)
    return (sign if row > column else -sign, im), (-sign, re)


class ScaledExchange(wiring.Component):
    """Computes the 4×4 unitary U = cos η · I − i sin η · G for gossip along a mesh link.

    The angle η sets how strongly the two agents' qubits mix. The matrix G swaps these qubits and
    rotates each into the other's frame. G follows from the link's rotation, a unit quaternion. The
    result equals that of `tmesh.core.tensor.golden.sweeps.build_operators`.

    Up to sign, G's entries consist of only ten real numbers, listed in `PARTS`. Three multipliers
    compute one of them per cycle. The output's overflow flag rises if any of the ten reaches 1.5,
    which cannot happen with a unit quaternion.

    The class attribute `latency` gives the cycles from an input to its result. `interval` gives the
    fewest cycles between two inputs.

    Parameters
    ----------
    f: fraction bits of Q(2, f).

    Members
    -------
    i: ``{rotation: 4 × signed(f+2), cosine, sine}``: the quaternion, cos η and sin η, at most once
       in `interval` cycles. The sine must lie within ±1.
    o: U in `unitary_layout`, valid for one cycle, `latency` cycles later
    """

    #: The cycles after the input in which the first part is rounded, and in which it is scaled.
    _ROUNDED = 4 + MULTIPLY_LATENCY
    _SCALED = _ROUNDED + MULTIPLY_LATENCY + 1

    latency, interval = _SCALED + len(PARTS), LINK_CYCLES

    def __init__(self, *, f: int) -> None:
        self.f = f
        number = signed(f + 2)
        link = {"rotation": data.ArrayLayout(number, 4), "cosine": number, "sine": number}
        super().__init__(
            {"i": In(pulses(data.StructLayout(link))), "o": Out(pulses(unitary_layout(f)))}
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f = self.f
        at = delay_pulse(m, self.i.valid, self.latency)
        link = hold(m, self.i.payload, at[0])
        part = self._compute_parts(m, platform, link.rotation, at)

        # The next link arrives before this one is done, so its coupling moves along with it.
        sine, cosine = (hold(m, link[name], at[self._ROUNDED - 1]) for name in ("sine", "cosine"))
        # Rounding half to even is symmetric, so entries that differ only in sign share a part.
        product = vendor_of(platform).multiply(m, part[: f + 2].as_signed(), sine)
        scaled = Signal(signed(f + 2), reset_less=True)
        parts = Signal.like(self.o.payload.parts, reset_less=True)
        m.d.sync += [
            scaled.eq(round_shift(product, f)),
            parts.eq(Cat(parts.as_value()[f + 2 :], scaled)),
        ]

        # The two parts of the diagonal come first, and no other part is larger than both.
        too_large, overflow = Signal(2, reset_less=True), Signal(reset_less=True)
        m.d.sync += too_large.eq(Cat(part >> (f - 1) >= 3, too_large))
        with m.If(at[self._ROUNDED + 2]):
            m.d.sync += overflow.eq(too_large.any())

        late = at[self._ROUNDED + len(PARTS)]
        m.d.comb += [
            self.o.valid.eq(at[self.latency]),
            self.o.payload.parts.eq(parts),
            self.o.payload.cosine.eq(hold(m, cosine, late)),
            self.o.payload.overflow.eq(hold(m, overflow, late)),
        ]
        return m

    def _compute_parts(self, m: Module, platform: Any, rotation: data.View, at: Value) -> Value:
        """Add logic that computes the ten real numbers from which a link's gossip unitary is built.

        Each is a sum or difference of two products of the quaternion `rotation`'s components, such
        as w² + z². The returned signal holds one per cycle, in the order of `PARTS`, rounded but
        not clipped. The first appears `_ROUNDED` cycles after `rotation` arrives.

        at: a shift register whose bit k is high k cycles after `rotation` arrives.
        """
        vendor, turns = vendor_of(platform), at[1 : 1 + len(PARTS)]
        factors = []
        for place in (0, 1, 3, 4):
            factor = Signal(signed(self.f + 2), name=f"factor{place}", reset_less=True)
            components = (rotation["wxyz".index(name[place])] for name in PARTS)
            m.d.sync += factor.eq(onehot_mux(turns, components))
            factors.append(factor)
        left, right = vendor.multiply(m, *factors[:2]), vendor.multiply(m, *factors[2:])

        subtracts = Signal(reset_less=True)
        differences = (at[1 + MULTIPLY_LATENCY + n] for n, name in enumerate(PARTS) if "-" in name)
        widened = Signal(signed(len(left) + 1))
        total = Signal.like(widened, reset_less=True)
        part = Signal(signed(len(total) - self.f), reset_less=True)
        m.d.comb += widened.eq(left)
        m.d.sync += [
            subtracts.eq(Cat(differences).any()),
            total.eq(vendor.add_subtract(m, widened, right, subtracts)),
            part.eq(round_shift(total, self.f)),
        ]
        return part
