"""Cores that no user opens: the one in float64, a chip without gateware, and an idle one."""

import numpy as np

import tmesh
from tests.sw.float_core import open_float64
from tmesh.core.config import DEFAULT_ENGINE, core_config
from tmesh.core.devices import attach_core
from tmesh.core.devices.precompile import ModelledConnection
from tmesh.core.tensor.golden.instructions import Sweep
from tmesh.core.tensor.twin.unit import TwinUnit


def open_named(name, config=DEFAULT_ENGINE):
    """Open a device of `open_core` without a tolerance, or `float64`."""
    if name == "float64":
        return open_float64(config)
    return tmesh.open_core(name, config, tolerance=None)


def open_modelled(config=DEFAULT_ENGINE):
    """Return a core whose driver sends its packets to the golden model of an engine."""
    return attach_core(ModelledConnection(config))


class IdleCore(tmesh.TensorEngine):
    """A `model` whose sweeps apply the identity instead of a partial swap."""

    def __init__(self, config=DEFAULT_ENGINE):
        super().__init__(TwinUnit(core_config(config)))

    def run_sweeps(self, states, links, couplings):
        return super().run_sweeps(states, links, _idle(couplings))

    def run_plan(self, plan, qubits, couplings):
        return super().run_plan(plan, qubits, _idle(couplings))

    def run_request(self, request):
        program = [
            step._replace(couplings=_idle(step.couplings)) if isinstance(step, Sweep) else step
            for step in request.program
        ]
        return super().run_request(request._replace(program=program))


def _idle(couplings):
    return np.broadcast_to([1 << 16, 0], couplings.shape).copy()
