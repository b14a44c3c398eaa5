"""Control of the eigensolver's looped pipeline: when matrices enter, loop again and leave."""

import itertools

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream

from tmesh_legacy.hw.ring.ring_timing import RingTiming
from tmesh_legacy.hw.ring.timeline import Timeline

#: The shortest interval, in cycles, that allows deciding a cycle ahead whether a matrix enters. The
#: input register may offer a matrix only every third cycle.
UNHURRIED = 4


class RingControl:
    """Decides when a matrix enters the eigensolver's pipeline, loops through it again, or leaves.

    The pipeline computes one Jacobi step, and its output feeds its input. The constructor adds the
    control circuit to the module `m`, and takes the input stream of matrices as its argument `i`.

    A status travels with each matrix. It has a `valid` bit, the count `step` of finished steps, and
    three flags. These say that the matrix is 2×2 (`small`), that its eigenvectors are wanted
    (`vectors`), and that a value was out of range (`saturated`).

    Attributes
    ----------
    token: The status of the matrix that begins a step.
    ending: The status of the matrix that ends a step.
    accepted: High when a matrix is taken from `i`.
    entering: High when the pipeline's first registers load that matrix.
    command: That matrix, with its flags.
    saturated: An input. The caller raises it at the end of a step if a value was out of range.
    issuing: High while the CORDIC units may start operations.
    leaves: High when a matrix has finished its last step.
    """

    def __init__(self, m: Module, i: stream.Interface, timing: RingTiming, line: Timeline) -> None:
        self._i, self._timing, self._line = i, timing, line
        self._steps = steps = timing.steps(False, timing.vectors)
        flags = dict.fromkeys(("small", "vectors", "saturated"), 1)
        self.token = Signal(data.StructLayout({"valid": 1, "step": range(steps), **flags}))
        self._tokens = line.word(self.token.as_value(), 0, reset=True)
        self.ending = self.token_at(timing.schedule.step - 1)
        self.saturated = Signal()
        self.command = Signal(i.payload.shape(), reset_less=True)
        self.entering, self.accepted, self.leaves, stays = (Signal() for _ in range(4))
        self._accept(m, self._decide(m, stays))
        self._renew_token(m, stays)
        self.issuing = Signal(init=1)
        if timing.iterative:
            self._skip(m)
        else:
            m.d.comb += self.issuing.eq(1)

    def token_at(self, time: int) -> data.View:
        """Return the status of the matrix that is `time` cycles into the eigensolver's pipeline.

        The status has a valid bit, the number of Jacobi steps done, and the matrix's flags.
        """
        return data.View(self.token.shape(), self._tokens.at(time))

    def _fate(self, token: data.View) -> tuple[Value, Value]:
        """Return (needs another Jacobi step, is finished) as two bits, for a matrix in flight.

        `token` holds that matrix's step count and flags. Both bits are low if it is not valid.
        """
        done = token.small | (token.step == self._steps - 1)
        if self._timing.vectors:
            done |= ~token.vectors & (token.step == self._timing.steps(False, False) - 1)
        return token.valid & ~done, token.valid & done

    def _decide(self, m: Module, stays: Signal) -> Value:
        """Decide whether the matrix at the end of the eigensolver's pipeline loops back or leaves.

        This sets `stays` high if the matrix needs another Jacobi step. Returns a bit that is high
        when the pipeline has room for a new matrix.
        """
        line, last = self._line, self._timing.schedule.step - 1
        if self._timing.iterative:
            stays_on, done = self._fate(self.ending)
            m.d.comb += [
                stays.eq(stays_on),
                self.leaves.eq(done & line.end),
                self.command.eq(self._i.payload),
                self.entering.eq(self.accepted),
            ]
            return line.end & ~stays
        # Decided two cycles ahead, so that registers drive the ring.
        stays_on, done = self._fate(self.token_at(last - 2))
        occupied, was_done = Signal(), Signal()
        m.d.sync += [
            occupied.eq(stays_on),
            was_done.eq(done),
            stays.eq(occupied),
            self.leaves.eq(was_done & line.at(last - 1)),
            self.command.eq(self._i.payload),
            self.entering.eq(self.accepted),
        ]
        # A separate register: the cycle itself drives the whole ring.
        gate = Signal(attrs={"keep": 1})
        m.d.sync += gate.eq(line.at(last - 2))
        return gate & ~occupied

    def _accept(self, m: Module, room: ValueLike) -> None:
        """Accept a new matrix from the input stream when the eigensolver's pipeline has `room`.

        The matrix waits unless it matches those in flight, in size and in whether eigenvectors are
        wanted. All then take equally many Jacobi steps, so results stay in order.
        """
        i, timing, command = self._i, self._timing, self._i.payload
        wanted = Cat(command.small, command.vectors) if timing.vectors else Cat(command.small)
        running, kind = Signal(range(timing.in_flight + 2)), Signal.like(wanted)
        empty = Signal(init=1)
        may = i.valid & (empty | (wanted == kind))
        if not timing.iterative and timing.schedule.interval >= UNHURRIED:
            # Decided in the cycle before: this signal drives the whole ring.
            decided = Signal()
            m.d.sync += decided.eq(may & ~self.accepted)
            may = decided
        m.d.comb += [self.accepted.eq(room & may), i.ready.eq(self.accepted)]
        m.d.sync += [
            running.eq(running + self.accepted - self.leaves),
            empty.eq((running == 0) & ~self.accepted),
        ]
        with m.If(self.accepted):
            m.d.sync += kind.eq(wanted)

    def _renew_token(self, m: Module, stays: Signal) -> None:
        """Drive `self.token`, the status of the matrix at the start of the eigensolver's pipeline.

        The status has the matrix's flags and counts its Jacobi steps. A new matrix starts at step
        0. If `stays` is high, the matrix at the pipeline's end loops back instead, and its count is
        incremented.
        """
        enters, ending, command, token = self.entering, self.ending, self.command, self.token
        with m.If(self._line.end):
            m.d.sync += [
                token.valid.eq(enters | stays),
                token.step.eq(Mux(enters, 0, ending.step + 1)),
                token.small.eq(Mux(enters, command.small, ending.small)),
                token.vectors.eq(Mux(enters, command.vectors, ending.vectors)),
                token.saturated.eq(~enters & (ending.saturated | self.saturated)),
            ]

    def _skip(self, m: Module) -> None:
        """End a Jacobi step early if the current matrix does not need its remaining operations.

        A 2×2 matrix has no off-diagonal blocks to rotate, and eigenvectors are rotated only on
        request. Only a solver with one iterative CORDIC shortens its steps like this.
        """
        timing, token, phase, skip = self._timing, self.token, self._line.phase, Signal()
        last = timing.schedule.interval - 1
        for small, vectors in itertools.product((0, 1), (0, 1) if timing.vectors else (0,)):
            needed = timing.needed(bool(small), bool(vectors))
            wanted = (token.small == small) & ((token.vectors & timing.vectors) == vectors)
            if needed < last:
                with m.If(wanted & (phase == needed)):
                    m.d.comb += skip.eq(1)
        m.d.comb += self.issuing.eq(token.valid & ~skip)
        with m.If(skip | (~token.valid & (phase == 0))):
            m.d.sync += phase.eq(last)
