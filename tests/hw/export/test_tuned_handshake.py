"""The faster handshake of the step and the MAC changes no bit and no latency."""

import numpy as np
import pytest

from tests.hw.export.test_framing import draw_packet
from tmesh_hw.catalogue import block
from tmesh_hw.export import Packets, simulation_verilog
from tmesh_hw.vendor import Portable, Vendor
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import ports


@pytest.mark.slow
def test_the_mac_answers_cut_and_clipped_packets_as_with_the_plain_handshake():
    answers = []
    for vendor in Vendor(), Portable():
        top, rng = Packets(block("tensor-mac interval=16"), 128), np.random.default_rng(0)
        lengths = rng.choice([1, 15, 16, 17, 32, 48, 160], 60)
        beats = np.concatenate([draw_packet(top, rng, length) for length in lengths])
        beats[: len(beats) // 2, :4] %= 1 << 12  # operands that are not clipped
        beats[:, 4] = 0
        count = (-(-lengths // top.beats["i"])).sum() * top.beats["o"]
        with VerilatedCore(ports(top), simulation_verilog(top, vendor)) as core:
            free, cycles = core.run(beats, count)
            stalled, _ = core.run(beats, count, stalls=(0.2, 0.95))
        answers.append((free, cycles, stalled))
    assert 0.1 < answers[0][0][:, 4].mean() < 0.9
    np.testing.assert_equal(*answers)
