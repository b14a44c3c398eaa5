"""The programs of the eigensolver lose no word."""

import itertools

import pytest

from tmesh_hw.eigen.program import BANKS, READ, schedule_program, size_banks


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
