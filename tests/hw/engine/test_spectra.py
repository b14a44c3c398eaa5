"""SPECTRA on the Verilated engine of the Ethernet board: its packets, its bits and its cycles."""

import numpy as np
import pytest
from tmesh import open_device
from tmesh.config import CONFIGS
from tmesh.golden.engine import EngineModel
from tmesh.golden.spectra import pack_records
from tmesh.isa.commands import Command
from tmesh.isa.opcodes import Opcode
from tmesh.isa.packets import Counter
from tmesh.isa.spectra import BATCH, TRIANGLE
from tmesh_sim.batches import STALLS
from tmesh_sim.engine_packets import packet
from tmesh_sim.spectra_packets import draw_bodies
from tmesh_sim.vectors import spectra

BOARD = CONFIGS["ecpix5"]


def draw_operands(count, seed=0):
    """Return integer matrices of every kind, (count, 4, 4, 2)."""
    rng = np.random.default_rng(seed)
    kinds = spectra(rng, count // 4 + 1, 4, BOARD.f)
    return rng.permutation(np.concatenate(list(kinds.values())))[:count]


@pytest.mark.parametrize("stalls", STALLS)
def test_good_and_bad_batches_between_other_commands_get_the_models_replies(stalls):
    rng, x = np.random.default_rng(0), draw_operands(BATCH)
    records = pack_records(x[:, *np.transpose(TRIANGLE)], BOARD).reshape(-1)
    others = [(Command.COUNTER, Counter.SATURATIONS), (Command.SPECTRA, BATCH, records[:10])]
    requests = [(Command.SPECTRA, BATCH - 1, body) for body in (records[2:], records)]
    # Random bits saturate most results.
    for turn, (count, body) in enumerate(draw_bodies(BOARD, rng, 5)):
        operands = rng.integers(BOARD.q.min, BOARD.q.max, 64)
        others.append((Command.MATRIX, rng.choice(list(Opcode)), operands))
        requests += [(Command.SPECTRA, count - 1, body.reshape(-1))]
        requests += [others[n] for n in (0, 1, -1)[: turn % 4]]
    sent = [packet(BOARD, *request, tag=tag) for tag, request in enumerate(requests)]
    inputs, expected = (
        np.concatenate([np.column_stack([p, np.arange(len(p)) == len(p) - 1]) for p in packets])
        for packets in (sent, map(EngineModel(BOARD).execute, sent))
    )
    with open_device("verilator", BOARD) as device:
        replies, _ = device._core.run(inputs, len(expected), stalls=stalls)
        assert not device._core.wait(2000), "a reply too many"
    np.testing.assert_array_equal(replies, expected)
