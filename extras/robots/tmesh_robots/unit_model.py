"""The integer model of the units for poses, which answers the bodies of their packets."""

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices.golden_engine import Words
from tmesh.core.isa import geometry_records, relax_records
from tmesh.core.isa.commands import RELAXATION, Command
from tmesh.core.isa.packets import Status
from tmesh.core.numeric import IntArray
from tmesh_robots.geometry.golden.spectra import pack_records, solve_triangles, unpack_records
from tmesh_robots.geometry.golden.unit import GeometryModel
from tmesh_robots.relax.golden.unit import RelaxModel

_NO_WORDS = np.zeros(0, np.int64)


class PoseModel:
    """Implements `UnitModel`. An overflow of SPECTRA sets a flag, but no counter."""

    def __init__(self, config: CoreConfig) -> None:
        self._config = config
        self.geometry, self.relax = GeometryModel(config), RelaxModel(config)

    def execute(self, command: Command, count: int, body: Words) -> tuple[Status, IntArray, bool]:
        if command in RELAXATION:
            return *self._relax(command, count, body), False
        config, is_spectra = self._config, command == Command.SPECTRA
        numbers = len(geometry_records.TRIANGLE) if is_spectra else command.spec.record_numbers
        if body.size != count * geometry_records.count_integers(numbers, config):
            return Status.BAD_LENGTH, _NO_WORDS, False
        records = unpack_records(body.reshape(count, -1), numbers, config)
        if is_spectra:
            status, results = Status.OK, solve_triangles(records, config)
        else:
            status, results = self.geometry.execute(command, records)
        words = pack_records(results, config) if len(results) else _NO_WORDS
        return status, words.reshape(-1).astype(np.int64), is_spectra and bool(results[:, -1].any())

    def _relax(self, command: Command, count: int, body: Words) -> tuple[Status, IntArray]:
        spec, link = command.spec, self._config.link
        if body.size != count * relax_records.count_integers(spec.packed_record, link):
            return Status.BAD_LENGTH, _NO_WORDS
        records = relax_records.unpack(spec.packed_record, body.reshape(count, -1))
        status, results = self.relax.execute(command, records)
        words = relax_records.pack(spec.packed_result, results, link) if results else _NO_WORDS
        return status, words.reshape(-1).astype(np.int64)
