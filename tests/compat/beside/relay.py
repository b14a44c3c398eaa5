"""The relay of 0.9.0 beside the present one, on one simulated radio.

    python -m tests.compat.beside.relay AGENTS FIRST_SEED SEEDS [CASE ...]

An old agent is one of the working tree, with the release's relays and its rule of absence.
"""

import functools
import subprocess
import sys
import types

import numpy as np

from tests.compat.beside.compare import ROOT
from tmesh.core.devices import open_core
from tmesh.support.garbage import collect_seldom
from tmesh_lab.experiments.relay_runs import HEALTHY, RadioCase, build_world, run_case
from tmesh_lab.experiments.team_radio import CONFIG

#: The last release without quick turns.
RELEASE = "0dec8ff3"

PACKAGE = "tmesh.consensus.sections"

#: The modules that are taken from the release. Each imports only earlier ones of them.
MODULES = "orders", "base_relay", "broadcast", "relay", "section", "instance"

CASES = {
    "healthy": HEALTHY,
    "half-old": HEALTHY,
    "dead": RadioCase("mute", share=0, earlier_rounds=1),
    "loss": RadioCase(keys={"channel": {"model": "802.11", "loss": 0.1}}),
    **{kind: RadioCase(kind) for kind in ("black-hole", "false-hub", "quit", "hog")},
    "aggregate": RadioCase(keys={"rules": {"aggregate": True}, "stand_in": True}),
    **{channel: RadioCase(keys={"channel": channel}) for channel in ("802.15.4", "lora")},
}


@functools.cache
def load_instance_class():
    """Return the release's class of an open slot, for `SectionAgent.instance_class`."""
    for name in MODULES:
        path = f"{RELEASE}:sw/{PACKAGE.replace('.', '/')}/{name}.py"
        source = subprocess.check_output(["git", "show", path], cwd=ROOT, text=True)
        source = source.replace("    WHOLE_BYTES,\n", "")  # unused where proposals list hashes
        for other in MODULES:
            source = source.replace(f"from {PACKAGE}.{other} ", f"from released_{other} ")
        module = sys.modules[f"released_{name}"] = types.ModuleType(f"released_{name}")
        exec(compile(source, path, "exec"), vars(module))
    module.Instance.has_derived = lambda *_: True  # so it signs nothing once a slot is final
    module.Instance.find_unchecked = lambda *_: None
    return module.Instance


def measure_round(agents, seed, case, device, old):
    """Return the cost of a round, in which the agents of the slice `old` have the old relay."""
    world = build_world(agents, seed, case, device)
    for agent in world.simulation.agents[old]:
        agent.instance_class = load_instance_class()
    return run_case(world, case)


def compare_relays(agents, seeds, name, device):
    """Return the mean last time, median time and kB of the release, and then those of today."""
    mixed = slice(1, None, 2) if name == "half-old" else slice(0)
    return [
        np.mean([measure_round(agents, seed, CASES[name], device, old) for seed in seeds], axis=0)
        for old in (slice(None), mixed)
    ]


def main(agents, first, count, *names):
    seeds = range(int(first), int(first) + int(count))
    print("case: seconds of the last agent, of the median agent, and kB; release -> now")
    with open_core("model", CONFIG) as device, collect_seldom():
        for name in names or CASES:
            before, now = compare_relays(int(agents), seeds, name, device)
            cells = (f"{a:.3f} -> {b:.3f} ({a / b:.2f})" for a, b in zip(before, now, strict=True))
            print(f"{name}: {', '.join(cells)}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
