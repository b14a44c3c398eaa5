"""The cores without a chip: `model`, and the two against which it is checked."""

from tmesh.core.config import DEFAULT_ENGINE, CoreConfig, core_config
from tmesh.core.devices.engine import TensorEngine
from tmesh.core.tensor.floats import FloatMatrices
from tmesh.core.tensor.host import GoldenTensor, TunedTensor
from tmesh.core.tensor.joint.floats import FloatJoints
from tmesh.core.tensor.matrices import OnePassMatrices


def open_model(config: str | CoreConfig = DEFAULT_ENGINE) -> TensorEngine:
    """Return `model`, which gives the golden model's bits by the tuned kernels."""
    unit = TunedTensor(core_config(config))
    return TensorEngine(unit, matrices=OnePassMatrices(unit))


def open_golden(config: str | CoreConfig = DEFAULT_ENGINE) -> TensorEngine:
    """Return a core that runs the golden model, block by block."""
    return TensorEngine(GoldenTensor(core_config(config)))


def open_float64(config: str | CoreConfig = DEFAULT_ENGINE) -> TensorEngine:
    """Return a core whose calls on floats do not round, but refuse the operands that others do."""
    unit = GoldenTensor(core_config(config))
    return TensorEngine(unit, matrices=FloatMatrices(unit.config.q), joints=FloatJoints())
