"""Random test commands for `SweepUnit`, the gateware that averages states along mesh links.

They include valid commands with many pipeline hazards, extreme operands, and invalid commands.
"""

from collections.abc import Iterator

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import SWEEPS, Command
from tmesh.core.isa.packets import AXES, COUPLINGS
from tmesh.core.numeric import FloatArray, IntArray
from tmesh_legacy.sweeps.unit_model import SweepUnitModel, count_window_bits
from tmesh_sim.payload_rows import rows

#: A command, its argument and its body.
Request = tuple[Command, int, IntArray]


def sweep_config(f: int) -> CoreConfig:
    """Return a small configuration for testing the data hazards of `SweepUnit`.

    The unit averages the states of the two agents of each mesh link, link after link. With only 13
    agents, random links often have an agent in common. About half of the links must then wait until
    an earlier link has updated that agent's state.
    """
    return CoreConfig(f=f, lanes=1, agents=13, links=12, rounds=0, cordics=0)


def draw_requests(config: CoreConfig, rng: np.random.Generator, scene: int) -> Iterator[Request]:
    """Yield the commands for one test of `SweepUnit`, which averages states along mesh links.

    They load states and links, try invalid commands, run the averaging, and read the states back.
    Every test has the same number of commands.

    `scene` modulo 4 selects the operands:

    - 0: valid operands.
    - 1: each link's rotation, a unit quaternion, is slightly too long or too short. The averaged
      state's trace then differs from 1, sometimes by more than the unit can normalise.
    - 2: operands that barely overflow the datapath.
    - 3: arbitrary numbers.
    """
    draw = (_draw_valid, _draw_off_weight, _draw_overflowing, _draw_any)[scene % 4]
    unit = 1 << config.f
    qubits, rotations, couplings = (
        np.rint(numbers * unit).astype(np.int64) for numbers in draw(config, rng)
    )
    for address, qubit in enumerate(np.clip(qubits, -unit, unit - 1)):
        yield _request(Command.WRITE_QUBIT, address, *qubit, rng.integers(-2 * unit, 2 * unit))
    for link, rotation in enumerate(np.clip(rotations, -2 * unit, 2 * unit - 1)):
        pair = rng.choice(config.agents, 2, replace=scene % 4 == 3)
        yield _request(Command.WRITE_LINK, link, *pair, *rng.integers(-unit, unit, 2), *rotation)
    first = int(rng.choice([0, COUPLINGS - len(couplings), int(rng.integers(COUPLINGS // 2))]))
    for sweep, coupling in enumerate(couplings, first):
        yield _request(Command.WRITE_COUPLING, sweep, *coupling, *rng.integers(-unit, unit, 2))
    yield from _draw_refused(config, rng, first)
    last = first + len(couplings) - 1
    yield _request(Command.SWEEP, config.links - 1, first, last - 1, 0, 0)
    yield _request(Command.SWEEP, int(rng.integers(config.links)), last, last, -1, -1)
    for address in range(len(qubits)):
        yield _request(Command.READ_QUBIT, address)


def draw_rows(config: CoreConfig, rng: np.random.Generator, n: int) -> tuple[IntArray, IntArray]:
    """Draw about `n` test commands for a `sweeps.SweepUnit`, and the expected replies.

    Returns two integer arrays, each with one row for each command.
    """
    model, sent, expected = SweepUnitModel(config), [], []
    for scene in range(4 * max(1, n // 400)):
        for command, argument, body in draw_requests(config, rng, scene):
            reply = np.zeros(1, dtype=command.spec.reply)
            status = model.execute(command, argument, body, reply)
            sent.append(to_row(command, argument, body))
            expected.append([status, *reply.view(np.int32)[1:5]])
    return rows(sent), rows(expected)


def to_row(command: Command, argument: int, body: IntArray) -> list[int]:
    """Encode a command as a test input for `SweepUnit`: one integer for each input field.

    `body` holds the integers that follow the command's header, at most eight. A shorter body is
    padded with leading zeros, because the engine right-aligns it.
    """
    integers = np.pad(body, (8 - len(body), 0))
    return [*(command == kind for kind in SWEEPS), argument, *integers[:2], *integers[4:]]


def _request(command: Command, argument: int, *body: int | np.integer) -> Request:
    return command, argument, np.array(body, dtype=np.int64)


def _draw_refused(config: CoreConfig, rng: np.random.Generator, sweep: int) -> Iterator[Request]:
    """Draw commands that the sweep unit must refuse, although their numbers fit Q(2, f).

    Each holds a value or an index outside its allowed range. If the unit wrongly accepted one, its
    later results would differ from the model's.
    """
    unit = 1 << config.f
    high_bit = 1 << int(rng.integers(COUPLINGS.bit_length() - 1, config.f + 1))
    for command, argument, size, places, wrong_numbers in (
        (Command.WRITE_QUBIT, 0, 4, 3, (unit, -unit - 1)),
        (Command.WRITE_LINK, 0, 8, 2, (config.agents, -1, max(high_bit, config.agents))),
        (Command.WRITE_COUPLING, sweep, 4, 2, (unit + 1, -unit - 1, unit + high_bit // 2)),
    ):
        for number in wrong_numbers:
            body = np.zeros(size, dtype=np.int64)
            body[rng.integers(places)] = number
            yield command, argument, body
    for first, last in ((sweep + 1, sweep), (-1, sweep), (0, COUPLINGS), (0, high_bit), (0, -1)):
        yield _request(Command.SWEEP, 0, first, last, 0, 0)


#: Packed qubits, quaternions and couplings, as real numbers.
_Operands = tuple[FloatArray, FloatArray, FloatArray]


def _draw_units(rng: np.random.Generator, count: int, size: int) -> FloatArray:
    """Draw unit vectors, a quarter of them along an axis."""
    vectors = rng.normal(size=(count, size))
    axes = np.eye(size)[rng.integers(size, size=count)] * np.sign(vectors)
    vectors = np.where(rng.random((count, 1)) < 0.25, axes, vectors)
    return np.asarray(vectors / np.linalg.norm(vectors, axis=1, keepdims=True))


def _draw_valid(config: CoreConfig, rng: np.random.Generator) -> _Operands:
    count = config.agents * AXES
    qubits = _draw_units(rng, count, 3) * rng.choice([0.5, 0.5, 0.25, 0.01], (count, 1))
    return qubits, _draw_units(rng, config.links, 4), _draw_units(rng, 4, 2)


def _draw_off_weight(config: CoreConfig, rng: np.random.Generator) -> _Operands:
    qubits, rotations, couplings = _draw_valid(config, rng)
    # The weight grows with the fourth power of the quaternion's length.
    window = 2.0 ** (count_window_bits(config.f) - config.f)
    return qubits, rotations * (1 + window * rng.uniform(-0.5, 0.5, (config.links, 1))), couplings


def _draw_overflowing(config: CoreConfig, rng: np.random.Generator) -> _Operands:
    qubits, rotations, couplings = _draw_valid(config, rng)
    return (
        _draw_units(rng, len(qubits), 3) * rng.uniform(0.4, 1.3, qubits.shape),
        rotations,
        couplings,
    )


def _draw_any(config: CoreConfig, rng: np.random.Generator) -> _Operands:
    qubits, rotations, couplings = _draw_valid(config, rng)
    # Without a sine, U is valid whatever the quaternion is, and only the check of G skips a step.
    couplings[0] = 1, 0
    lengths = rng.choice([1, 1.22, 1.23, 1.5, 2, 4], (config.links, 1))
    return qubits * rng.choice([1, 2, 100], qubits.shape), rotations * lengths, couplings
