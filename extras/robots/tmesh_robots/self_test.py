"""The checks of the commands for poses, which join those of `tmesh.core.devices.self_test`."""

from typing import Any

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices import TensorEngine
from tmesh.core.devices.self_test import (
    Check,
    CheckBatch,
    Rng,
    draw_directions,
    draw_gossip,
    draw_points,
    list_checks,
)
from tmesh.core.isa.commands import Unit
from tmesh_robots.relax import commands as relax
from tmesh_robots.units import find_units, open_golden_poses, open_threaded_poses

_PAIRS_PER_SET = 10

#: RELAX gets so many sweeps, and links of so many rows on average.
_RELAX_SWEEPS, _MEAN_ROWS = 3, 6

#: The ranges of RELAX's fields in a real swarm. Over their whole ranges, most results would clip.
_USUAL = {
    "mobility": (-400, -250),
    "spring": (0, 150),
    "lever_shift": (3, 5),
    "deviation": (160, 230),
    "gain": (-30, 70),
    "a": (-900, 900),
    "b": (-900, 900),
    "range": (0, 5000),
    "row_width": (40, 320),
    "link_width": (100, 320),
    "step": (40, 200),
    "damping": (-220, -60),
    "flattening": (-400, -30),
}


def list_pose_checks(config: CoreConfig) -> list[Check]:
    """List the checks of the units for poses that a core with `config` has."""
    checks = (
        (Unit.RELAX, "RELAX", "steps", _draw_frameworks),
        (Unit.ALIGN, "ALIGN", "sets", _draw_sets),
        (Unit.GEOMETRY, "COMPOSE", "products", _draw_products),
        (Unit.GEOMETRY, "PAULI_SWEEP", "steps", _draw_sweeps),
    )
    return [
        Check(name, operations, draw, _count_detours)
        for unit, name, operations, draw in checks
        if unit.available(config)
    ]


def find_wrong_command(config: str) -> str | None:
    """Name a command of `config` whose compiled kernel differs from its golden model."""
    golden = open_golden_poses(config)
    for check in list_checks(golden.config):
        devices = [golden, open_threaded_poses(config)] if check.name == "RELAX" else [golden]
        if not all(check.run(device).is_right for device in devices):
            return check.name
    return None


def _count_detours(device: TensorEngine) -> int:
    return find_units(device).fallbacks.total()


def _draw_sweeps(rng: Rng, config: CoreConfig, size: int) -> CheckBatch:
    vectors, links, couplings, steps = draw_gossip(rng, config, size)
    axes = config.q.quantise(vectors)
    return CheckBatch(
        steps, lambda device: find_units(device).run_pauli_sweeps(axes, links, couplings)
    )


def _draw_sets(rng: Rng, config: CoreConfig, size: int) -> CheckBatch:
    a, b = config.q.quantise(draw_points(rng, 2, size * _PAIRS_PER_SET))
    shares = rng.dirichlet(np.ones(_PAIRS_PER_SET))
    weights = rng.multinomial(1 << config.f, shares, size).reshape(-1)
    starts = _PAIRS_PER_SET * np.arange(size + 1)
    return CheckBatch(size, lambda device: find_units(device).run_align(a, b, weights, starts))


def _draw_products(rng: Rng, config: CoreConfig, size: int) -> CheckBatch:
    a, b = config.q.quantise(draw_directions(rng, 2, size, 4))
    return CheckBatch(size, lambda device: find_units(device).run_compose(a, b))


def _draw_frameworks(rng: Rng, config: CoreConfig, size: int) -> CheckBatch:
    """Draw a call of RELAX. The greatest size fills the memories of a board for trails."""

    def draw_table(dtype: np.dtype[np.void], fields: dict[str, relax.Field], count: int) -> Any:
        table = np.empty(count, dtype)
        for name, field in fields.items():
            least, most = _USUAL.get(name, (field.least, field.most))
            table[name] = rng.integers(least, most, (count, *field.shape), endpoint=True)
        return table

    count = min(size // 4, config.relax_bodies)
    links = draw_table(
        relax.LINK, relax.LINK_FIELDS, min(3 * size // 4, config.relax_links, config.relax_rows)
    )
    for name in ("ends", "radios"):
        steps = rng.integers([0, 1], count, (len(links), 2))
        links[name] = np.cumsum(steps, axis=1) % count
    spare = min(config.relax_rows - len(links), len(links) * (_MEAN_ROWS - 1))
    links["rows"] = 1 + rng.multinomial(spare, rng.dirichlet(np.full(len(links), 2)))
    framework = relax.Framework(
        draw_table(relax.BODY, relax.BODY_FIELDS, count),
        links,
        draw_table(relax.ROW, relax.ROW_FIELDS, links["rows"].sum()),
    )
    schedule = draw_table(relax.SWEEP, relax.SWEEP_FIELDS, _RELAX_SWEEPS)
    coordinates = rng.integers(-30_000, 30_000, (count, relax.COORDINATES, relax.HYPOTHESES))
    coordinates[:, relax.HEADING] = rng.integers(
        1 << relax.HEADING_BITS, size=(count, relax.HYPOTHESES)
    )
    silenced = rng.random((count, relax.HYPOTHESES)) < 0.2
    seed, exempt = int(rng.integers(1 << relax.SEED_BITS)), np.arange(len(links)) % 3 == 1
    drawn = framework, coordinates, silenced, schedule
    return CheckBatch(
        relax.HYPOTHESES * len(schedule) * len(framework.rows),
        lambda device: find_units(device).run_relax(*drawn, noisy=True, seed=seed, exempt=exempt),
    )
