"""The cores without a chip: `model`, and the golden one against which it is tested."""

from tmesh.core.config import DEFAULT_ENGINE, CoreConfig, core_config
from tmesh.core.devices.engine import TensorEngine
from tmesh.core.tensor.calls.golden_unit import GoldenUnit
from tmesh.core.tensor.twin.unit import TwinUnit


def open_model(config: str | CoreConfig = DEFAULT_ENGINE) -> TensorEngine:
    """Return `model`, which gives the golden model's bits by compiled kernels. It is unchecked."""
    return TensorEngine(TwinUnit(core_config(config)))


def open_golden(config: str | CoreConfig = DEFAULT_ENGINE) -> TensorEngine:
    """Return a core that runs the golden model, block by block."""
    return TensorEngine(GoldenUnit(core_config(config)))
