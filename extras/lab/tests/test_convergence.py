"""The steps of the solver suffice where a search for bad matrices succeeds against fewer."""

import json
from pathlib import Path

import numpy as np
import pytest

from tmesh.cli import main
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import bounds
from tmesh_lab.experiments.convergence import (
    climb,
    eigenvalue_errors,
    orthogonality,
    residuals,
    sampled,
)
from tmesh_sim.operands import spectra


def start(n: int, count: int, seed: int) -> IntArray:
    """Matrices of every spectrum."""
    return np.concatenate(list(spectra(np.random.default_rng(seed), count, n, 16).values()))


@pytest.mark.long
def test_the_search_for_4x4_eigenvalues_beats_seven_steps_but_not_ten() -> None:
    _, largest = climb(start(4, 1_000, 1), 16, 7, 12, 1, eigenvalue_errors)
    assert largest[7] > 4
    _, largest = climb(start(4, 1_000, 1), 16, 10, 12, 1, eigenvalue_errors)
    assert largest[10] < bounds.INNER_EIGENVALUE[4]


@pytest.mark.long
def test_the_search_does_not_beat_eleven_steps_for_4x4_eigenvectors() -> None:
    _, largest = climb(start(4, 1_000, 1), 16, 11, 6, 1, residuals)
    assert largest[11] < bounds.RESIDUAL[4]


@pytest.mark.parametrize("f", [16, 14, 9, 4])
@pytest.mark.parametrize("n", [2, 4])
def test_every_spectrum_stays_within_its_limits(n: int, f: int) -> None:
    limits = bounds.INNER_EIGENVALUE[n], bounds.RESIDUAL[n], bounds.ORTHOGONALITY[n]
    largest, _ = sampled(n, f, 100, seed=f)
    assert len(largest) == 16
    for kind, errors in largest.items():
        assert all(np.array(errors) < limits), (kind, errors)


def test_the_command_prints_what_it_writes(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "new" / "found.json"
    command = ["measure", "convergence", "--cases", "20", "--generations", "2", "--json", str(path)]
    assert main(command) == 0
    found, printed = json.loads(path.read_text()), capsys.readouterr().out
    assert found["limits"]["residual"] == bounds.RESIDUAL[4]
    for kind, errors in found["spectra"].items():
        row = " | ".join(
            f"{errors[name]:.2f}" for name in ("eigenvalue", "residual", "orthogonality")
        )
        assert f"| {kind} | {row} |" in printed
    assert f"{found['search']['residual']['11']:.2f}" in printed


def test_the_search_for_orthogonality_stays_within_its_limit() -> None:
    _, largest = climb(start(4, 100, 3), 16, 11, 4, 3, orthogonality)
    assert largest[11] < bounds.ORTHOGONALITY[4]
