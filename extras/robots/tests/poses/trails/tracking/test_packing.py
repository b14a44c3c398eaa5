"""A checkpoint's records keep the filter's tables, within their rounding."""

import numpy as np

from extras.robots.tests.poses.trails.oracles import draw_poses
from tmesh_robots.poses.trails.messages.checkpoint import EDGE, FLOOR, FRAME, NODE, Checkpoint
from tmesh_robots.poses.trails.tracking import packing


def unpack(records, keys, present, edges=None):
    edges = np.zeros(0, EDGE) if edges is None else edges
    checkpoint = Checkpoint(0, 1000, False, False, False, [*keys, FLOOR, FRAME], records, edges)
    return packing.unpack_checkpoint(checkpoint, present)


def test_halves_are_written_and_read_as_numpy_does():
    halves = np.arange(1 << 16, dtype=np.uint16).view(np.float16)
    numbers = np.unique(halves[np.isfinite(halves)].astype(np.float64))
    between = [numbers[:-1] + share * np.diff(numbers) for share in (0, 0.49, 0.5, 0.51)]
    wanted = np.concatenate([*between, [-0.0, 1e-30, 1e9, -1e9]])
    expected = wanted.clip(-65504, 65504).astype(np.float16) + np.float16(0)
    assert packing.round_halves(wanted).tobytes() == expected.tobytes()

    records = np.zeros(700, NODE)
    records["peaks"] = np.resize(numbers, records["peaks"].shape)
    peaks = unpack(records, range(698), (*range(698),)).peaks
    assert (peaks[..., 1:] == records["peaks"]).all()


def test_states_survive_a_checkpoint_in_another_numbering():
    rng, tracked = np.random.default_rng(0), np.zeros(6, packing.TRACKED)
    states = draw_poses(rng, 6, coordinates=6) + rng.normal(0, 0.01, (3, 6, 6, 32)).round(4)
    states[:, 0, 3] = np.arange(-16, 16) % (1 << 14)  # these headings wrap
    states[..., 0] = states[0, ..., 0]
    tracked["status"], tracked["time"] = [3, 3, 0, 1, 1, 1], range(6)
    records, edges = packing.pack_nodes(tracked, states, np.zeros((6, 3, 32))), np.zeros(3, EDGE)
    edges["ends"], edges["loss"] = [(0, 1), (0, 3), (1, 4)], [7, 8, 9]

    keys, nodes, found, _, edges = unpack(records, [2, 5, 7, "pad"], (4, 5, 7), edges)
    assert keys == [4, 5, 7, FLOOR, FRAME, 2]  # a newcomer, and last the absent robot
    assert nodes["time"][1:].tolist() == [1, 2, 4, 5, 0]
    assert (edges["ends"].tolist(), edges["loss"].tolist()) == ([[1, 3], [5, 1]], [9, 7])
    errors = found[:, [1, 3, 4, 5]] - states[:, [1, 4, 5, 0]]
    errors[:, :, 3] = (errors[:, :, 3] + 8192) % 16384 - 8192
    assert (abs(errors).max(axis=(0, 1, 3)) < [0.004, 0.004, 0.004, 2, 0.001, 0.001]).all()
    assert not found[:, [0, 2]].any()
