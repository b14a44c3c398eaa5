"""`TensorCore`, the part of a device that fusion needs: the core's commands on raw integers."""

import functools
from collections import Counter
from collections.abc import Sequence
from types import MethodType
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from tmesh.core.compiler.helpers import repeat_number
from tmesh.core.config import CoreConfig, core_config
from tmesh.core.devices.lazy_relax import LazyRelax
from tmesh.core.devices.turns import take_turns
from tmesh.core.geometry.golden.align import AlignReply
from tmesh.core.geometry.host import GoldenGeometry
from tmesh.core.geometry.operands import check_array, check_links, check_pairs, check_sets
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import AXES
from tmesh.core.isa.relax_records import HYPOTHESES
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor import operands, packing
from tmesh.core.tensor.commands import FRACTION, WEIGHTS
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.host import GoldenTensor, run_by_sweeps
from tmesh.core.tensor.loop_operands import check_request
from tmesh.core.tensor.matrices import refuse_command
from tmesh.core.tensor.pairs import run_colours
from tmesh.core.tensor.plans import SweepPlan
from tmesh.core.tiers import FALLBACK_CAUSES, log_fallback, refuse_fallback
from tmesh.support import plugs
from tmesh.support.errors import InvalidInput, NotSupported

if TYPE_CHECKING:
    from tmesh_robots.relax.commands import Framework, RelaxCall, RelaxReply, Table
    from tmesh_robots.relax.host import RelaxHost


class Drivers(NamedTuple):
    """What runs the commands of each unit: its golden model, its tuned kernels, or the chip."""

    tensor: GoldenTensor
    geometry: GoldenGeometry
    relax: "LazyRelax | RelaxHost"


