"""A request has the golden model's bits on every device, and reaches an engine in one exchange."""

import contextlib
import dataclasses
from unittest import mock

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.cores import open_modelled
from tests.sw.modelled_board import ModelledBoard
from tmesh.core.config import CONFIGS
from tmesh.core.devices import attach_core
from tmesh.core.devices.link import DatagramConnection
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.tensor.golden import loop
from tmesh.core.tensor.golden.instructions import LoopRequest, Purify, Read, Sweep, Weigh
from tmesh.core.tensor.twin import requests as tuned
from tmesh.support.errors import InvalidInput, NotSupported
from tmesh_sim.bad_network import BadNetwork
from tmesh_sim.ethernet_board import SimulatedEthernetBoard

SMALL, LARGE = "ulx3s-25f-tensor", "ecpix5-tensor"
GOLDEN = open_golden(SMALL)
LIMIT = np.radians(8) ** 2


def encode_axes(frames, length=0.25):
    """Return the packed qubits whose Bloch vectors are the columns of each of `frames`."""
    x, y, z = np.rint(frames.as_matrix().transpose(1, 0, 2) * length * 2**15).astype(np.int64)
    return np.stack([2**15 + z, 2**15 - z, x, -y], axis=-1)


def draw_request(seed, agents=9, links=20):
    """Draw noisy links, of which some are false, and a program with every kind of instruction."""
    rng = np.random.default_rng(seed)
    truth = Rotation.random(agents, rng=rng)
    pairs = np.array([rng.permutation(agents)[:2] for _ in range(links)])
    errors = Rotation.from_rotvec(
        rng.normal(size=(links, 3)) * rng.choice([0.02, 0.1, 1], (links, 1))
    )
    rotations = (truth[pairs[:, 0]] * errors * truth[pairs[:, 1]].inv()).as_quat(scalar_first=True)
    order = rng.permutation(links)
    rows = np.column_stack([pairs, np.arange(links), rng.integers(8, size=links)])[order]
    couplings = loop.plan_couplings(2, 0.1, 2)
    program = [
        Sweep(couplings, is_weighed=True),  # without a Weigh, the levels are the bases
        Read(),
        *loop.interfere(6, LIMIT),
        Sweep(couplings),
        Weigh(np.zeros(8, np.int64)),  # this skips every link
        Sweep(couplings, is_weighed=True),
        *loop.refine(couplings, LIMIT, LIMIT / 4),
    ]
    return LoopRequest(
        encode_axes(truth), np.rint(rotations * 2**16).astype(np.int64), rows, program
    )


def assert_golden_bits(device, request):
    for field, expected in zip(
        device.run_request(request), GOLDEN.run_request(request), strict=True
    ):
        np.testing.assert_array_equal(field, expected)


def test_the_program_finds_the_true_frames_and_skips_the_false_link():
    truth = Rotation.random(6, rng=1)
    i, j = np.triu_indices(6, 1)
    lies = Rotation.from_euler("x", 40 * (np.arange(15) == 4)[:, None], degrees=True)
    rotations = (truth[i] * lies * truth[j].inv()).as_quat(scalar_first=True)
    qubits = encode_axes(truth, 0.25 * (np.arange(6) == 2)[:, None])
    program = [
        *loop.spread_frame(12),
        *loop.interfere(12, LIMIT),
        *loop.refine(loop.plan_settling(12, 1 / 4), LIMIT, LIMIT / 4),
    ]
    links = np.column_stack([i, j, np.arange(15), 0 * i])
    reply = GOLDEN.run_request(
        LoopRequest(qubits, np.rint(rotations * 2**16).astype(np.int64), links, program)
    )
    degrees = np.degrees(2 * np.arcsin(np.sqrt(reply.residuals[-1] / loop.RESIDUAL_UNIT) / 2))
    np.testing.assert_allclose(degrees, np.degrees(lies.magnitude()), atol=0.1)
    top, bottom, re, im = reply.qubits[-1].transpose(2, 0, 1) / 2**16
    frames = Rotation.from_matrix(4 * np.stack([2 * re, -2 * im, top - bottom], axis=1))
    assert (frames * frames[0].inv()).approx_equal(truth * truth[0].inv(), 0.1, degrees=True).all()


@pytest.mark.parametrize("seed", range(6))
def test_one_compiled_call_has_the_golden_bits(seed):
    request = draw_request(seed, agents=2 + 5 * seed, links=1 + 17 * seed)
    with mock.patch.object(tuned, "_interpret", wraps=tuned._interpret) as kernel:
        assert_golden_bits(open_model(SMALL), request)
    assert kernel.call_count == 1


@pytest.mark.parametrize(
    "instruction", [Purify(), Weigh(np.arange(8)), Sweep(loop.plan_couplings(1, 1, 2))]
)
def test_overflows_are_counted_by_model_and_refused_by_an_engine(instruction):
    request = draw_request(0)._replace(program=[instruction, Read()])
    request.qubits[:] = np.random.default_rng(0).integers(-(2**17), 2**17, request.qubits.shape)
    assert GOLDEN.run_request(request).saturations > 0
    assert_golden_bits(open_model(SMALL), request)
    with pytest.raises(NotSupported, match="overflows"):
        open_modelled(LARGE).run_request(request)


