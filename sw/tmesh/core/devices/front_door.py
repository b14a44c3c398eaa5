"""`open_core`, the front door: a tensor engine that computes each call itself, or raises."""

import functools
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any, Concatenate, Literal, ParamSpec, Self, TypeVar, overload

import numpy.typing as npt

from tmesh.core.config import CoreConfig, core_config
from tmesh.core.devices import TIMEOUT, create_device, is_board
from tmesh.core.devices.interface import Device, DeviceInfo
from tmesh.core.devices.tolerance import ToleranceCheck
from tmesh.core.numeric import ComplexArray, FloatArray
from tmesh.core.tiers import PRESENT_ARITHMETIC, PRESENT_CONFIG
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, NotSupported

_DEVICE = re.compile(r"model|verilator|netlist|(netlist|serial|udp|pynq):.+")

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")
Other = TypeVar("Other")


def _forward(
    method: Callable[Concatenate[Device, Arguments], Result],
) -> Callable[Concatenate["TensorEngine", Arguments], Result]:
    """Make a method that calls the device's `method`, and has its signature and its docstring."""

    @functools.wraps(method)
    def call(
        self: "TensorEngine", /, *arguments: Arguments.args, **named: Arguments.kwargs
    ) -> Result:
        result: Result = self._run_call(method.__name__, arguments, named)
        return result

    return call


class TensorEngine:
    """A tensor engine, or its twin in software. `tmesh.open_core` returns one.

    Arguments are array-like, and matrices broadcast over leading axes like NumPy. A matrix may also
    be a QuTiP ``Qobj`` or a Qiskit operator. Results are complex128 or float64.

    Bad input raises ``ValueError``. A call raises `NotSupported` if the engine lacks its command or
    the room for it, and `ToleranceExceeded` if a result is beyond the core's `tolerance`. The core
    stays usable after each. Threads may share it: their calls take turns.
    """

    def __init__(self, device: Device, tolerance: float | None = None) -> None:
        self._device = device
        self._check = None if tolerance is None else ToleranceCheck(device, tolerance)
        self._is_closed = False
        device._refuses_fallbacks = True

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    evolve_pairs = _forward(Device.evolve_pairs)
    evolve_hyperedges = _forward(Device.evolve_hyperedges)
    apply_gates = _forward(Device.apply_gates)
    eigvalsh = _forward(Device.eigvalsh)
    eigh = _forward(Device.eigh)
    entropy = _forward(Device.entropy)
    kron = _forward(Device.kron)
    conjugate = _forward(Device.conjugate)
    partial_trace = _forward(Device.partial_trace)
    purify = _forward(Device.purify)
    purity = _forward(Device.purity)

    @overload
    def evolve(
        self,
        u: npt.ArrayLike,
        a: npt.ArrayLike,
        b: npt.ArrayLike,
        *,
        weight: Literal[False] = False,
    ) -> tuple[ComplexArray, ComplexArray]: ...

    @overload
    def evolve(
        self, u: npt.ArrayLike, a: npt.ArrayLike, b: npt.ArrayLike, *, weight: Literal[True]
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]: ...

    @functools.wraps(Device.evolve)
    def evolve(self, *arguments: Any, **named: Any) -> Any:
        return self._run_call("evolve", arguments, named)

    @property
    def info(self) -> DeviceInfo:
        """The device's name, its engine's configuration, and its clock."""
        return self._device.info

    @property
    def cycles(self) -> int | None:
        """The engine's clock cycles for all calls so far. It is None on ``model``."""
        return self._device.cycles

    @property
    def saturations(self) -> int:
        """The number of results so far that overflowed, and were clipped."""
        return self._device.saturations

    def close(self) -> None:
        """Release the simulator or the board's connection. The counters stay readable."""
        self._is_closed = True
        self._device.close()

    def _run_call(self, call: str, arguments: tuple[Any, ...], named: dict[str, Any]) -> Any:
        device = self._require_open()
        if self._check is None:
            return getattr(device, call)(*arguments, **named)
        return self._check.run_call(call, arguments, named)

    def _require_open(self) -> Device:
        """Return the device. A closed `model` would still compute, unlike any other device."""
        if self._is_closed:
            raise InvalidInput("this core is closed")
        return self._device


def open_core(
    device: str = "model",
    engine: str | CoreConfig | None = None,
    *,
    trace: str | Path | None = None,
    timeout: float = TIMEOUT,
    tolerance: float | None = None,
) -> TensorEngine:
    """Open a tensor engine. Close it after use, or use it as a context manager.

    Parameters
    ----------
    device
        ``model`` is the engine's twin in software, with the same bits and no limit of memory.
        ``verilator`` simulates the gateware, and ``netlist`` simulates it after synthesis.
        ``serial:PATH`` and ``udp:HOST[:PORT]`` connect to a board. ``pynq:BITSTREAM`` loads that
        file into the FPGA of the Zynq or Kria that runs this program.
    engine
        ``ulx3s-25f-tensor``, ``ecpix5-tensor``, or the configuration of your own tensor engine.
        By default, a board tells its own, and the other devices take the first, which is smaller.
    trace
        The path of a waveform file, .vcd or .fst, for ``verilator`` to write.
    timeout
        The seconds for which a board may be silent.
    tolerance
        If given, the host repeats each call in float64, which takes much longer. The call raises
        `ToleranceExceeded` if a result is further off than this. The distance is the trace
        distance for states, the residual ‖Xv − λv‖ for eigenvectors, and else the largest
        difference. Errors that add up over several calls escape this check.

    Raises
    ------
    InvalidInput
        For an unknown device or engine, or a bad `trace` or `tolerance`.
    NotSupported
        If the engine, or the board's bitstream, is no tensor engine.
    LinkError
        If no board answers.

    Examples
    --------
    >>> with open_core() as core:
    ...     core.eigvalsh([[0.75, 0], [0, 0.25]]).tolist()
    [0.25, 0.75]
    """
    if not (isinstance(device, str) and _DEVICE.fullmatch(device)):
        raise InvalidInput(
            "device must be model, verilator, netlist, serial:PATH, udp:HOST or pynq:BITSTREAM, "
            f"not {device!r}"
        )
    if tolerance is not None:
        tolerance = checks.positive("tolerance", tolerance)
    if engine is None and not is_board(device):
        engine = PRESENT_CONFIG
    if engine is not None:
        _require_tensor_engine(core_config(engine), "engine")
    opened = create_device(device, engine, trace, timeout)
    try:
        _require_tensor_engine(opened.config, device)
    except NotSupported:
        opened.close()
        raise
    # Only the host tells this version from the bitstream's. Fusions on the core now default to it.
    opened.config = opened.config.with_arithmetic(PRESENT_ARITHMETIC)
    return TensorEngine(opened, tolerance)


def unwrap_core(device: TensorEngine | Other) -> Device | Other:
    """Return the device behind a core, whose raw commands the protocol needs. All else stays."""
    return device._require_open() if isinstance(device, TensorEngine) else device


def _require_tensor_engine(config: CoreConfig, subject: str) -> None:
    if not (config.tensor_interval and config.has_arithmetic(PRESENT_ARITHMETIC)):
        raise NotSupported(
            f"{subject}: open_core needs a present tensor engine, such as {PRESENT_CONFIG} or "
            "ecpix5-tensor; tmesh.open_device opens the other designs"
        )
