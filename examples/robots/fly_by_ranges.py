"""Seven drones in MuJoCo find each other by radio ranges, and then fly in a rigid formation.

They start at unknown places and headings, and each has a node process. One drone lies, and one
node is killed in mid-air. `make robots` installs MuJoCo.
"""

import argparse
import sys
from pathlib import Path

from tmesh.support.errors import TMeshError
from tmesh.support.extras import suggest_install

try:
    from flight.animation import save_animation
    from flight.mission import HOLD_TIME, TIMES, fly, measure_errors
    from flight.nodes import start_nodes
except ModuleNotFoundError as error:
    sys.exit(f"this example needs {error.name}: {suggest_install('flight')}")


def show_flight(seed: int, port: int, animation: Path) -> None:
    animation.parent.mkdir(parents=True, exist_ok=True)
    print(f"flying for {TIMES[-1]:.0f} simulated seconds", flush=True)
    with start_nodes(port) as nodes:
        track = fly(nodes, seed)
    spots, distances = (errors[TIMES >= HOLD_TIME] for errors in measure_errors(track))
    print(f"from {HOLD_TIME:g} s on, by the simulator's truth:")
    print(f"  an honest drone is at most {spots.max():.2f} m from its spot in the formation")
    print(f"  a distance between two of them errs by at most {distances.max():.2f} m")
    save_animation(animation, track)
    print(f"animation: {animation}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=0, help="of the starts, the noise and the lie")
    parser.add_argument("--port", type=int, default=7300, help="the first of seven UDP ports")
    parser.add_argument("--animation", type=Path, default="build/flight.gif", help="a GIF file")
    options = parser.parse_args()
    if options.seed < 0:
        parser.error(f"--seed must be at least 0, not {options.seed}")
    try:
        show_flight(options.seed, options.port, options.animation)
    except (TMeshError, OSError) as error:
        sys.exit(f"{parser.prog}: {error}")
