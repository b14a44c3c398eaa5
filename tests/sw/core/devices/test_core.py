"""`tmesh.open_core` computes each call on the engine or raises, and serves the protocol too."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation
from scipy.stats import unitary_group

import tmesh
from tests.sw.consensus.teams.sections import SignedSwarm
from tmesh import InvalidInput, NotSupported
from tmesh.fusion import collapse, encode_evidence

U = unitary_group.rvs(4, random_state=1)
A = np.array([[0.7, 0.2 - 0.1j], [0.2 + 0.1j, 0.3]])
B = np.array([[0.4, 0.3j], [-0.3j, 0.6]])
JOINT = U @ np.kron(A, B) @ U.conj().T
HALVES = (
    np.einsum("ikjk->ij", JOINT.reshape(2, 2, 2, 2)),
    np.einsum("kikj->ij", JOINT.reshape(2, 2, 2, 2)),
)
SPECTRUM = np.linalg.eigvalsh(JOINT)

#: Each call of a core, with its result in NumPy.
CALLS = {
    "kron": (lambda core: core.kron(A, B), np.kron(A, B)),
    "conjugate": (lambda core: core.conjugate(U, np.kron(A, B)), JOINT),
    "partial_trace": (lambda core: core.partial_trace(JOINT, keep=1), HALVES[1]),
    "evolve": (lambda core: core.evolve(U, A, B), HALVES),
    "evolve_pairs": (lambda core: core.evolve_pairs(U, [A, B], [(0, 1)]), HALVES),
    "apply_gates": (lambda core: core.apply_gates([(U, (0, 1))], np.kron(A, B)), JOINT),
    "evolve_hyperedges": (
        lambda core: core.evolve_hyperedges([(U, (0, 1))], [A, B, A], [(0, 1, 2)]),
        [*HALVES, A],
    ),
    "eigvalsh": (lambda core: core.eigvalsh(JOINT), SPECTRUM),
    "eigh": (lambda core: core.eigh(JOINT)[0], SPECTRUM),
    "entropy": (lambda core: core.entropy(JOINT), -SPECTRUM @ np.log(SPECTRUM)),
    "purify": (lambda core: core.purify(A, 2), A @ A / np.trace(A @ A)),
    "purity": (lambda core: core.purity(A), np.trace(A @ A).real),
}


@pytest.fixture(scope="module")
def chip():
    with tmesh.open_core("verilator") as core:
        yield core


@pytest.mark.parametrize("name", CALLS)
def test_each_call_takes_cycles_on_a_bare_verilator_and_has_the_bits_of_model(name, chip):
    call, expected = CALLS[name]
    before = chip.cycles
    result = call(chip)
    assert chip.cycles > before
    np.testing.assert_allclose(result, expected, atol=3e-4)
    np.testing.assert_array_equal(result, call(tmesh.open_core()))


@pytest.mark.parametrize("name", ["eigvalsh", "eigh", "entropy"])
@pytest.mark.parametrize("size", [3, 8])
def test_a_spectrum_that_no_engine_solves_is_refused_by_the_chip(name, size, chip):
    with pytest.raises(NotSupported, match=f"sizes 2 and 4; for size {size}, use"):
        getattr(chip, name)(np.eye(size) / size)


@pytest.mark.parametrize(("states", "operators"), [(2049, 1), (2, 257)])
def test_a_call_beyond_the_memory_runs_in_pages(states, operators, chip):
    gates = np.array([U, *np.exp(1j * np.arange(1, operators))[:, None, None] * np.eye(4)])
    pairs = [(0, states - 1)] * operators
    evolved = chip.evolve_pairs(gates, [A] * (states - 1) + [B], pairs)
    np.testing.assert_allclose(evolved[[0, -1]], HALVES, atol=3e-3)


def test_a_hyperedge_of_no_weight_is_bad_input_and_no_lack_of_room(chip):
    projector = np.diag([1, 0, 0, 0])
    with pytest.raises(InvalidInput, match="weight"):
        chip.evolve_hyperedges([(projector, (0, 1))], [np.diag([0, 1])] * 3, [(0, 1, 2)])


@pytest.mark.parametrize(
    "arguments", [{"device": "reference"}, {"device": 4}, {"engine": "ecpix5"}, {"trace": "a.vcd"}]
)
def test_a_bad_argument_is_refused(arguments):
    with pytest.raises(InvalidInput):
        tmesh.open_core(**arguments)


def test_a_transaction_runs_on_the_chip(chip):
    before = chip.cycles
    fused = tmesh.fuse([tmesh.Transaction("land", p) for p in (0.8, 0.7, 0.9, 0)], device=chip)
    assert fused.commits("land")
    assert chip.cycles > before
    assert not any(fused.host_operations.values())


def test_frames_on_a_core_equal_those_of_a_bare_fusion(chip):
    truth = Rotation.random(4, random_state=3)
    links = {i: {j: truth[i] * truth[j].inv() for j in range(4) if j != i} for i in range(4)}
    evidence = [tmesh.Frames(links[i]) for i in range(4)]
    assert tmesh.fuse(evidence, device=chip).verdict == tmesh.fuse(evidence).verdict
    pairs = [(i, j) for i in range(4) for j in range(i)]
    turns = Rotation.concatenate([links[i][j] for i, j in pairs])
    solution = tmesh.find_frames(pairs, turns, device=chip).frames
    assert (
        (solution * solution[0].inv()) * (truth * truth[0].inv()).inv()
    ).magnitude().max() < 0.01


@pytest.mark.slow
def test_a_wide_mesh_is_no_fallback(chip, caplog):
    truth = Rotation.random(66, random_state=4)
    pairs = np.array([(i, (i + step) % 66) for i in range(66) for step in (1, 2)])
    turns = truth[pairs[:, 0]] * truth[pairs[:, 1]].inv()
    solution = tmesh.find_frames(pairs, turns, device=chip)
    assert solution.granted.all()
    assert not caplog.records
    assert solution.host_operations["kronecker"] == 0 < solution.operations["kronecker"]
    on_model = tmesh.find_frames(pairs, turns)
    np.testing.assert_array_equal(solution.frames.as_quat(), on_model.frames.as_quat())


@pytest.mark.slow
def test_the_chip_glues_teams_and_collapses_reports(chip):
    swarm = SignedSwarm([range(12), range(4, 16)])
    glued = tmesh.glue(swarm.certify_all(), swarm.genesis, device=chip)
    assert glued.granted.all()
    assert glued.digest == tmesh.glue(swarm.certify_all(), swarm.genesis).digest
    reports = {agent: encode_evidence(tmesh.Transaction("land", 0.8), agent) for agent in range(4)}
    assert collapse(reports, 4, 1, chip).commits("land")


def test_a_swarm_on_a_core_finds_the_frames_of_its_scenarios_device():
    scenario = tmesh.Scenario.shipped("gossip").varied(device="model")
    on_core = tmesh.run(scenario, tmesh.open_core()).answers[0].certificate.verdict
    assert tmesh.run(scenario).answers[0].certificate.verdict == on_core


def test_a_closed_core_refuses_calls_but_keeps_its_counters():
    with tmesh.open_core() as core:
        core.kron(A, B)
    for call in *(call for call, _ in CALLS.values()), lambda core: tmesh.fuse(["a"], device=core):
        with pytest.raises(InvalidInput, match="this core is closed"):
            call(core)
    assert core.saturations == 0
