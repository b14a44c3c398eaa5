"""`TensorEngine`, the one class of all cores. It checks shapes, and its unit computes."""

import copy
import dataclasses
import functools
from collections.abc import Sequence
from typing import Any, Literal, Self, overload

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices import single_calls as calls
from tmesh.core.devices.connection import Connection
from tmesh.core.devices.single_calls import SingleCall
from tmesh.core.devices.tolerance import Run, ToleranceCheck
from tmesh.core.devices.turns import find_lock, locks_by_itself, refuse_closed, take_turns
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.tensor import operands, packing
from tmesh.core.tensor.calls import StagedCalls
from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden import operations
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest
from tmesh.core.tensor.golden.reference import SYMMETRIC
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.host import GoldenTensor
from tmesh.core.tensor.joint import blocks
from tmesh.core.tensor.joint.calls import FixedJoints
from tmesh.core.tensor.joint.gates import GateList, read_gates
from tmesh.core.tensor.joint.hyperedges import check_hyperedges
from tmesh.core.tensor.joint.states import FORMAT, SIZES, count_qubits
from tmesh.core.tensor.loop_operands import check_request
from tmesh.core.tensor.matrices import FixedMatrices
from tmesh.core.tensor.operands import KAPPAS, MatrixOperand, convert
from tmesh.core.tensor.passes import PassRunner, Planner
from tmesh.core.tensor.plans import SweepPlan
from tmesh.core.tensor.subsystems import require_qubits
from tmesh.support import checks
from tmesh.support.errors import InvalidInput


@dataclasses.dataclass(frozen=True)
class DeviceInfo:
    """A core's device, configuration and clock.

    - clock_hz: the clock rate for converting cycles into time; None on ``model``.
    - digest: the digest of the core's build; empty on ``model``.
    """

    device: str
    config: CoreConfig
    clock_hz: float | None
    digest: str


