"""Real processes behave as the simulation says."""

import numpy as np
import pytest
from tmesh.report.reality import report


@pytest.mark.slow
def test_real_processes_are_like_simulated_ones() -> None:
    """docs/node-figures.md states these bands. A busy machine makes real processes slower."""
    rows = report(20)
    for simulated, real in zip(rows[::2], rows[1::2], strict=True):
        for key in ("statements", "kb_sent"):
            assert real[key] == pytest.approx(simulated[key], rel=0.25)
        ratio = np.median(real["seconds"]) / np.median(simulated["seconds"])
        assert 0.9 < ratio < 1.5
