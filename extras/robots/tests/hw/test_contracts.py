"""The *Numerics* and *Resources* that the blocks of RELAX state in their docstrings are true.

The errors are those of the golden model, whose bits the benches demand of the gateware.
"""

import inspect
import re
from collections import Counter

import numpy as np
import pytest
from amaranth.hdl import Fragment, Instance

from tmesh.core.config import CONFIGS
from tmesh_hw.vendor import Ecp5
from tmesh_robots.hw.relax import RelaxUnit
from tmesh_robots.relax.commands import HEADING, LINK, ROW, SWEEP
from tmesh_robots.relax.golden import logarithms, relax

CASES = 20_000

#: The blocks that only store, order or connect, and so have no *Numerics*.
WITHOUT_ARITHMETIC = {
    *("BodyTable", "DeepMemory", "LinkScheduler", "LossQueue", "PairedMemory", "Sequencer"),
    *("Lane", "LinkPipeline", "Cluster"),
}


def count_cells(fragment, blocks):
    """Count the ECP5's cells in `fragment`, and enter those of each block of RELAX in `blocks`."""
    if isinstance(fragment, Instance):
        return Counter([fragment.type])
    cells = sum((count_cells(part, blocks) for part, *_ in fragment.subfragments), Counter())
    for origin in fragment.origins or ():
        if type(origin).__module__.startswith("tmesh_robots.hw.relax."):
            blocks[type(origin)] = cells
    return cells


def read_section(block, title):
    """Return the docstring of `block` from the section `title` on, as one line."""
    return " ".join(inspect.getdoc(block).partition(f"\n{title}\n---")[2].split())


def read_count(pattern, block):
    """Return the number that `pattern` finds in the *Resources* of `block`, or else zero."""
    match = re.search(pattern, read_section(block, "Resources"))
    return int(match[1]) if match else 0


@pytest.mark.slow_cases(name=["ecpix5-trail"])
@pytest.mark.parametrize("name", ["ecpix5-trail", "ulx3s-25f-trail"])
def test_each_block_states_its_numerics_and_the_cells_that_it_takes(name):
    blocks = {}
    count_cells(Fragment.get(RelaxUnit(config=CONFIGS[name]), Ecp5()), blocks)
    assert {block.__name__ for block in blocks} > WITHOUT_ARITHMETIC
    for block, cells in blocks.items():
        assert read_section(block, "Resources"), block
        assert read_section(block, "Numerics") or block.__name__ in WITHOUT_ARITHMETIC, block
        if name == "ecpix5-trail":
            assert read_count(r"(\d+) multipliers", block) == cells["MULT18X18D"], block
            if block.__name__ not in ("DeepMemory", "PairedMemory"):  # their sizes are parameters
                assert read_count(r"(\d+) block RAMs", block) == cells["DP16KD"], block
        elif "if compact" in read_section(block, "Resources"):
            assert read_count(r"(\d+) if compact", block) == cells["MULT18X18D"], block


@pytest.mark.parametrize("planar", [0, 1])
def test_a_row_has_the_cauchy_weight(planar):
    rng, rows, links = np.random.default_rng(0), np.zeros(CASES, ROW), np.zeros(CASES, LINK)
    links["planar"], links["deviation"] = planar, rng.integers(64, 256, CASES)
    rows["deviation"], width = links["deviation"], 4 * 2 ** (links["deviation"] / 32)
    rays = rng.normal(size=(CASES, 3))
    rays /= np.linalg.norm(rays, axis=1, keepdims=True)
    excess = width * 2 ** rng.uniform(-3, 3, CASES) * rng.choice([-1, 1], CASES)
    lengths = excess if planar else 2 ** rng.uniform(4.1, 14.5, CASES)
    rows["b"], rows["normal"] = np.rint(rays * lengths[:, None]), np.rint(127 * rays)
    rows["range"] = np.clip(lengths - excess, 0, 32767)
    along = rows["normal"] / 128 if planar else rows["b"] / np.hypot.reduce(rows["b"], 1)[:, None]
    z = ((along * rows["b"]).sum(axis=1) - rows["range"]) / width

    zero = np.zeros((CASES, 1), np.int64)
    at_rest = relax.Motions(zero + (1 << 14), zero, np.stack([zero] * 3, axis=1), zero)
    pulls = relax.mac(at_rest, rows, links, zero, width=64)
    weight, is_covered = 1 / (1 + z * z), (abs(z) >= 1 / 8) & (abs(z) <= 8)
    force, loss = 4096 * z * weight, 1024 * z * z * weight
    errors = np.linalg.norm(pulls.force[..., 0] - force[:, None] * along, axis=1)
    assert (errors < 0.25 * abs(force))[is_covered].all()
    assert (abs(pulls.loss[:, 0] - loss) < 0.3 * loss)[is_covered].all()


@pytest.mark.parametrize("row_width", range(0, 128, 9))
def test_a_link_has_the_geman_mcclure_weight_and_half_the_width_if_it_pushes(row_width):
    rng, links = np.random.default_rng(row_width), np.zeros(CASES, LINK)
    links["rows"], links["gain"] = rng.integers(1, 128, CASES), rng.integers(-128, 128, CASES)
    losses = np.ceil(1024 * links["rows"] * 2 ** rng.uniform(-10, 0, CASES)).astype(np.int64)
    pulls, sweep = rng.choice([-1, 1], CASES), np.array([(row_width, 32, 0, 0, 0)], SWEEP)[0]
    factors = relax.weigh_links(links, losses[:, None], pulls[:, None], sweep)[:, 0]
    mean, width = losses / 1024 / links["rows"], np.where(pulls < 0, 1, 2) / 2 ** (row_width / 32)
    exact = 2 ** (links["gain"] / 32) / (1 + mean / width**2) ** 2
    ratios = logarithms.scale(np.array(1 << 40), factors) / 2**40 / exact
    assert 0.85 < ratios.min() <= ratios.max() < 1.45


def test_a_turned_shift_and_a_turned_force_keep_their_bounds():
    rng, links = np.random.default_rng(0), np.zeros(1, LINK)
    poses = rng.integers(-(1 << 18), 1 << 18, (2, 5, CASES)) >> rng.integers(0, 16, CASES)
    links["ends"], poses[:, HEADING] = (0, 1), rng.integers(0, 1 << 20, (2, CASES))
    turn, plane = np.exp(2j * np.pi * poses[0, HEADING] / 2**20), np.array([1, 1j])
    apart = plane @ (poses[1, :2] - poses[0, :2]) / 16
    errors = plane @ relax.relate_bodies(poses, links).shift[0, :2] - apart / turn
    assert (np.maximum(abs(errors.real), abs(errors.imag)) < 1.3 + 0.0006 * abs(apart)).all()

    sums = rng.integers(-(1 << 16), 1 << 16, (7, CASES)) >> rng.integers(0, 16, CASES)
    [wrench], force = relax.partial_trace(sums[None], poses[:1, HEADING]), plane @ sums[:2]
    errors = plane @ wrench[:2] - force * turn
    assert (np.maximum(abs(errors.real), abs(errors.imag)) <= 0.5 + 0.0007 * abs(force)).all()
    assert abs(wrench[3:] - (sums[[4, 6]] - sums[[3, 5]]) / 128).max() <= 0.5
