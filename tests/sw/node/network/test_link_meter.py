"""Good and weak links, from the probes that arrive."""

import numpy as np
import pytest

from tmesh.node.network.link_meter import LinkMeter

#: The arrival times of two neighbours' probes, and the bitmask of the good ones after 100 s. The
#: test gives each neighbour a twin, since no single link sets the standard.
CASES = {
    "one weak link": (range(100), range(0, 100, 2), 0b01),
    "only mediocre links": (range(0, 100, 3), range(1, 100, 3), 0b11),
    "no probes": ([], [], 0b11),
    "a newcomer": (range(100), [98, 99], 0b11),
    "one lucky probe": (range(100), [97], 0b01),
    "a faded link": (range(85), range(100), 0b10),
    "a recovered link": ([0, *range(75, 100)], range(100), 0b11),
    "a flood of probes": (np.linspace(99, 100, 500), range(100), 0b11),
}


@pytest.mark.parametrize("case", CASES)
def test_a_good_link_delivers_nearly_as_many_probes_as_the_best(case):
    *arrivals, good = CASES[case]
    meter = LinkMeter()
    for neighbour, times in enumerate(2 * arrivals):
        for time in times:
            meter.note_probe(neighbour, time)
    assert meter.select_good(0b1111, 100) == good | good << 2


def test_a_link_without_any_probe_is_weak_beside_one_that_is_heard():
    meter = LinkMeter()
    meter.note_probe(0, 99)
    assert meter.select_good(0b111, 100) == 0b001


@pytest.mark.parametrize("arrivals", [np.linspace(0, 100, 500), range(100), [99.5]])
def test_no_neighbour_makes_the_other_links_look_weak(arrivals):
    meter = LinkMeter()
    for neighbour, times in enumerate([arrivals, range(0, 100, 2), range(1, 100, 2)]):
        for time in times:
            meter.note_probe(neighbour, time)
    assert meter.select_good(0b111, 100) == 0b111
