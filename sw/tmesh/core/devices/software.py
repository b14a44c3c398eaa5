"""The cores without a chip: `model`, and the golden one against which it is tested."""

import functools
import math

from tmesh.core.compiler.loading import KernelAttempt, is_repeated
from tmesh.core.config import DEFAULT_ENGINE, CoreConfig, core_config
from tmesh.core.devices.engine import TensorEngine
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.tensor.host import FEW_MATRICES, GoldenTensor, TunedTensor
from tmesh.core.tensor.passes import CallPlan, MatrixCall, Shape, find_lead

#: A command that a core must have for these methods. The others need the tensor unit.
_SPECTRAL_METHODS = {
    "eigvalsh": Opcode.EIGENVALUES_4,
    "entropy": Opcode.EIGENVALUES_4,
    "eigh": Opcode.EIGENVECTORS_4,
}


def open_model(config: str | CoreConfig = DEFAULT_ENGINE) -> TensorEngine:
    """Return `model`, which gives the golden model's bits by the tuned kernels. It is unchecked."""
    unit = TunedTensor(core_config(config))
    return TensorEngine(unit, planner=functools.partial(_plan_call, unit.config))


def open_golden(config: str | CoreConfig = DEFAULT_ENGINE) -> TensorEngine:
    """Return a core that runs the golden model, block by block."""
    return TensorEngine(GoldenTensor(core_config(config)))


def _plan_call(config: CoreConfig, call: MatrixCall, shapes: list[Shape]) -> CallPlan | bool | None:
    """Be the `Planner` of `model`. The eigensolver is too slow in NumPy even for one matrix."""
    opcode, lead = _SPECTRAL_METHODS.get(call.method, Opcode.EVOLVE), find_lead(shapes)
    if lead is None or not opcode.available(config):
        return None
    is_long = opcode in SPECTRAL or math.prod(lead) > FEW_MATRICES
    if attempt := KernelAttempt(may_load=is_long or is_repeated(call.method)):
        from tmesh.core.tensor.tuned.call_plans import plan_call

        with attempt:
            return plan_call(call, shapes, lead, config.q)
    return False
