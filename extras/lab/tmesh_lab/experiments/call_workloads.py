"""The workloads of `tmesh measure speedup --part calls`: each call of a core, with its peers."""

from collections.abc import Callable, Iterator
from functools import partial
from importlib.util import find_spec
from typing import Any, NamedTuple

import numpy as np
import qutip
from scipy.stats import unitary_group

from tmesh.core.devices import TensorEngine
from tmesh.core.tensor.golden.reference import partial_swap
from tmesh.core.tensor.operands.gates import plan_interference
from tmesh_lab.experiments import call_peers as peers
from tmesh_lab.experiments import joint_peers
from tmesh_lab.experiments.engine_peers import PlannedPeer, sum_entropy
from tmesh_lab.experiments.matrix_peers import evolve_by_planes, evolve_in_qutip, to_objects
from tmesh_lab.experiments.workloads import draw_density_matrices

LIBRARIES = NUMPY, JAX, QUTIP, QULACS = "NumPy", "JAX", "QuTiP", "Qulacs"

#: The sweeps of a long run, and the calls of a loop.
SWEEPS, LOOP = 500, 20

#: Beyond so many operands, the long runs and the states of six qubits are left out.
_FEW = 1000


class Workload(NamedTuple):
    """A call on any core, and the same work in each form of each installed library."""

    title: str
    run: Callable[[TensorEngine], Any]
    peers: list[tuple[str, PlannedPeer]]


class _Builder:
    """Draws `count` operands, and collects the peers of one workload after the other."""

    def __init__(self, count: int, seed: int) -> None:
        self.count, self.rng = count, np.random.default_rng(seed)

    def draw_states(self, size: int, factor: int = 1) -> Any:
        states = draw_density_matrices(factor * self.count, int(self.rng.integers(1 << 32)), size)
        return states[0] if len(states) == 1 else states

    def draw_gates(self, count: int) -> Any:
        return unitary_group.rvs(4, count, random_state=self.rng)

    def build(
        self,
        title: str,
        call: str | Callable[..., Any],
        operands: tuple[Any, ...],
        *forms: Callable[..., Any],
        batched: tuple[Callable[..., Any], ...] = (),
        jax: Callable[..., Any] | None = None,
        alone: Callable[..., Any] | None = None,
    ) -> Workload:
        """Return a workload with these `forms` in NumPy, and further ones for a batch.

        `jax` and QuTiP's form `alone` get the operands that are arrays of matrices.
        """
        matrices = [x for x in operands if isinstance(x, np.ndarray) and x.dtype == complex]
        forms += batched if self.count > 1 else ()
        planned = [(NUMPY, PlannedPeer(partial(form, *operands))) for form in forms]
        if jax and find_spec("jax"):
            planned.append((JAX, _compile_in_jax(jax, matrices)))
        if alone and self.count == 1:
            planned.append((QUTIP, PlannedPeer(partial(alone, *to_objects(matrices)), _unwrap)))
        method = getattr(TensorEngine, call) if isinstance(call, str) else call
        return Workload(f"{title}: {self.count:,}", lambda core: method(core, *operands), planned)


def list_workloads(count: int, seed: int) -> Iterator[Workload]:
    """Yield each call on `count` operands, pairs or hyperedges."""
    builder = _Builder(count, seed)
    for part in _list_steps, _list_parts, _list_spectra, _list_runs:
        yield from part(builder)


def _list_steps(builder: _Builder) -> Iterator[Workload]:
    build, a, b = builder.build, builder.draw_states(2), builder.draw_states(2)
    fused = partial(peers.evolve, multiply=peers.multiply_entries)
    u, batched = builder.draw_gates(1), (peers.evolve_by_transfer,)
    others: dict[str, Any] = {"batched": batched, "jax": fused, "alone": evolve_in_qutip}
    yield build("`evolve`, one U", "evolve", (u, a, b), peers.evolve, **others)
    if builder.count > 1:
        operands, planes = (builder.draw_gates(builder.count), a, b), _on_planes(evolve_by_planes)
        yield build("`evolve`, a U for each", "evolve", operands, peers.evolve, planes, jax=fused)
    if builder.count <= _FEW:

        def loop_on_core(core: TensorEngine, *operands: Any) -> Any:
            return _loop(core.evolve, *operands)

        title, forms = f"{LOOP} calls of `evolve` in a loop", [partial(_loop, peers.evolve)]
        loop = (partial(_loop, peers.evolve_by_transfer),)
        yield build(title, loop_on_core, (partial_swap(0.3), a, b), *forms, batched=loop)


