"""The filter's states, in which three sets of hypotheses lie side by side, and their rounding.

Hypothesis 0 is the estimate, and the rest of `ENSEMBLE` samples its error. From 1 on, `BANK` has
the subfilters, and each of `TWINS` samples the error of its subfilter.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.isa.relax import HEADING, HYPOTHESES, Table
from tmesh.core.numeric import FloatArray
from tmesh.fusion.trails.graph.poses import FULL_TURN, subtract_states
from tmesh.fusion.trails.messages.report import MILLI

ENSEMBLE, BANK, TWINS = (slice(k * HYPOTHESES, (k + 1) * HYPOTHESES) for k in range(3))

#: A checkpoint's integers for one unit of each coordinate.
_RESOLUTION = np.array([MILLI, MILLI, MILLI, 1, 10 * MILLI, 10 * MILLI])[:, None]

_MAX_ESTIMATE, _MAX_STEP, _MAX_OFFSET, _MAX_HALF = (1 << 31) - 1, (1 << 16) - 1, 127, 65504


class Layer(NamedTuple):
    """Hypotheses that are corrected together: the ensemble, or the subfilters with their twins."""

    estimates: slice
    samples: slice

    def sample_errors(self, states: FloatArray) -> FloatArray:
        """Return each sample less its estimate."""
        return subtract_states(states[..., self.samples], states[..., self.estimates])


FILTER, SUBFILTERS = Layer(slice(1), ENSEMBLE), Layer(BANK, TWINS)


def seed_bank(states: FloatArray) -> FloatArray:
    """Return states in which each subfilter is the estimate of `states`, with its error."""
    samples = states[..., ENSEMBLE]
    return np.dstack([samples, samples[..., [0] * HYPOTHESES], samples])


def unpack_states(nodes: Table) -> FloatArray:
    """Read the states (nodes, coordinates, hypotheses) from a checkpoint's records."""
    samples = nodes["offsets"] * (nodes["steps"][..., None] / _RESOLUTION)
    bank, twins = nodes["bank"].astype(np.float64).swapaxes(0, 1)
    zeros, estimate = 0 * bank[..., :1], nodes["estimate"][..., None] / _RESOLUTION
    return np.asarray(estimate + np.dstack([zeros, samples, zeros, bank, zeros, bank + twins]))


def round_halves(numbers: FloatArray) -> Table:
    """Round to float16 by way of float32, which gives the same bits on all machines."""
    halves = numbers.clip(-_MAX_HALF, _MAX_HALF).astype(np.float32).astype(np.float16)
    return np.asarray(halves + 0)  # this removes the sign of a zero


def pack_states(states: FloatArray, nodes: Table) -> None:
    """Round `states` into the records `nodes`."""
    parts = subtract_states(states[..., BANK], states[..., :1]), SUBFILTERS.sample_errors(states)
    nodes["bank"] = round_halves(np.stack(parts, axis=1)[..., 1:])
    states = states[..., ENSEMBLE] * _RESOLUTION
    offsets = FILTER.sample_errors(states)[..., 1:]
    steps = np.ceil(np.abs(offsets).max(axis=2) / _MAX_OFFSET).clip(1, _MAX_STEP)
    nodes["estimate"] = np.rint(states[..., 0]).clip(-_MAX_ESTIMATE, _MAX_ESTIMATE)
    nodes["estimate"][:, HEADING] &= FULL_TURN - 1
    nodes["steps"] = steps
    nodes["offsets"] = np.rint(offsets / steps[..., None]).clip(-_MAX_OFFSET, _MAX_OFFSET)
