"""The filter's states, in which three sets of hypotheses lie one above the other.

*States* are an array (layers, nodes, coordinates, hypotheses). In `ENSEMBLE`, hypothesis 0 is the
estimate, and the others sample its error. From 1 on, `BANK` has the subfilters, and each of
`TWINS` samples the error of its subfilter.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.trails.graph.poses import subtract_states
from tmesh_robots.relax.commands import HYPOTHESES

ENSEMBLE, BANK, TWINS = range(3)

#: A factor (layers, 1, 1) for random errors, which the subfilters do not get.
IS_SAMPLED = np.array([1.0, 0.0, 1.0])[:, None, None]


class Filter(NamedTuple):
    """Layers that are corrected together: the ensemble, or the subfilters with their twins."""

    estimates: int
    samples: int

    def get_estimates(self, states: FloatArray) -> FloatArray:
        """Return the states whose errors are sampled. The ensemble has only one."""
        return states[self.estimates, ..., : 1 if self.estimates == self.samples else HYPOTHESES]

    def sample_errors(self, states: FloatArray) -> FloatArray:
        """Return each sample less its estimate."""
        return subtract_states(states[self.samples], self.get_estimates(states))


FILTER, SUBFILTERS = Filter(ENSEMBLE, ENSEMBLE), Filter(BANK, TWINS)


def seed_bank(samples: FloatArray) -> FloatArray:
    """Return states in which each subfilter is the estimate of the `samples`, with its error."""
    return np.array([samples, samples[..., [0] * HYPOTHESES], samples])