def _list_parts(builder: _Builder) -> Iterator[Workload]:
    build, u, x = builder.build, builder.draw_gates(1), builder.draw_states(4)
    a, b = builder.draw_states(2), builder.draw_states(2)
    others: dict[str, Any] = {"batched": (peers.kron_by_planes,), "alone": qutip.tensor}
    yield build("`kron`", "kron", (a, b), peers.kron, jax=peers.kron, **others)

    fused = partial(peers.conjugate, multiply=peers.multiply_entries)
    gemms = [partial(peers.conjugate_by_superoperator, kind=k) for k in (complex, np.complex64)]
    others = {"batched": tuple(gemms), "jax": fused, "alone": lambda u, x: u @ x @ u.dag()}
    yield build("`conjugate`, one U", "conjugate", (u, x), peers.conjugate, **others)
    if builder.count > 1:
        forms = peers.conjugate, _on_planes(peers.conjugate_planes)
        operands = builder.draw_gates(builder.count), x
        yield build("`conjugate`, a U for each", "conjugate", operands, *forms, jax=fused)

    trace = peers.trace_second
    others = {"batched": (peers.trace_by_entries,), "jax": trace, "alone": lambda x: x.ptrace(0)}
    yield build("`partial_trace`", "partial_trace", (x,), trace, **others)
    fused = partial(peers.purify, multiply=peers.multiply_entries)
    yield build("`purify`", "purify", (a, 2), peers.purify, peers.purify_by_formula, jax=fused)
    purity = build("`purity`", "purity", (a,), alone=qutip.Qobj.purity)
    purity.peers.extend((NUMPY, PlannedPeer(form)) for form in peers.plan_purities(a))
    yield purity

    if builder.count <= _FEW:
        halves = builder.draw_states(8), builder.draw_states(8)
        yield build("`kron`, six qubits", "kron", halves, peers.kron, alone=qutip.tensor)
        operands, form = (builder.draw_states(64), [0, 1]), peers.keep_two_of_six
        title = "`partial_trace`, six qubits"
        yield build(title, "partial_trace", operands, form, alone=lambda x: x.ptrace([0, 1]))


def _list_spectra(builder: _Builder) -> Iterator[Workload]:
    def solve_in_jax(method: str, x: Any) -> Any:
        import jax.numpy as jnp

        if method == "entropy":
            return sum_entropy(jnp.linalg.eigvalsh(x), jnp)
        return getattr(jnp.linalg, method)(x)

    def find_entropy(solve: Callable[[Any], Any], x: Any) -> Any:
        return sum_entropy(solve(x))

    for size in 2, 4:
        solvers: list[Any] = [np.linalg.eigvalsh, *[peers.solve_qubits] * (size == 2)]
        methods: list[tuple[str, list[Any], Any]] = [
            ("eigvalsh", solvers, qutip.Qobj.eigenenergies),
            ("eigh", [np.linalg.eigh], None),
            ("entropy", [partial(find_entropy, solve) for solve in solvers], qutip.entropy_vn),
        ]
        for method, forms, alone in methods:
            title, operands = f"`{method}`, {size}×{size}", (builder.draw_states(size),)
            in_jax = partial(solve_in_jax, method)
            yield builder.build(title, method, operands, *forms, jax=in_jax, alone=alone)


def _list_runs(builder: _Builder) -> Iterator[Workload]:
    build, count, states = builder.build, builder.count, builder.draw_states(2, factor=2)
    work = partial_swap(0.3), states, np.arange(2 * count).reshape(2, -1).T.copy()
    by_transfer = partial(peers.sweep_halves, form=peers.evolve_by_transfer)
    forms = peers.sweep, peers.sweep_halves, by_transfer
    yield build("`evolve_pairs`, one sweep", "evolve_pairs", (*work, 1), *forms)
    if count <= _FEW:
        run = build(
            f"`evolve_pairs`, {SWEEPS} sweeps", "evolve_pairs", (*work, SWEEPS), peers.sweep
        )
        if find_spec("jax"):
            run.peers.append((JAX, PlannedPeer(peers.plan_sweep_in_jax(*work, SWEEPS))))
        yield run

    gates, triples = plan_interference(3), np.arange(3 * count).reshape(-1, 3)
    projector = peers.multiply_gates(gates, 8)
    yield build(
        "`evolve_hyperedges`, three qubits interfere",
        "evolve_hyperedges",
        (gates, builder.draw_states(2, factor=3), triples),
        lambda _, states, __: peers.interfere_triples(projector, states),
        jax=partial(peers.interfere_triples, projector, multiply=peers.multiply_entries),
    )

    for name, qubits, length in [("two", 2, 20), *[("six", 6, 100)] * (count <= _FEW)]:
        pairs = [tuple(builder.rng.permutation(qubits)[:2].tolist()) for _ in range(length)]
        circuit = list(zip(builder.draw_gates(length), pairs, strict=True))
        title, x = f"`apply_gates`, {length} on {name} qubits", builder.draw_states(1 << qubits)
        run = build(title, "apply_gates", (circuit, x), peers.apply_composed)
        if count == 1:
            run.peers.append((NUMPY, joint_peers.plan_all_in_numpy(circuit, x)))
        if count == 1 and find_spec("qulacs"):
            run.peers.append((QULACS, joint_peers.plan_in_qulacs(circuit, x)))
        yield run


def _loop(step: Callable[..., Any], u: Any, *states: Any) -> Any:
    for _ in range(LOOP):
        states = step(u, *states)
    return states


def _on_planes(form: Callable[..., Any]) -> Callable[..., Any]:
    return partial(peers.run_on_planes, form)


def _compile_in_jax(form: Callable[..., Any], matrices: list[Any]) -> PlannedPeer:
    """Plan a `form` from NumPy's arrays to NumPy's, in complex64."""
    import jax

    compiled = jax.jit(form)
    return PlannedPeer(
        lambda: jax.tree.map(np.asarray, compiled(*(x.astype(np.complex64) for x in matrices)))
    )


def _unwrap(result: Any) -> Any:
    if isinstance(result, list):
        return list(map(_unwrap, result))
    return result.full() if isinstance(result, qutip.Qobj) else result
