"""A node compiles every kernel of trails at its start, so that no tick waits for the compiler."""

import subprocess
import sys

#: Prints the kernels that the sample leaves out, and those for which missions need other types.
PROGRAM = """
import gc, inspect, sys, tmesh
from numba.core.dispatcher import Dispatcher
from tests.sw.fusion.trails.random_missions import track_mission
from tmesh.fusion.samples import SAMPLES

def count_signatures():
    kernels = [own for own in gc.get_objects() if issubclass(type(own), Dispatcher)]
    return {own.py_func: len(own.overloads) for own in kernels}

SAMPLES["trail"].compute_digest(tmesh.open_device("model"))
warm = count_signatures()
for seed in range(100, 112):
    track_mission(seed, "hostile" if seed % 3 == 0 else "")
modules = [own for name, own in sys.modules.items() if name.startswith("tmesh.fusion.trails.")]
functions = [own for module in modules for _, own in inspect.getmembers(module, inspect.isfunction)]
kernels = {own.__wrapped__ for own in functions if own.__code__.co_name == "call"}
later = count_signatures()
print(len(kernels), *(own.__name__ for own in kernels if not warm.get(own) == later.get(own) == 1))
"""


def test_the_sample_compiles_each_kernel_with_its_only_signature():
    count, *unfit = subprocess.check_output([sys.executable, "-c", PROGRAM], text=True).split()
    assert (int(count) > 50, unfit) == (True, [])
