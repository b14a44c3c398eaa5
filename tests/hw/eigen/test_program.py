"""The programs of the eigensolver of version 2: their cycles, and that no word is lost."""

import itertools

import pytest

from tmesh_hw.eigen import HermitianJacobi
from tmesh_hw.eigen.operations import OperationList
from tmesh_hw.eigen.program import BANKS, READ, schedule_program, size_banks


def test_one_unit_is_kept_busy_and_values_do_not_pay_for_vectors():
    solver = HermitianJacobi(f=16, n=4, cordics=1, vectors=True, arithmetic=2)
    for vectors, work, cycles in ((False, 58, 58), (True, 194, 197)):
        operations = OperationList(4, vectors).operations
        assert sum(operation.unit == "cordic" for operation in operations) == work
        assert solver.interval(vectors=vectors) == cycles


@pytest.mark.parametrize("latency", [1, *range(12, 25)])
def test_every_read_finds_the_word_of_its_matrix(latency):
    """Run the control words of each format on banks that hold names, with the pipeline full."""
    kinds = itertools.product((4, 2), (False, True))
    programs = [schedule_program(n, vectors, latency) for n, vectors in kinds]
    depths = size_banks(programs)
    for program in programs:
        rows, interval = program.assemble_rows(depths), program.interval

        def locate(tick, field, bank, rows=rows, interval=interval):
            rotation, slot = divmod(tick - 1, interval)
            return bank, (rows[slot][field] + rotation) % depths[bank]

        reads = [read for read in program.list_reads() if read[2].source in BANKS]
        keys = {(word.source, word.number) for _, _, word in reads}
        events = []
        for start in range(0, 2 * program.done + 3 * interval, interval):
            # A write comes first in its tick, so a read of the same address would fail.
            events += [(start + program.written[key], 0, "write", key, start) for key in keys]
            events += [
                (start + tick - READ, 1, port, (word.source, word.number), start)
                for tick, port, word in reads
            ]
        banks, used = {}, set()
        for tick, is_read, port, key, start in sorted(events):
            field = f"{port}_offset" if is_read else f"write_{key[0]}_offset"
            assert (tick, field) not in used
            used.add((tick, field))
            if is_read:
                assert banks[locate(tick, field, key[0])] == (key, start)
            else:
                banks[locate(tick, field, key[0])] = key, start


def test_version_2_refuses_8x8():
    with pytest.raises(ValueError, match="n must be 2 or 4 with arithmetic 2, not 8"):
        HermitianJacobi(f=16, n=8, cordics=1, arithmetic=2)