@take_turns
class TensorEngine:
    """A core, or its model in software, that computes on batches of density matrices.

    `tmesh.open_core` returns one. These are the calls of the tensor engine:

    - `evolve_pairs` and `evolve_hyperedges` let qubits interact in pairs, or in groups of up to
      six. `apply_gates` applies gates to joint states. All three keep their states on the chip.
    - `eigvalsh`, `eigh` and `entropy` use the eigensolver.
    - `kron`, `conjugate` and `partial_trace` are the three parts of one step, which is `evolve`.
    - `run_request` runs the whole gossip of a team's frames, on fixed-point integers.

    Arguments are array-like, and matrices broadcast over leading axes like NumPy. Results are
    complex128 or float64. Threads may share a core: their calls take turns.

    Bad input raises ``ValueError``. A call raises `NotSupported` if the engine lacks its command or
    the room for it, and `ToleranceExceeded` if a result is beyond the core's `tolerance`. The core
    stays usable after each.

    A matrix may also be a QuTiP ``Qobj`` or a Qiskit operator. Qubit 0 is the left factor of a ⊗ b,
    as in QuTiP; Qiskit's is the right one. Rounding may have moved a density matrix's trace and
    eigenvalues by up to 2⁻⁷, so that a core accepts the results of long circuits.
    """

    def __init__(
        self,
        unit: GoldenTensor,
        connection: Connection | None = None,
        *,
        planner: Planner | None = None,
    ) -> None:
        self.name = connection.name if connection else "model"
        self.config, self.connection = unit.config, connection
        self._q, self._unit = unit.config.q, unit
        self._matrices, self._joints = FixedMatrices(unit), FixedJoints(unit)
        self._stages = StagedCalls(self._matrices, unit, planner)
        self._passes = PassRunner(self._stages, planner, self._q)
        self.tolerance_check: ToleranceCheck | None = None
        self.unit_calls: Any = None  # `UnitSet.find_calls` keeps its object here
        self.is_closed = False

    @property
    def saturations(self) -> int:
        """The number of results so far that overflowed, and were clipped."""
        return self._unit.saturations

    @saturations.setter
    def saturations(self, count: int) -> None:
        self._unit.saturations = count

    @property
    def info(self) -> DeviceInfo:
        """The device's name, its engine's configuration, and its clock."""
        if (connection := self.connection) is None:
            return DeviceInfo(self.name, self.config, None, "")
        return DeviceInfo(connection.label, self.config, self.config.clock_hz, connection.digest)

    @property
    def cycles(self) -> int | None:
        """The engine's clock cycles for all calls so far. It is None on ``model``."""
        return self.connection.cycles if self.connection else None

    def close(self) -> None:
        """Release the simulator or the board's connection. The counters stay readable."""
        self.is_closed = True
        if self.tolerance_check:
            self.tolerance_check.forget_runs()
        if self.connection:
            self.connection.close()

    def __getstate__(self) -> dict[str, Any]:
        if self.connection:
            self.connection.__getstate__()  # a board refuses even a shallow copy
        # A copy has its own lock, so it must share no scratch memory and no runs.
        own = {
            "_passes": copy.copy(self._passes),
            "tolerance_check": copy.deepcopy(self.tolerance_check),
        }
        return vars(self) | own

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    @locks_by_itself
    def kron(self, a: npt.ArrayLike, b: npt.ArrayLike) -> ComplexArray:
        """Return the Kronecker products a ⊗ b of matrices (..., 2^k, 2^k) with ‖a‖‖b‖ < 2.

        The product has at most six qubits. As in NumPy and QuTiP, `a` has the first ones, as the
        left factor. In Qiskit, `b` has them.
        """
        return self._run_call(calls.KRON, convert("a", a), convert("b", b))

    @locks_by_itself
    def conjugate(self, u: npt.ArrayLike, x: npt.ArrayLike) -> ComplexArray:
        """Return U X U† for matrices (..., 4, 4). X is Hermitian with ‖X‖₂ < 2, and ‖U‖₂ ≤ 1.

        The basis is 00, 01, 10, 11, with qubit 0 as the left factor. Qiskit's is the right one.
        The result is not normalised, so a U that is not unitary lowers a state's trace.
        """
        return self._run_call(calls.CONJUGATE, convert("u", u), convert("x", x))

    @locks_by_itself
    def partial_trace(self, x: npt.ArrayLike, keep: int | Sequence[int] = 0) -> ComplexArray:
        """Reduce the matrices X (..., 2^k, 2^k) of two to six qubits to the qubits `keep`.

        `keep` is one qubit, or several in ascending order. As in QuTiP, ``keep=0`` keeps the left
        factor a of a ⊗ b. Qiskit numbers the qubits the other way, so that is its last qubit.

        X must be Hermitian. Its spectral norm must be below 2, and stay so while the other qubits
        are traced out, from the last to the first. Every density matrix meets that. An `x` from
        QuTiP or Qiskit is refused if, by its ``dims``, `keep` would name other subsystems.
        """
        joint = convert("x", x)
        if joint is x and type(keep) is int and keep in (0, 1):  # every size has these qubits
            return self._run_call(calls.KEEP_ONE[keep], joint)
        size = self._stages.read_hermitian(joint, *SIZES[1:]).order
        kept = blocks.check_kept(keep, count_qubits(size))
        require_qubits("x", x, kept)
        return self._run_call(calls.name_partial_trace(kept), joint)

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

    @locks_by_itself
    def evolve(
        self, u: npt.ArrayLike, a: npt.ArrayLike, b: npt.ArrayLike, *, weight: bool = False
    ) -> tuple[ComplexArray, ComplexArray] | tuple[ComplexArray, ComplexArray, FloatArray]:
        """Apply U (..., 4, 4) to the states `a` and `b` (..., 2, 2); return both new states.

        The new states are the two partial traces of U(a⊗b)U†, divided by its trace p. So `a` is
        qubit 0, the left factor; a gate from Qiskit takes `b` as its qubit 0. With ``weight``, p is
        returned as a third result. It is a probability, but rounding may lift it slightly above 1.

        Raises ``ValueError`` if the spectral norm of U exceeds 1 by more than 2⁻¹⁰, or if p is
        below 2⁻⁸.
        """
        call = calls.WEIGHED_EVOLVE if checks.flag("weight", weight) else calls.EVOLVE
        return self._run_call(call, convert("u", u), convert("a", a), convert("b", b))

    def evolve_pairs(
        self, u: npt.ArrayLike, states: npt.ArrayLike, pairs: npt.ArrayLike, repeats: int = 1
    ) -> ComplexArray:
        """Apply `evolve` to each pair of states in turn, `repeats` times over.

        Each step sees the results of the earlier steps, and has the bits of `evolve`. Only the
        shortening of a Bloch vector that rounding has made too long waits until the end.

        Each step drops the entanglement that U made, as in a mean-field or collision model.

        Parameters
        ----------
        u : array_like, (4, 4) or (m, 4, 4)
            One operator for all pairs, or one for each. For the pair (i, j), it acts on
            ``states[i] ⊗ states[j]``. So i is qubit 0, the left factor; Qiskit's is the right one.
        states : array_like, (n, 2, 2)
            Density matrices. The call does not change them.
        pairs : array_like of int, (m, 2)
            Indices of two different states. A state may occur in any number of pairs.
        repeats : int
            The number of passes over `pairs`. It may be 0.

        Returns
        -------
        ndarray, (n, 2, 2)
            The new states. One that no step touches comes back as from ``purify(state, 1)``: it is
            rounded to the core's format, and has trace 1.

        Raises
        ------
        ValueError
            For a `u` or a state that `evolve` refuses, an index outside `states`, a pair that
            names one state twice, or a step whose weight is below 2⁻⁸.

        Notes
        -----
        Rounding errors add up over the steps, and a change below half an LSB is lost. So a long run
        may raise `ToleranceExceeded`. Without a tolerance, its results are still valid states.
        """
        operators, qubits = self._stages.read_operator(u), self._read_qubits(states)
        rows = checks.rows("pairs", pairs, 2)
        if (is_outside := rows.view(np.uint64) >= qubits.rows).any():
            row = np.flatnonzero(is_outside)[0] // 2
            checks.numbered(f"pairs[{row}]", rows[row], qubits.rows, "states")
        checks.different("pairs", rows, "state")
        if operators.lead not in ((), (1,), (len(rows),)):
            raise InvalidInput(
                f"u must have shape (4, 4), or ({len(rows)}, 4, 4) with one for each pair, "
                f"not {operators.array.shape}"
            )
        repeats = checks.integer("repeats", repeats, least=0) * bool(len(rows))
        run = functools.partial(self._matrices.evolve_pairs, operators, pairs=rows, repeats=repeats)
        return self._check_run("evolve_pairs", qubits, run, operators.array, rows, repeats)

    def apply_gates(self, gates: GateList, x: npt.ArrayLike) -> ComplexArray:
        """Apply each gate U in turn to joint density matrices X, as U X U†.

        Parameters
        ----------
        gates : list of (array_like, tuple of int)
            Each is a 4×4 matrix with its two qubits, such as ``(u, (0, 2))``, or a 2×2 matrix with
            one, such as ``(h, (1,))``. Its spectral norm is at most 1. Its first qubit is its left
            factor, and qubit 0 is that of X. Qiskit has both the other way round.
        x : array_like, (..., 2^k, 2^k)
            Density matrices of two to six qubits, with a trace of at most 1.

        Returns
        -------
        ndarray, (..., 2^k, 2^k)
            The new states. They are not normalised, so a projector leaves its probability as the
            trace. Every core computes them in Q(2,16).

        Notes
        -----
        The ``dims`` of `x` must fit the gates, as in `partial_trace`.
        """
        joint = operands.read("x", x, self._q, operands.check_joint_state, *SIZES[1:])
        circuit = read_gates(gates, count_qubits(joint.order))
        require_qubits("x", x, circuit.members)

        def run(states: MatrixOperand) -> ComplexArray:
            return self._joints.apply_gates(circuit, states).reshape(states.array.shape)

        return self._check_run("apply_gates", joint, run, circuit)

    def evolve_hyperedges(
        self, gates: GateList, states: npt.ArrayLike, hyperedges: npt.ArrayLike, repeats: int = 1
    ) -> ComplexArray:
        """Do the work of `evolve_pairs` for hyperedges of two to six states.

        Each hyperedge in turn joins its qubits, and applies all `gates`. Each member then gets its
        partial trace, divided by the full trace, which is called the weight. A member without a
        gate keeps its state. For two members, the last bits may differ from `evolve_pairs`.

        Parameters
        ----------
        gates : list of (array_like, tuple of int)
            As in `apply_gates`. Qubit i is the member in column i of `hyperedges`.
        states : array_like, (n, 2, 2)
            Density matrices. The call does not change them.
        hyperedges : array_like of int, (m, k)
            Indices of k different states. A state may occur in any number of hyperedges.
        repeats : int
            The number of passes over `hyperedges`. It may be 0.

        Returns
        -------
        ndarray, (n, 2, 2)
            The new states.

        Raises
        ------
        ValueError
            For a bad gate, state or index, and for a hyperedge whose weight is below 2⁻⁸.
        """
        qubits = self._read_qubits(states)._replace(q=FORMAT)
        rows = check_hyperedges(hyperedges, qubits.rows)
        circuit = read_gates(gates, rows.shape[1])
        repeats = checks.integer("repeats", repeats, least=0)
        if not (len(rows) and circuit.pairs):
            repeats = 0
        run = functools.partial(
            self._joints.evolve_hyperedges, circuit, hyperedges=rows, repeats=repeats
        )
        return self._check_run("evolve_hyperedges", qubits, run, circuit, rows, repeats)

    @locks_by_itself
    def interfere(self, a: npt.ArrayLike, b: npt.ArrayLike) -> tuple[ComplexArray, FloatArray]:
        """Merge the density matrices `a` and `b` (..., 2, 2) by a swap test that succeeds.

        The test projects a⊗b onto the symmetric subspace, which leaves both qubits in the same
        state. Returns that state's density matrix, and the test's success probability, or
        visibility.

        If the inputs have the Bloch vectors r and s, the result has the Bloch vector
        2(r + s)/(3 + r·s). The probability is (3 + r·s)/4.
        """
        return self._run_call(calls.INTERFERE, SYMMETRIC, convert("a", a), convert("b", b))

    @locks_by_itself
    def purify(self, a: npt.ArrayLike, kappa: int) -> ComplexArray:
        """Make density matrices ρ = `a` (..., 2, 2) purer: return ρ^κ/Tr ρ^κ, for κ = 1, 2, 4 or 8.

        The Bloch vector keeps its direction, and its length grows from r to tanh(κ·artanh r).
        """
        call = calls.PURIFY[checks.choice("kappa", kappa, KAPPAS)]
        return self._run_call(call, convert("a", a))

    @locks_by_itself
    def purity(self, a: npt.ArrayLike) -> FloatArray:
        """Return the purity Tr ρ² of density matrices (..., 2, 2)."""
        return self._run_call(calls.PURITY, convert("a", a))

    @locks_by_itself
    def eigvalsh(self, x: npt.ArrayLike) -> FloatArray:
        """Return the ascending eigenvalues (..., n) of Hermitian matrices (..., n, n).

        ‖X‖₂ must be below 2. An engine solves the sizes 2 and 4. Only ``model`` solves the other
        sizes up to 8, with the bits of the exported solvers.
        """
        return self._run_call(calls.EIGVALSH, convert("x", x))

    @locks_by_itself
    def eigh(self, x: npt.ArrayLike) -> tuple[FloatArray, ComplexArray]:
        """Return the eigenvalues and eigenvectors of Hermitian matrices `x` (..., n, n).

        Sizes and norms are those of `eigvalsh`. The eigenvalues (..., n) ascend. The
        eigenvectors are the columns of the second result (..., n, n), as in NumPy, and their phases
        are arbitrary.
        """
        return self._run_call(calls.EIGH, convert("x", x))

    @locks_by_itself
    def entropy(self, x: npt.ArrayLike, *, diagonal: bool = False) -> FloatArray:
        """Return the von Neumann entropy in nats of density matrices (..., n, n).

        The sizes are those of `eigvalsh`. Divide by ln 2 to get bits, which are Qiskit's default.

        With ``diagonal``, return the Shannon entropy of each matrix's diagonal instead. The
        diagonal holds the probabilities of a measurement in the standard basis.
        """
        call = calls.SHANNON_ENTROPY if checks.flag("diagonal", diagonal) else calls.ENTROPY
        return self._run_call(call, convert("x", x))

    def run_command(self, opcode: Opcode, u: IntArray | None, x: IntArray) -> operations.Reply:
        """Run one command of the core on a batch of m raw integer operands; return the raw reply.

        The operators `u` and the matrices `x` are (m, 4, 4, 2) in Q(2, f). The last axis holds the
        real and imaginary parts. `u` is None for a command without an operator. The reply has each
        operation's results and error flags.

        Norms and traces are not checked, because such floating-point checks could differ between
        machines. Raises `NotSupported` unless the core has the command.
        """
        return self._unit.run_command(opcode, u, x)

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

        Returns the new states. Raises `NotSupported` without a tensor unit, and
        `InvalidInput` for a wrong shape or an unknown agent.
        """
        self._unit.require_command(Opcode.EVOLVE)
        # Compiled code would write beyond its arrays.
        if states.shape[2:] != (2, 2, 2):
            raise InvalidInput(f"states must have shape (n, k, 2, 2, 2), not {states.shape}")
        links = _check_sweep_links(links, len(states))
        _check_couplings(couplings, links)
        states, saturations = self._unit.run_sweeps(states, links, couplings)
        self.saturations += saturations
        return states

    def plan_sweeps(self, agents: int, links: ColouredLinks) -> SweepPlan:
        """Check and schedule `links` once, for many calls of this core's `run_plan`.

        The caller may overwrite the rotations of `links` between those calls, but nothing else.
        """
        links = _check_sweep_links(links, agents)
        self._unit.require_command(Opcode.EVOLVE)
        return SweepPlan(self, agents, links, self._unit.plan_sweeps(agents, links))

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

        On ``model``, the reply counts the results that clip. A step whose weight Tr Y vanishes
        gives two maximally mixed qubits there, and the logger ``tmesh`` warns of it.

        Raises `InvalidInput` for a wrong shape, or a number out of range. A chip raises
        `NotSupported` if it lacks the room, if a result clips, or if a step vanishes.
        """
        self._unit.require_command(Opcode.EVOLVE)
        reply = self._unit.run_request(check_request(request))
        self.saturations += reply.saturations
        return reply

    def _run_call(self, call: SingleCall, *arrays: ComplexArray) -> Any:
        with find_lock(self):
            if self.is_closed:
                refuse_closed()
            before, check = self._unit.saturations, self.tolerance_check
            results, is_suspect = self._passes.run(call.work, arrays)
            if check and (is_suspect or check.is_fine):
                check.check_call(call, arrays, results, self._unit.saturations != before)
            elif check and call.starts_run:
                check.start_run(call, arrays, results)
        return call.present(results)

    def _check_run(self, name: str, states: MatrixOperand, run: Run, *others: Any) -> ComplexArray:
        check = self.tolerance_check
        return check.check_run(name, states, run, *others) if check else run(states)

    def _read_qubits(self, states: npt.ArrayLike) -> MatrixOperand:
        qubits = self._stages.read_state("states", states, 2)
        if len(qubits.lead) != 1:
            raise InvalidInput(f"states must have shape (n, 2, 2), not {qubits.array.shape}")
        return qubits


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
