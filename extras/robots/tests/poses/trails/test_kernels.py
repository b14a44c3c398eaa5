"""A node compiles every kernel of trails at its start, so that no tick waits for the compiler."""

import subprocess
import sys

import pytest

#: Prints the kernels that missions need beyond those of the sample, or with other types.
PROGRAM = """
import dataclasses, gc, tmesh
from numba.core.dispatcher import Dispatcher
from extras.robots.tests.poses.trails.random_missions import track_mission
from extras.robots.tests.poses.trails.worlds import World
from tmesh_robots.simulation.flights import draw_flight

def list_signatures():
    kernels = [own for own in gc.get_objects() if issubclass(type(own), Dispatcher)]
    return {(own.py_func, types) for own in kernels for types in own.overloads}

tmesh.fusion.KINDS["trail"].list_samples()["trail"].compute_digest(tmesh.open_core("model"))
warm = list_signatures()
for seed in range(100, 112):
    track_mission(seed, "hostile" if seed % 3 == 0 else "")
list(World(0, robots=7, wall=2.0, behind=3).track(range(29, 60, 3)))
far = draw_flight(7, 1, heights=True, spacing=200)  # σ is then less than two units of the core
precise = dataclasses.replace(far.sensor, metres=0.03)
tmesh.fuse(dataclasses.replace(far, sensor=precise).to_trails())
print(len(warm), *(kernel.__name__ for kernel, _ in list_signatures() - warm))
"""


@pytest.mark.slow
def test_missions_need_only_the_kernels_of_the_sample():
    count, *further = subprocess.check_output([sys.executable, "-c", PROGRAM], text=True).split()
    assert int(count) > 40
    assert not further