@pytest.mark.parametrize("instruction", [Weigh(np.arange(8)), Sweep(loop.plan_couplings(1, 1, 2))])
def test_model_warns_of_vanished_steps_and_an_engine_refuses_them(instruction, caplog):
    sound = draw_request(0, agents=2, links=1)._replace(program=[instruction])
    empty = sound._replace(qubits=sound.qubits * np.array([1, 0])[:, None, None])
    for device in GOLDEN, open_model(SMALL):
        caplog.clear()
        device.run_request(sound)
        device.run_request(empty)
        (message,) = caplog.messages
        assert "the weight of 3 steps vanished" in message
    with pytest.raises(NotSupported, match="weight vanishes"):
        open_modelled(LARGE).run_request(empty)


def test_requests_at_the_ends_of_the_format_get_the_golden_reply_or_none():
    """Such operands give operators beyond the format, and −2i, whose conjugate does not fit."""
    rng = np.random.default_rng(0)
    ends = [-(2**17), 2**17 - 1, 0, 0, 2**15, 2**16]
    for seed in range(8):
        program = [Sweep(rng.choice(ends, (2, 8, 2))), Weigh(np.arange(8)), Read()]
        request = draw_request(seed, agents=3, links=2)._replace(program=program)
        for operand in request.qubits, request.rotations:
            operand[:] = rng.choice(ends, operand.shape)
        assert_golden_bits(open_model(SMALL), request)
        with contextlib.suppress(NotSupported):
            assert_golden_bits(open_modelled(LARGE), request)


@pytest.mark.parametrize("adds_base", [False, True])
def test_a_board_counts_the_golden_steps_for_thresholds_in_any_order(adds_base):
    request = draw_request(3, links=60)
    weighed = GOLDEN.run_request(request._replace(program=[Weigh(np.arange(8))]))
    sweep = Sweep(loop.plan_couplings(1, 1, 2), is_weighed=True)
    program = [Weigh(weighed.residuals[0, :8], adds_base), sweep, Purify(), sweep]
    with ModelledBoard(LARGE) as board, tmesh.open_core(board.device) as device:
        assert_golden_bits(device, request._replace(program=program))


@pytest.mark.slow_cases(config=[LARGE])
@pytest.mark.parametrize("config", [SMALL, LARGE])
def test_an_engine_runs_a_request_in_one_exchange(config):
    with tmesh.open_core("verilator", config) as engine:
        client = engine.connection.client
        with mock.patch.object(client, "_exchange", wraps=client._exchange) as exchange:
            for seed in 0, 0, 1:  # the second request finds its links on the chip
                assert_golden_bits(engine, draw_request(seed))
        assert exchange.call_count == 3


@pytest.mark.slow
def test_lost_and_repeated_datagrams_change_no_bit_of_a_request():
    config = CONFIGS[LARGE]
    with contextlib.closing(SimulatedEthernetBoard(config)) as board:
        network = BadNetwork(board.core, config.clock_hz, rate=0.15, seed=0)
        options = {"timeout": 0.1, "patience": 2e-4, "clock": lambda: network.now}
        with attach_core(DatagramConnection("board", lambda: network, config, **options)) as device:
            for seed in range(4):
                assert_golden_bits(device, draw_request(seed, agents=20, links=90))
    assert min(network.faults["lost"], network.faults["repeated"]) >= 3


def test_a_single_sweep_gets_the_first_coupling():
    assert np.array_equal(loop.plan_couplings(2, 0.1, 1), loop.plan_couplings(2, 0.1, 5)[:1])


def test_a_request_that_exceeds_a_memory_is_refused():
    tiny = dataclasses.replace(CONFIGS[LARGE], tensor_states=16)
    with ModelledBoard(tiny) as board, tmesh.open_core(board.device) as device:
        assert_golden_bits(device, draw_request(0, agents=5))
        with pytest.raises(NotSupported, match="needs 6 agents, and the engine has room for 5"):
            device.run_request(draw_request(0, agents=6))


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"qubits": np.zeros((9, 3, 4))}, r"qubits must be int64 \(k ≥ 1, 3, 4\), not float64"),
        ({"qubits": np.full((9, 3, 4), 2**17)}, "qubits must lie within"),
        ({"rotations": [[1, 0, 0, 0]]}, "rotations must be an array"),
        ({"links": np.zeros((0, 4), np.int64)}, "links must be int64"),
        *(
            ({"links": np.array([link])}, "each link must have two of the 9 agents")
            for link in ([0, 9, 0, 0], [-1, 1, 0, 0], [1, 1, 0, 0], [0, 1, 20, 0], [0, 1, 0, 8])
        ),
        ({"program": [Sweep(np.zeros((1, 2), np.int64))]}, "couplings must be int64"),
        ({"program": [Weigh(np.full(8, -1))]}, "thresholds must be 8 integers of 36 bits"),
        ({"program": [Weigh(np.arange(7))]}, "thresholds must be 8 integers"),
        ({"program": [[Purify(), Read()]]}, "a program must hold instructions, not a list$"),
        ({"program": Read()}, "a program must be a list, not a Read$"),
        ({"program": None}, "a program must be a list"),
    ],
)
def test_a_bad_request_is_refused(changes, message):
    with pytest.raises(InvalidInput, match=message):
        open_model(SMALL).run_request(draw_request(0)._replace(**changes))


def test_a_request_needs_a_tensor_unit():
    with pytest.raises(NotSupported, match="no tensor unit"):
        tmesh.open_core("model", "ecpix5-map").run_request(draw_request(0))
