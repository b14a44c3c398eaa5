"""Real processes behave as the simulation says."""

import numpy as np
import pytest

from tmesh_lab.legacy.experiments.reality import report


@pytest.mark.long
def test_real_processes_are_like_simulated_ones() -> None:
    rows = report(20)
    for simulated, real in zip(rows[::2], rows[1::2], strict=True):
        for key in ("statements", "kb_sent"):
            assert real[key] == pytest.approx(simulated[key], rel=0.25)
        # A busy machine can make real processes any slower, but none beats the channel.
        assert np.median(real["seconds"]) > 0.9 * np.median(simulated["seconds"])
