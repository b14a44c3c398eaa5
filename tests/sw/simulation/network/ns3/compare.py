"""The radio medium beside ns-3, on the same layouts and the same traffic.

`python -m tests.sw.simulation.network.ns3.compare` builds broadcast.cc against Debian's libns3-dev,
stores ns-3's figures in figures.json, and prints them beside ours.
"""

import itertools
import json
import math
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

import networkx as nx
import numpy as np

from tmesh.simulation.network.radio import RadioMedium
from tmesh.simulation.network.radio_profiles import RADIOS

FIGURES = Path(__file__).with_name("figures.json")

LAYOUTS = {
    "8 in range": nx.complete_graph(8),
    "4 hidden round a hub": nx.star_graph(4),
    "4 × 4 grid": nx.convert_node_labels_to_integers(
        nx.strong_product(nx.path_graph(4), nx.path_graph(4))
    ),
}

#: The payload of a frame, and the same with the headers that ns-3's MAC does not add.
SIZES = {"802.11": (906, 1048), "802.15.4": (100, 100)}

FRAMES = 4000


class Case(NamedTuple):
    radio: str
    layout: str
    #: The airtime offered in the most crowded neighbourhood, in percent of all time.
    load: int

    def __str__(self):
        return " | ".join(map(str, self))


CASES = [Case(*fields) for fields in itertools.product(RADIOS, LAYOUTS, (20, 80))]


def draw_traffic(case):
    """Return (seconds, station) for each frame of a Poisson process."""
    rng, graph = np.random.default_rng(0), LAYOUTS[case.layout]
    airtime = RADIOS[case.radio].compute_airtime(SIZES[case.radio][0]) / 1e6
    crowd = 1 + max(degree for _, degree in graph.degree)
    times = rng.exponential(airtime * crowd / len(graph) * 100 / case.load, FRAMES).cumsum()
    return list(zip(times.tolist(), rng.integers(len(graph), size=FRAMES).tolist(), strict=True))


def summarise_delays(case, delays):
    """Return the percentage of possible receptions that happened, and their mean delay in ms."""
    possible = sum(LAYOUTS[case.layout].degree[source] for _, source in draw_traffic(case))
    return [round(100 * len(delays) / possible, 1), round(1e3 * float(np.mean(delays)), 2)]


def run_medium(case):
    graph, sent = LAYOUTS[case.layout], []
    links = [dict.fromkeys(graph[station], 1.0) for station in range(len(graph))]
    medium = RadioMedium(RADIOS[case.radio], links, np.random.default_rng(1))
    for time, source in draw_traffic(case):
        sent += medium.advance(time)
        medium.queue_frame(time, source, time, SIZES[case.radio][0])
    sent += medium.advance(math.inf)
    return summarise_delays(case, [t.time - t.frame for t in sent for _ in t.receivers])


def run_ns3(program, case):
    graph = LAYOUTS[case.layout]
    head = case.radio, len(graph), SIZES[case.radio][1], len(graph.edges)
    text = "\n".join(" ".join(map(str, row)) for row in [head, *graph.edges, *draw_traffic(case)])
    output = subprocess.check_output([program], input=text, text=True)
    return summarise_delays(case, [float(line) for line in output.split()])


def format_row(case, ours, theirs):
    return f"| {case} | {ours[0]:.1f} | {theirs[0]:.1f} | {ours[1]:.2f} | {theirs[1]:.2f} |"


def main():
    modules = "core", "network", "mobility", "propagation", "spectrum", "wifi", "lr-wpan"
    with tempfile.TemporaryDirectory() as folder:
        program, source = Path(folder, "broadcast"), FIGURES.with_name("broadcast.cc")
        libraries = [f"-lns3-{module}" for module in modules]
        subprocess.run(["g++", "-std=c++17", source, "-o", program, *libraries], check=True)
        figures = {str(case): run_ns3(program, case) for case in CASES}
    FIGURES.write_text(json.dumps(figures, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
    for case in CASES:
        print(format_row(case, run_medium(case), figures[str(case)]))


if __name__ == "__main__":
    main()
