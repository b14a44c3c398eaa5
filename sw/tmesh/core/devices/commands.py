"""`TensorCore`, the part of a device that fusion needs: the core's commands on raw integers."""

import dataclasses
from collections import Counter
from collections.abc import Sequence

import numpy as np

from tmesh.core.config import CoreConfig, core_config
from tmesh.core.devices.turns import take_turns
from tmesh.core.geometry.golden.align import AlignReply
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.relax.commands import HYPOTHESES, Framework, RelaxCall, RelaxReply, Table
from tmesh.core.relax.wrappers import call_relax
from tmesh.core.tensor import operands
from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.sweeps import ColouredLinks, build_exchanges, build_operators
from tmesh.support.errors import InvalidInput, NotSupported


@take_turns
class TensorCore:
    """The core's commands on batches of integers in Q(2, f). Fusion uses no more of a device."""

    name: str

    def __init__(self, config: str | CoreConfig = "default") -> None:
        self.config = core_config(config)
        self._q = self.config.q
        #: The calls that the host computed in the device's place, by cause. `unsupported` means a
        #: missing command or arithmetic, and `capacity` too large a job or number. `eigenvalues`
        #: means the few of a trail, on a core with RELAX but no eigensolver.
        self.fallbacks = Counter[str]()

    def has_command(self, opcode: Opcode) -> bool:
        """Tell whether `run_command` can run `opcode`. The float64 device runs no commands."""
        return False

    @property
    def has_relax(self) -> bool:
        """Whether the device runs `run_relax` itself. An engine without the unit uses the host."""
        return False

    def run_command(self, opcode: Opcode, u: IntArray | None, x: IntArray) -> fixed.Reply:
        """Run one command of the core on a batch of m raw integer operands; return the raw reply.

        The operators `u` and the matrices `x` are (m, 4, 4, 2) in Q(2, f). The last axis holds the
        real and imaginary parts. `u` is None for a command without an operator. The reply has each
        operation's results and error flags.

        Norms and traces are not checked, because such floating-point checks could differ between
        machines. Raises `NotSupported` unless the device has the command.
        """
        raise NotSupported(f"the {self.name} device has no integer commands")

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
        links = dataclasses.replace(links, pairs=operands.pairs("links", links.pairs, len(states)))
        shape = (len(links.pairs), 4)
        if links.rotations.shape != shape:
            raise InvalidInput(f"rotations must have shape {shape}, not {links.rotations.shape}")
        if links.weights is not None:
            _check_weights(links.weights, len(links.pairs), couplings)
        elif len(couplings) and couplings.shape[1:] != (2,):
            raise InvalidInput(f"couplings must have shape (n, 2), not {couplings.shape}")
        return self._run_sweeps(states, links, couplings)

    def _run_sweeps(self, states: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        """Mix the qubits of neighbouring agents along all `links`, and return the new states.

        Each row (cos η, sin η) of `couplings` gives one pass, which applies a partial swap of angle
        η on every link. This default implementation uses the core's command EVOLVE. Links of one
        colour share no agent, so they run as one batch.
        """
        states, f = states.copy(), self.config.f
        exchanges = build_exchanges(links.rotations, f)
        batches = [np.flatnonzero(links.colours == colour) for colour in np.unique(links.colours)]
        for sweep in couplings:
            cosine, sine = links.select_couplings(sweep).T
            operators = build_operators(exchanges, cosine, sine, f)
            for batch in batches:
                first, second = links.pairs[batch].T
                u = np.repeat(operators[batch], states.shape[1], axis=0)
                x = fixed.block_diagonal(states[first], states[second])
                y = self.run_command(Opcode.EVOLVE, u, x.reshape(u.shape)).y.reshape(x.shape)
                states[first], states[second] = y[:, :, :2, :2], y[:, :, 2:, 2:]
        return states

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
        raise NotSupported(f"the {self.name} device has no integer commands")

    def run_compose(self, a: IntArray, b: IntArray) -> IntArray:
        """Return the products a b of quaternions (w, x, y, z), each (m, 4) in Q(2, f).

        The product turns by b first. The float64 device raises `NotSupported`.
        """
        raise NotSupported(f"the {self.name} device has no integer commands")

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
        raise NotSupported(f"the {self.name} device has no integer commands")

    def run_relax(
        self,
        framework: Framework,
        coordinates: IntArray,
        silenced: BoolArray,
        schedule: Table,
        *,
        noisy: bool = False,
        seed: int = 0,
        exempt: BoolArray | None = None,
        judged: int = HYPOTHESES,
        bodies: IntArray | None = None,
    ) -> RelaxReply:
        """Move the bodies of `framework` from rest until its rows fit, in 32 hypotheses at once.

        `coordinates` (bodies, 5, 32) is where the bodies start. A body that is `silenced`
        (bodies, 32) feels forces, but exerts none. `schedule` has an entry for each sweep, and at
        least one. `tmesh.core.relax.commands` has the formats, and `tmesh.core.relax.golden.relax`
        the bits.

        If `noisy`, the rows get random errors in all hypotheses but the first. Each `seed` from 0
        to 65,535 gives independent errors. `exempt` (links,) marks the links whose rows get none,
        and leaves the errors of other links unchanged.

        The reply has the losses of the first `judged` hypotheses, and the coordinates of the listed
        `bodies`; by default of all. A board is quicker with fewer.

        Raises `InvalidInput` for other operands. The float64 device raises `NotSupported`.
        """
        raise NotSupported(f"the {self.name} device has no integer commands")

    def run_relax_batch(self, calls: Sequence[RelaxCall]) -> list[RelaxReply]:
        """Return the reply of `run_relax` for each of several independent `calls`.

        An engine gets all calls in one exchange, unless `run_relax` is wrapped or overridden. Each
        sends only the bodies, links and rows that differ from those at the same index in the call
        before.
        """
        return [call_relax(self.run_relax, call) or self._stand_in(call) for call in calls]

    def find_relax_fallback(self, call: RelaxCall) -> str | None:
        """Return the key of `fallbacks` if the host computes `call` in the device's place."""
        return None

    def _stand_in(self, call: RelaxCall) -> RelaxReply:
        """Stand in for a program's own RELAX, which has no seed."""
        from tmesh.core.relax.operands import check_call
        from tmesh.core.relax.tuned.relax import relax

        self.fallbacks["unsupported"] += 1
        checked = check_call(call)
        return checked.select_results(relax(*checked.operands))


def _check_weights(weights: IntArray, links: int, couplings: IntArray) -> None:
    if couplings.shape[1:] != (WEIGHTS, 2):
        raise InvalidInput(f"couplings must have shape (n, {WEIGHTS}, 2), not {couplings.shape}")
    is_integer = np.issubdtype(weights.dtype, np.integer)
    if weights.shape != (links,) or not is_integer or np.any((weights < 0) | (weights >= WEIGHTS)):
        raise InvalidInput(f"weights must be {links} integers from 0 to {WEIGHTS - 1}")
