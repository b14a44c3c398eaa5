"""The port of U flags a faulty packet, and reads the next one correctly."""

import numpy as np
import pytest

from tmesh_hw.export.operator_reader import OperatorReader
from tmesh_sim import amaranth_bench


@pytest.mark.parametrize("beat", [0, 32, 64, 128])
def test_only_a_packet_of_32_words_in_range_is_a_valid_operator(beat):
    u = np.random.default_rng(0).integers(-(2**17), 2**17, 32)
    packets = [u[:24], u, np.tile(u, 2), u, np.append(2**17, u[1:]), u]
    sent = []
    for packet in packets:
        beats = packet.reshape(-1, beat // 32 or 8) % 2**32
        sent.append(np.column_stack([beats, np.arange(len(beats)) == len(beats) - 1]))
    reader, count = OperatorReader(beat=beat), sum(map(len, packets)) // 8
    rows = amaranth_bench.run(reader, np.vstack(sent), stall=0.3, seed=1, answers=count).replies
    ends = np.flatnonzero(rows[:, 8])
    assert rows[ends, 9].tolist() == [1, 0] * 3
    for end in ends[1::2]:
        np.testing.assert_array_equal(rows[end - 3 : end + 1, :8].ravel(), u)
