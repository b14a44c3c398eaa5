"""RELAX's integers against the mathematics in float64, and the tuned kernel against them."""

import dataclasses
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

from tmesh import InvalidInput, open_core
from tmesh.support.compiled import compiled
from tmesh_robots import lanes
from tmesh_robots.relax.commands import BODY, LINK, OFF, ROW, SWEEP, Framework
from tmesh_robots.relax.golden import logarithms, relax
from tmesh_robots.relax.tuned import short_lanes
from tmesh_robots.relax.tuned.relax import relax as tuned_relax
from tmesh_robots.sim.relax_operands import draw_operands
from tmesh_robots.units import find_units

DEVIATION, WIDTH = 64, 4


def test_logarithms_powers_and_sines_keep_their_bounds():
    numbers = np.unique(np.geomspace(1, 2**31 - 1, 5000).astype(np.int64))
    ratios = 2 ** (logarithms.log(numbers) / 32) / numbers
    assert 0.91 < ratios.min() <= ratios.max() <= 1
    steps = np.arange(8 * 32, 15 * 32)
    ratios = logarithms.exp(steps) / 2 ** (steps / 32)
    assert 1 <= ratios.min() <= ratios.max() < 1.062
    angles = np.arange(-(1 << 14), 1 << 15)
    assert abs(logarithms.sine(angles) - 2**14 * np.sin(angles * np.pi / 2**13)).max() < 1.5
    assert not logarithms.scale(np.array([-(1 << 23), (1 << 23) - 1]), np.array(OFF)).any()


def build_link(rng, planar):
    """Return two bodies with one link of 30 rows that nearly fit, and their poses in floats."""
    bodies, links, rows = np.zeros(2, BODY), np.zeros(1, LINK), np.zeros(30, ROW)
    bodies["mobility"], bodies["spring"], bodies["lever_shift"] = OFF, OFF, [6 if planar else 4, 4]
    links[0] = ((0, 1), (0, 1), 30, planar, 32 * 6, 0, 1)
    poses = np.array([[0, 0, 0, 0.5, 20], [3000, 1000, 700, 2.0, -50]])
    rows["b"], rows["deviation"] = rng.integers(-1200, 1200, (30, 3)), 32 * 6
    offsets = locate(poses, rows["b"])
    if planar:
        normals = rng.normal(size=(30, 3))
        rows["normal"] = np.rint(127 * normals / np.linalg.norm(normals, axis=1, keepdims=True))
        rows["a"] = offsets + rng.normal(40, 100, (30, 3))
    else:
        rows["a"] = rng.integers(-1200, 1200, (30, 3))
        rows["range"] = np.linalg.norm(offsets - rows["a"], axis=1) - rng.normal(100, 60, 30)
    return Framework(bodies, links, rows), poses


def locate(poses, points):
    """Take `points` from the second body's frame into the first one's."""
    first, second = poses
    shift = complex(*second[:2] - first[:2])
    level = (points @ [1, 1j, 0] * np.exp(1j * second[3]) + shift) / np.exp(1j * first[3])
    return np.column_stack([level.real, level.imag, points[:, 2] + second[2] - first[2]])


def compute_squares(framework, poses):
    """Return each row's squared residual, in widths."""
    rows = framework.rows
    offsets = locate(poses, rows["b"]) - rows["a"]
    residuals = np.linalg.norm(offsets, axis=1) + poses[:, 4].sum() - rows["range"]
    if framework.links["planar"][0]:
        residuals = (offsets * rows["normal"]).sum(axis=1) / 128
    return np.square(residuals / (DEVIATION * WIDTH))


@pytest.mark.parametrize("planar", [0, 1])
@pytest.mark.parametrize("seed", range(5))
def test_a_link_pulls_down_the_gradient_of_the_cauchy_loss(seed, planar):
    framework, poses = build_link(np.random.default_rng(seed), planar)
    gradient = np.zeros((2, 5))
    for index in np.ndindex(2, 5):
        step = np.zeros((2, 5))
        step[index] = 1e-5
        up, down = (np.log1p(compute_squares(framework, poses + s)).sum() for s in (step, -step))
        gradient[index] = (up - down) / 4e-5
    expected = -4096 * DEVIATION * WIDTH * gradient
    expected[:, 3] /= 128 << framework.bodies["lever_shift"]

    scales = [16, 16, 16, 2**19 / np.pi, 16]
    coordinates = np.rint(poses * scales).astype(np.int64)[..., None].repeat(32, axis=2)
    sweep = np.array([(64, 511, 0, OFF, OFF)], SWEEP)[0]
    silenced, errors = np.zeros((2, 32), bool), np.zeros((30, 32), np.int64)
    silenced[0, 1] = True
    _, momenta, losses, _ = relax.run_sweep(
        framework, coordinates, 0 * coordinates, silenced, errors, sweep
    )
    assert abs(momenta[..., 0] - expected).max() < 0.15 * abs(expected).max()
    squares = compute_squares(framework, poses)
    assert losses[0, 0] == pytest.approx(1024 * (squares / (1 + squares)).sum(), rel=0.12)
    assert np.array_equal(momenta[0, :, 1], momenta[0, :, 0])
    assert not momenta[1, :, 1].any()


