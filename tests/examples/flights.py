"""The table of flights in extras/robots/docs/measured.md. It needs `make robots`.

python -m tests.examples.flights FIRST_SEED FLIGHTS
"""

import importlib
import sys
from pathlib import Path

import numpy as np

from tests.ports import find_free_ports
from tmesh_lab.commands.fusion import print_tables


def measure_flight(seed):
    """Return a flight's greatest error of a spot and of a distance, once the formation holds."""
    mission, nodes = map(importlib.import_module, ("flight.mission", "flight.nodes"))
    with nodes.start_nodes(find_free_ports(7)) as swarm:
        track = mission.fly(swarm, seed)
    return mission.measure_errors(track)[:, mission.TIMES >= mission.HOLD_TIME].max(axis=1)


def summarise_errors(label, errors):
    return {
        "a flight's greatest error": label,
        "median, m": f"{np.median(errors):.2f}",
        "worst, m": f"{errors.max():.2f}",
        "flights within 0.5 m": int(np.sum(errors <= 0.5)),
    }


if __name__ == "__main__":
    sys.path.insert(0, str(Path(__file__).parents[2] / "examples/robots"))
    first, flights = map(int, sys.argv[1:])
    errors = np.transpose([measure_flight(seed) for seed in range(first, first + flights)])
    labels = "of a drone from its spot", "of a distance between two drones"
    print_tables(map(summarise_errors, labels, errors))