@take_turns
class TensorCore:
    """The core's commands on batches of integers in Q(2, f). Fusion uses no more of a device."""

    name: str
    #: The results so far, matrices or Bloch vectors, that overflowed and were clipped.
    saturations = 0
    #: Whether a call raises if the engine cannot compute it. `tmesh.TensorEngine` sets this.
    _refuses_fallbacks = False
    #: Whether a fallback is logged. A node clears this, since it logs and counts whole jobs.
    _logs_fallbacks = True

    def __init__(self, config: str | CoreConfig = "default") -> None:
        self.config = core_config(config)
        self._q = self.config.q
        #: The calls that the host computed in the device's place, by cause. `unsupported` means a
        #: missing command or arithmetic, and `capacity` too large a job or number. `eigenvalues`
        #: means the few of a trail, on a core with RELAX but no eigensolver.
        self.fallbacks = Counter[str]()

    def has_command(self, opcode: Opcode) -> bool:
        """Tell whether `run_command` can run `opcode`. The float64 device runs no commands."""
        return self._drivers is not None and self._drivers.tensor.has_command(opcode)

    @property
    def has_relax(self) -> bool:
        """Whether the device runs `run_relax` itself. An engine without the unit uses the host."""
        return self._drivers is not None and self._drivers.relax.has_unit

    @property
    def has_compose(self) -> bool:
        """Whether the device runs `run_compose` itself. A tensor engine leaves it to the host."""
        return self._drivers is not None and self._drivers.geometry.has_compose

    @property
    def has_loop(self) -> bool:
        """Whether the device runs `run_request` itself. An older bitstream uses the host."""
        return self._drivers is not None and self._drivers.tensor.has_loop

    @property
    def has_tiles(self) -> bool:
        """Whether the device computes joint states itself. An older bitstream uses the host."""
        return self._drivers is not None and self._drivers.tensor.has_tiles

    def run_command(self, opcode: Opcode, u: IntArray | None, x: IntArray) -> fixed.Reply:
        """Run one command of the core on a batch of m raw integer operands; return the raw reply.

        The operators `u` and the matrices `x` are (m, 4, 4, 2) in Q(2, f). The last axis holds the
        real and imaginary parts. `u` is None for a command without an operator. The reply has each
        operation's results and error flags.

        Norms and traces are not checked, because such floating-point checks could differ between
        machines. Raises `NotSupported` unless the device has the command.
        """
        unit = self._require_drivers().tensor
        if not self.has_command(opcode):
            refuse_command(opcode, self.config)
        if u is None:
            u = repeat_number(np.int64(0), *np.shape(x))
        reply = unit.execute(opcode, u, x)
        self.saturations += int(np.count_nonzero(reply.saturated))
        return reply

    def run_sweeps(self, states: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        """Mix the qubits of neighbouring agents, in repeated passes (sweeps) over all mesh `links`.

        Each link has two agents, and a rotation that converts qubits between their coordinate
        frames. A sweep partly exchanges the two agents' qubits, converted by that rotation. An
        angle η sets the strength: 0 changes nothing, and π/2 is a full swap.
        `tmesh.core.tensor.golden.sweeps` has the formula.

        `states` (agents, qubits, 2, 2, 2) holds 2×2 density matrices as real and imaginary parts.
        `couplings` (sweeps, 2) holds cos η and sin η for each sweep. Both arrays are in Q(2, f).
        The caller must ensure that the states are valid, and that the rotations are unit
        quaternions. If the links have `weights`, `couplings` is (sweeps, 8, 2) with one angle for
        each weight.

        Returns the new states. Raises `NotSupported` unless the device has the command EVOLVE, and
        `InvalidInput` for a wrong shape or an unknown agent.
        """
        if not self.has_command(Opcode.EVOLVE):
            raise NotSupported(f"this {self.name} device lacks the command EVOLVE")
        # Compiled code would write beyond its arrays.
        if states.shape[2:] != (2, 2, 2):
            raise InvalidInput(f"states must have shape (n, k, 2, 2, 2), not {states.shape}")
        links = _check_sweep_links(links, len(states))
        _check_couplings(couplings, links)
        if self._drivers and (swept := self._drivers.tensor.run_sweeps(states, links, couplings)):
            self.saturations += swept[1]
            return swept[0]
        evolve = functools.partial(self.run_command, Opcode.EVOLVE)
        before = self.saturations
        states, saturations = run_colours(
            evolve, states, links, couplings, self.config.f, self._count_fallback
        )
        self.saturations = before + saturations  # `run_command` has counted only its own
        return states

    def plan_sweeps(self, agents: int, links: ColouredLinks) -> SweepPlan:
        """Check and schedule `links` once, for many calls of this device's `run_plan`.

        The caller may overwrite the rotations of `links` between those calls, but nothing else.
        """
        links = _check_sweep_links(links, agents)
        is_wrapped = self.run_sweeps != MethodType(_UNWRAPPED_SWEEPS, self)
        if is_wrapped or not self.has_command(Opcode.EVOLVE):
            return SweepPlan(self, agents, links, None)
        return SweepPlan(
            self, agents, links, self._require_drivers().tensor.plan_sweeps(agents, links)
        )

    def run_plan(self, plan: SweepPlan, qubits: IntArray, couplings: IntArray) -> IntArray:
        """Do the work of `run_sweeps` on packed `qubits` (agents, 3, 4), and return the new ones.

        A packed qubit holds ρ₀₀, ρ₁₁, and the real and imaginary part of ρ₀₁, as int64.
        """
        shape = (plan.agents, AXES, 4)
        if qubits.shape != shape or qubits.dtype != np.int64:
            raise InvalidInput(f"qubits must be int64 {shape}, not {qubits.dtype} {qubits.shape}")
        _check_couplings(couplings, plan.links)
        if plan.device is self and plan.sweep and (swept := plan.sweep(qubits, couplings)):
            self.saturations += swept[1]
            return swept[0]
        return packing.compress(self.run_sweeps(packing.expand(qubits, 2), plan.links, couplings))

    def run_request(self, request: LoopRequest) -> LoopReply:
        """Run a program of sweeps, purifications and weighings, whose qubits stay on the chip.

        `tmesh.core.tensor.golden.instructions` has the instructions, and defines the bits. A tensor
        engine gets the request in one exchange, and `model` runs it in one compiled call.

        The reply counts the results that clip. A step whose weight Tr Y vanishes gives two
        maximally mixed qubits, and the logger ``tmesh`` warns of it.

        Raises `InvalidInput` for a wrong shape, or a number out of range. Raises `NotSupported`
        unless the device has Q(2,16) and the command EVOLVE.
        """
        if self.config.f != FRACTION or not self.has_command(Opcode.EVOLVE):
            raise NotSupported(f"this {self.name} device lacks the command EVOLVE in Q(2,16)")
        request = check_request(request)
        is_wrapped = self.run_sweeps != MethodType(_UNWRAPPED_SWEEPS, self)
        reply = None if is_wrapped else self._require_drivers().tensor.run_request(request)
        before = self.saturations
        reply = reply or run_by_sweeps(request, lambda *work: (self.run_sweeps(*work), 0))
        self.saturations += reply.saturations  # `run_sweeps` has counted its own
        return LoopReply(reply.qubits, reply.residuals, reply.steps, self.saturations - before)

    def run_pauli_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> IntArray:
        """Run the sweeps of `run_sweeps` in the Pauli basis, and return the new `axes`.

        `axes` (agents, 3, 3) holds three vectors for each agent, as rows. Each is twice a qubit's
        Bloch vector, and normally of length 1. `couplings` (sweeps, 2) holds cos η and sin η. All
        numbers are in Q(2, f), and `tmesh.core.geometry.golden.pauli_sweeps` defines the bits.

        Raises `InvalidInput` for a wrong shape, a number beyond the format, an unknown agent, or
        links of one colour that share an agent. The float64 device raises `NotSupported`.
        """
        unit = self._require_drivers().geometry
        axes = check_array("axes", axes, self._q, 3, 3)
        links = check_links(links, len(axes), self._q)
        axes, clipped = unit.run_sweeps(
            axes, links, check_array("couplings", couplings, self._q, 2)
        )
        self.saturations += clipped
        return axes

    def run_compose(self, a: IntArray, b: IntArray) -> IntArray:
        """Return the products a b of quaternions (w, x, y, z), each (m, 4) in Q(2, f).

        The product turns by b first. The float64 device raises `NotSupported`.
        """
        unit = self._require_drivers().geometry
        products, clipped = unit.run_compose(*check_pairs(a, b, self._q, 4))
        self.saturations += int(np.count_nonzero(clipped))
        return products

    def run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        """Find, for each set of pairs of points, the rotation that takes `b` closest to `a`.

        `a` and `b` (pairs, 3) are in Q(2, f), and should lie in the unit ball. Set k has the pairs
        from ``starts[k]`` up to ``starts[k + 1]``, at least 1 and at most 1,024. Its `weights`
        (pairs,) are not negative, and sum to exactly 2^f. `tmesh.core.geometry.golden.align`
        defines the bits.

        Raises `InvalidInput` for other operands. The float64 device raises `NotSupported`.
        """
        unit = self._require_drivers().geometry
        a, b = check_pairs(a, b, self._q, 3)
        reply = unit.run_align(a, b, *check_sets(weights, starts, len(a), self._q))
        self.saturations += int(np.count_nonzero(reply.saturated))
        return reply

    def run_relax(
        self,
        framework: "Framework",
        coordinates: IntArray,
        silenced: BoolArray,
        schedule: "Table",
        *,
        noisy: bool = False,
        seed: int = 0,
        exempt: BoolArray | None = None,
        judged: int = HYPOTHESES,
        bodies: IntArray | None = None,
    ) -> "RelaxReply":
        """Move the bodies of `framework` from rest until its rows fit, in 32 hypotheses at once.

        `coordinates` (bodies, 5, 32) is where the bodies start. A body that is `silenced`
        (bodies, 32) feels forces, but exerts none. `schedule` has an entry for each sweep, and at
        least one. `tmesh_robots.relax.commands` has the formats, and its `golden.relax` the bits.

        If `noisy`, the rows get random errors in all hypotheses but the first. Each `seed` from 0
        to 65,535 gives independent errors. `exempt` (links,) marks the links whose rows get none,
        and leaves the errors of other links unchanged.

        The reply has the losses of the first `judged` hypotheses, and the coordinates of the listed
        `bodies`; by default of all. A board is quicker with fewer.

        Raises `InvalidInput` for other operands. The float64 device raises `NotSupported`.
        """
        options = noisy, seed, exempt, judged, bodies
        call = plugs.RelaxCall(framework, coordinates, silenced, schedule, *options)
        return self._run_calls([call])[0]

    def run_relax_batch(self, calls: Sequence["RelaxCall"]) -> list["RelaxReply"]:
        """Return the reply of `run_relax` for each of several independent `calls`.

        An engine gets all calls in one exchange, unless `run_relax` is wrapped or overridden. Each
        sends only the bodies, links and rows that differ from those at the same index in the call
        before.
        """
        if len(calls) > 1 and self.run_relax == MethodType(_UNWRAPPED, self):
            return self._run_calls(calls)
        return [
            self.run_relax(
                *call[:4],
                noisy=call.noisy,
                seed=call.seed,
                exempt=call.exempt,
                judged=call.judged,
                bodies=call.bodies,
            )
            for call in calls
        ]

    def find_relax_fallback(self, call: "RelaxCall") -> str | None:
        """Return the key of `fallbacks` if the host computes `call` in the device's place."""
        return self._drivers.relax.find_fallback(call) if self._drivers else None

    def _run_calls(self, calls: Sequence["RelaxCall"]) -> list["RelaxReply"]:
        replies = self._require_drivers().relax.run_calls(list(map(plugs.check_relax_call, calls)))
        self.saturations += sum(int(np.count_nonzero(reply.saturated)) for reply in replies)
        return replies

    def _open_drivers(self) -> Drivers | None:
        """Return the drivers that compute for this device, or None if it has no integers."""
        return None

    @functools.cached_property
    def _drivers(self) -> Drivers | None:
        return self._open_drivers()

    @property
    def _is_command_wrapped(self) -> bool:
        return self.run_command != MethodType(_UNWRAPPED_COMMAND, self)

    def _require_drivers(self) -> Drivers:
        if self._drivers is None:
            raise NotSupported(f"the {self.name} device has no integer commands")
        return self._drivers

    def _count_fallback(self, cause: str) -> None:
        """Count a call that the host computes in the device's place, and tell the user once.

        Raises `NotSupported` instead if the device refuses fallbacks.
        """
        if self._refuses_fallbacks:
            refuse_fallback(self.name, self._explain_fallback(cause))
        self.fallbacks[cause] += 1
        if self._logs_fallbacks and self.name not in ("model", "reference"):  # these are the host
            log_fallback(self.name, cause)

    def _explain_fallback(self, cause: str) -> str:
        if cause != "capacity":
            return FALLBACK_CAUSES[cause]
        states, operators = self.config.tensor_states, self.config.tensor_operators
        return (
            f"it needs over {states:,} states or {operators:,} different operators, or a result "
            "overflows; a joint state of k qubits counts as 4^(k-1) states"
        )


_UNWRAPPED = TensorCore.run_relax  # a program may patch the class too
_UNWRAPPED_SWEEPS = TensorCore.run_sweeps
_UNWRAPPED_COMMAND = TensorCore.run_command


def _check_sweep_links(links: ColouredLinks, agents: int) -> ColouredLinks:
    pairs = operands.pairs("links", links.pairs, agents)
    count = len(pairs)
    if links.rotations.shape != (count, 4):
        raise InvalidInput(f"rotations must have shape {count, 4}, not {links.rotations.shape}")
    if (weights := links.weights) is not None:
        is_column = weights.shape == (count,) and weights.dtype.kind in "iu"
        if not is_column or np.count_nonzero(weights // WEIGHTS):
            raise InvalidInput(f"weights must be {count} integers from 0 to {WEIGHTS - 1}")
    return ColouredLinks(pairs, links.rotations, links.colours, weights)


def _check_couplings(couplings: IntArray, links: ColouredLinks) -> None:
    if links.weights is not None and couplings.shape[1:] != (WEIGHTS, 2):
        raise InvalidInput(f"couplings must have shape (n, {WEIGHTS}, 2), not {couplings.shape}")
    if links.weights is None and len(couplings) and couplings.shape[1:] != (2,):
        raise InvalidInput(f"couplings must have shape (n, 2), not {couplings.shape}")
