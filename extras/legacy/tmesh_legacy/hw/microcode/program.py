"""Builds the complete microcode with which the microcoded engine executes command packets."""

from tmesh.core.config import CoreConfig
from tmesh.support.errors import InvalidInput
from tmesh_legacy.hw.microcode.commands import Commands
from tmesh_legacy.hw.microcode.meetings import Meetings
from tmesh_legacy.hw.microcode.rounds import Rounds
from tmesh_legacy.hw.microcode.spectra import Spectra


class Program(Commands, Meetings, Rounds, Spectra):
    """The complete microcode program of an engine with the configuration `config`.

    The program's replies equal those of the software model in `tmesh.core.devices.golden_engine`.
    Raises ``ValueError`` for any format but Q(2, 14), because the microcode has that format's loop
    counts, shifts and thresholds built in.
    """

    #: Fraction bits.
    F = 14

    def __init__(self, config: CoreConfig) -> None:
        if config.f != self.F:
            raise InvalidInput(f"f must be {self.F} in microcode, not {config.f!r}")
        super().__init__(config)
        for part in (
            self._start,
            self._receive,
            self._reply,
            self._gather,
            self._states,
            self._write_operator,
            self._gossip,
            self._vector,
            self._row,
            self._renormalise,
            self._round,
            self._audit,
            self._quotient,
            self._settle,
            self._update,
            self._interfere,
            self._evolve,
            self._observe,
            self._entropy,
        ):
            part()

    def words(self) -> list[int]:
        """Return the encoded instruction words."""
        return self._p.words()
