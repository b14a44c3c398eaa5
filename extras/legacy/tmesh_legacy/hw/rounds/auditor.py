"""A hardware block that audits statements of the protocol *rounds*, without the rest of the core.

All opinions arrive on its input stream, so it needs no memory to look them up in.
"""

from typing import Any

import numpy as np
from amaranth import Module, Mux, Signal, Value, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa import packets
from tmesh.core.numeric import IntArray
from tmesh.support.errors import InvalidInput
from tmesh_legacy.hw.rounds.audit import add_mean
from tmesh_legacy.hw.rounds.quotient import Quotient
from tmesh_legacy.resident import fractions

#: The largest number of opinions in a statement.
MOST = 1 << packets.ROUND["others"]


class Auditor(wiring.Component):
    """Audits statements: recomputes the opinion that each one states, and compares the two.

    A statement cites its author's last opinion and some opinions of other agents. Each opinion is a
    number z, the Bloch z component of a density matrix. The block averages these matrices to ρ, and
    amplifies the mean `squarings` times by ρ → ρ²/Tr ρ². The result's z is the correct opinion.

    Parameters
    ----------
    f: fraction bits of Q(2, f), at least 3.
    vectors: statements that may be in progress at once, 1 to 16. Each is held as one Bloch vector.

    Members
    -------
    i: stream of ``{z: signed(f+2), squarings: 2, stated: 1}``. Send a statement's 1 to 256 cited
       opinions, and then its stated opinion with `stated` set. `squarings` is read only from that
       last input.
    o: stream of ``{z: signed(f+2), equal: 1}``: the recomputed opinion, and whether it equals the
       stated one.
    """

    def __init__(self, *, f: int, vectors: int = 8) -> None:
        if f < 3:
            raise InvalidInput(f"f must be at least 3, not {f!r}")
        self.f, self.vectors = f, vectors
        self._quotient = Quotient(f=f, vectors=vectors, carry=signed(f + 2))
        opinion = data.StructLayout({"z": signed(f + 2), "squarings": 2, "stated": 1})
        answer = data.StructLayout({"z": signed(f + 2), "equal": 1})
        super().__init__(
            {
                "i": In(stream.Signature(opinion)),
                "o": Out(stream.Signature(answer)),
            }
        )

    def latency(self, squarings: int = 0) -> int:
        """Return the cycles from the last input of a statement to the result of its audit.

        `squarings` is the number of amplification steps, each of which squares a density matrix.
        """
        return self._quotient.latency(squarings)

    def interval(self, squarings: int = 0, opinions: int = 0) -> float:
        """Return the cycles per audited statement at full throughput.

        `squarings` is the number of amplification steps in each audit. `opinions` is the number of
        opinions that each statement cites. Leave it 0 to ignore the cycles that reading them takes.
        """
        return max(opinions + 1, self._quotient.interval(squarings))

    @staticmethod
    def has_result(operand: data.View) -> Value:
        """Return a bit that is high if the input `operand` produces an output.

        A statement arrives as several inputs: the cited opinions, and then the opinion to check.
        Only that last input produces an output.
        """
        return operand.stated

    def model(self, z: IntArray, count: IntArray, squarings: int) -> IntArray:
        """Return the opinion that each of m statements should state, as integers of shape (m,).

        Row i of `z`, of shape (m, k), holds the opinions that statement i cites, each as the z
        component of a Bloch vector. Only the first ``count[i]`` of that row are used.
        """
        opinions = z[..., None] * np.array([0, 0, 1])
        others = np.arange(1, z.shape[1]) < count[:, None]
        fraction = fractions.mean(opinions[:, 0], opinions[:, 1:], others, True, self.f)
        return fractions.settle(fraction, squarings, self.f)[0][:, 2]

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.quotient = quotient = self._quotient
        i, fraction, result = self.i.payload, quotient.i.payload, quotient.o.payload
        total, count = Signal(signed(self.f + 2 + MOST.bit_length())), Signal(range(MOST + 1))
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += [
                total.eq(Mux(i.stated, 0, total + i.z)),
                count.eq(Mux(i.stated, 0, count + 1)),
            ]
        add_mean(m, fraction, total, count, self.f)
        m.d.comb += [
            self.i.ready.eq(quotient.i.ready | ~i.stated),
            quotient.i.valid.eq(self.i.valid & i.stated),
            fraction.squarings.eq(i.squarings),
            fraction.carry.eq(i.z),
            self.o.valid.eq(quotient.o.valid),
            self.o.payload.z.eq(result.r[2]),
            self.o.payload.equal.eq(result.r[2] == result.carry),
            quotient.o.ready.eq(self.o.ready),
        ]
        return m
