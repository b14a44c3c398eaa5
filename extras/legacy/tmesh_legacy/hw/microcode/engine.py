"""The engine as microcode on a single multiplier, for the smallest FPGAs."""

import operator
from typing import Any

from amaranth import Module
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.support.errors import InvalidInput
from tmesh_hw.layouts import word_layout
from tmesh_legacy.hw.microcode.layout import OPERATOR, Layout, table
from tmesh_legacy.hw.microcode.program import Program
from tmesh_legacy.hw.microcode.sequencer import LINK, Sequencer


class MicrocodedEngine(wiring.Component):
    """An engine for small FPGAs, which runs its commands as microcode on one 16×16 multiplier.

    It executes the command packets of `tmesh.core.isa` that work on stored states, but none that
    carry matrices. Its replies equal those of `tmesh_hw.engine.Engine`, except that the stall
    counters HELD, STARVED and WAITED stay 0.

    At power-up it clears its memory, at one word per cycle. A later reset keeps the stored states
    and operators.

    Parameters
    ----------
    config: a configuration with `microcoded` set.
    digest: a 128-bit number that identifies the build to the host.

    Members
    -------
    i, o: streams of command words and reply words, ``{data: 32, last: 1}``
    """

    def __init__(self, *, config: CoreConfig, digest: int = 0) -> None:
        if not config.microcoded:
            raise InvalidInput(f"config must be microcoded, not {config!r}")
        if not 0 <= operator.index(digest) < 1 << 128:
            raise InvalidInput(f"digest must have 128 bits, not {digest!r}")
        self.config, self.digest = config, digest
        self._sequencer = Sequencer(
            f=config.f,
            program=Program(config).words(),
            table=table(config, digest),
            depth=Layout(config).depth,
            operator=OPERATOR,
        )
        word = stream.Signature(word_layout(LINK))
        super().__init__({"i": In(word), "o": Out(word)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.sequencer = sequencer = self._sequencer
        wiring.connect(m, wiring.flipped(self.i), sequencer.i)
        wiring.connect(m, sequencer.o, wiring.flipped(self.o))
        return m