def test_the_random_errors_have_the_stated_size_and_spare_the_first_hypothesis():
    links, rows = np.zeros(100, LINK), np.zeros(2000, ROW)
    links["renew"], rows["deviation"] = np.arange(100) % 2 == 0, 32 * 6
    errors = relax.draw_errors(links, rows, np.arange(2000) // 20)
    assert not errors[:, 0].any()
    assert set(errors[:, 1:].ravel()) == {-96, -32, 32, 96}
    assert errors[:, 1:].reshape(50, 40, 31).mean(axis=1).std() == pytest.approx(33.6, rel=0.05)
    assert abs(np.corrcoef(errors[:, 1:].T) - np.eye(31)).max() < 0.16


@pytest.mark.parametrize("renews_first", [0, 1])
def test_consecutive_seeds_give_independent_errors_from_the_first_row_on(renews_first):
    links, rows = np.zeros(3, LINK), np.zeros(3, ROW)
    links["renew"], rows["deviation"] = [renews_first, 1, 1], 32 * 6
    mixed = map(relax.mix_seed, range(4098))
    errors = np.array([relax.draw_errors(links, rows, np.arange(3), m)[:, 1:] for m in mixed])
    white = np.sign(errors)
    signs = np.hstack([white, np.sign(errors - 64 * white)]).reshape(4098, -1)
    # The ones test the means. Among 156,000 pairs, one beyond 5.5σ has a chance of 0.6 %.
    samples = np.hstack([np.ones((4096, 1)), signs[:-2], signs[1:-1], signs[2:]])
    assert abs(np.triu(samples.T @ samples, 1)).max() < 5.5 * np.sqrt(4096)


def test_each_seed_starts_the_generators_elsewhere_and_none_stalls_them():
    states = np.array([relax.seed_generators(relax.mix_seed(seed)) for seed in range(65536)])
    assert states[0].tolist() == [0x9E3779B9, 0x7F4A7C15]
    assert [len(np.unique(column)) for column in states.T] == [65536, 65536]
    assert (states[:, 0] != states[:, 1]).all()
    assert 0 < states.min() <= states.max() < 2**32


def test_an_exempt_link_gets_no_errors_and_the_others_keep_theirs():
    operands = draw_operands(np.random.default_rng(0), extreme=False, sweeps=1)
    units, exempt = find_units(open_core()), np.arange(6) % 2 == 0
    quiet = units.run_relax(*operands, seed=7).losses
    noisy = units.run_relax(*operands, noisy=True, seed=7).losses
    mixed = units.run_relax(*operands, noisy=True, seed=7, exempt=exempt).losses
    assert (quiet != noisy).any(axis=1).all()
    assert np.array_equal(mixed, np.where(exempt[:, None], quiet, noisy))
    assert not np.array_equal(noisy, units.run_relax(*operands, noisy=True, seed=8).losses)


def raise_records(records):
    for record in records:
        lanes.write(record.lanes, short_lanes.exp(lanes.read(record.lanes)))


def test_the_tuned_power_has_the_golden_bits_for_every_logarithm():
    steps = np.arange(short_lanes.MIN_LOGARITHM, 512)
    for width in set(short_lanes.choose_emitter().widths):
        powers = steps.astype(np.int16)
        compiled(raise_records)(powers.view([("lanes", np.int16, width)]))
        assert np.array_equal(powers.view(np.uint16), logarithms.exp(steps))


def log_records(records):
    for record in records:
        lanes.write(record.lanes, short_lanes.widen(short_lanes.log(lanes.read(record.lanes))))


def test_the_tuned_logarithm_has_the_golden_bits_on_both_sides_of_every_step():
    numbers = (logarithms.exp(np.arange(31 * 32))[:, None] - [0, 1]).ravel()
    for width in set(short_lanes.choose_emitter().widths):
        results = numbers.astype(np.int32)
        compiled(log_records)(results.view([("lanes", np.int32, width)]))
        assert np.array_equal(results, logarithms.log(numbers))


@pytest.mark.parametrize("planar", [0, 1])
def test_the_fullest_batches_have_the_golden_bits_for_several_callers_at_once(planar):
    framework, *rest = draw_operands(np.random.default_rng(1), extreme=False, links=60)
    links = framework.links
    links["planar"], links["rows"] = planar, np.where(np.arange(60) == 23, 127, 1)
    operands = Framework(framework.bodies, links, framework.rows[: 59 + 127]), *rest
    with ThreadPoolExecutor(4) as pool:
        replies = pool.map(lambda seed: tuned_relax(*operands, seed > 0, seed, threads=4), range(4))
    for seed, reply in enumerate(replies):
        np.testing.assert_equal(vars(reply), vars(relax.relax(*operands, seed > 0, seed)))


def compare_models(seeds):
    device = open_core("model", "ecpix5-trail")
    for seed in seeds:
        rng = np.random.default_rng(seed)
        operands = draw_operands(rng, extreme=seed % 2 == 1)
        noisy, exempt = seed % 4 > 1, rng.random(6) < 0.3
        tuned = find_units(device).run_relax(*operands, noisy=noisy, seed=seed, exempt=exempt)
        golden = relax.relax(*operands, noisy & ~exempt, seed)
        np.testing.assert_equal(vars(tuned), vars(golden), f"seed {seed}")
        shared = tuned_relax(*operands, noisy & ~exempt, seed, threads=2 + seed % 3)
        np.testing.assert_equal(vars(shared), vars(golden), f"seed {seed} on threads")
        assert tuned.coordinates.dtype == tuned.losses.dtype == np.int64
    assert device.saturations


@pytest.mark.slow
def test_the_tuned_kernel_gives_the_golden_bits():
    compare_models(range(120))


@pytest.mark.slow
@pytest.mark.parametrize("features", ["", "+avx,+avx2"])
def test_the_kernel_for_other_processors_gives_the_golden_bits(features):
    from llvmlite import binding

    if features and not binding.get_host_cpu_features().get("avx2"):
        pytest.skip("this processor lacks AVX2")
    script = f"import runpy; runpy.run_path({__file__!r})['compare_models'](range(60))"
    settings = {"NUMBA_CPU_NAME": "generic", "NUMBA_CPU_FEATURES": features}
    subprocess.run([sys.executable, "-c", script], env=os.environ | settings, check=True)


@pytest.mark.parametrize(
    ("table", "column", "value", "message"),
    [
        ("links", "ends", 4, "ends must be two different ones of 4 bodies"),
        ("links", "radios", 0, "radios must be two different"),
        ("links", "rows", 127, "rows in all, not 762"),
        ("rows", "a", 32768, "a must be from -32768 to 32767, not 32768"),
        ("bodies", "lever_shift", -1, "lever_shift must be from 0 to 9, not -1"),
    ],
)
def test_a_bad_framework_is_refused(table, column, value, message):
    framework, *others = draw_operands(np.random.default_rng(0), extreme=False)
    getattr(framework, table)[column] = value
    with pytest.raises(InvalidInput, match=message):
        find_units(open_core()).run_relax(framework, *others)


@pytest.mark.parametrize("axis", range(5))
def test_a_coordinate_is_accepted_exactly_within_its_format(axis):
    operands = draw_operands(np.random.default_rng(0), extreme=False, sweeps=1)
    least, most = (0, 2**20 - 1) if axis == 3 else (-(2**21), 2**21 - 1)
    for value in least, most:
        operands[1][-1, axis, -1] = value
        find_units(open_core()).run_relax(*operands)
    for value in least - 1, most + 1, 2**32, -(2**63), 2**63 - 1:
        operands[1][-1, axis, -1] = value
        with pytest.raises(InvalidInput, match=r"^coordinates"):
            find_units(open_core()).run_relax(*operands)


@pytest.mark.parametrize("row", [0, 31, 32, -1])
def test_the_first_bad_number_of_a_long_table_is_named(row):
    framework, *others = draw_operands(np.random.default_rng(0), extreme=False, links=20)
    framework.rows["range"][row], framework.rows["deviation"][-1] = -7, 480
    with pytest.raises(InvalidInput, match=r"range must be from 0 to 32767, not -7$"):
        find_units(open_core()).run_relax(framework, *others)


def test_other_bad_operands_are_refused():
    framework, coordinates, silenced, schedule = draw_operands(
        np.random.default_rng(0), extreme=False
    )
    cases = {
        "coordinates must have shape": (framework, coordinates[:3], silenced, schedule),
        "a heading must be": (framework, -abs(coordinates), silenced, schedule),
        "silenced must be booleans": (framework, coordinates, silenced * 1, schedule),
        "schedule must not be empty": (framework, coordinates, silenced, schedule[:0]),
        "rows must be a table": (
            dataclasses.replace(framework, rows=[]),
            coordinates,
            silenced,
            schedule,
        ),
    }
    for message, operands in cases.items():
        with pytest.raises(InvalidInput, match=message):
            find_units(open_core()).run_relax(*operands)
