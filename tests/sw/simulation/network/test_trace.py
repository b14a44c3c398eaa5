"""The cursor over a trace, against a search of all rows."""

import numpy as np

from tmesh.simulation.network.trace import Trace


def test_neighbours_are_those_of_the_last_moment_that_has_begun():
    rng = np.random.default_rng(0)
    rows = [(rng.integers(3, 40) / 2, *rng.choice(7, 2, replace=False)) for _ in range(150)]
    trace, moments = Trace(np.array(rows), agents=7), sorted({row[0] for row in rows})
    before = moments[0]
    for now in np.cumsum(rng.integers(0, 4, 40) / 2):
        moment = max((time for time in moments if time <= now), default=moments[0])
        links = [{a, b} for time, a, b in rows if time == moment]
        assert trace.advance(now) == (moment != before)
        expected = [[b for b in range(7) if {a, b} in links] for a in range(7)]
        assert [near.tolist() for near in trace.list_neighbours()] == expected
        before = moment
    assert before == moments[-1]
