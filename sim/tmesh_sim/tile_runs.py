"""Random passes of the command TILES, in which no tile reads what an earlier one writes."""

import itertools
from collections.abc import Iterator

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import ALTERNATE, TRANSPOSED, Pass, TileRun
from tmesh.core.tensor.golden.passes import list_rows


def draw_passes(config: CoreConfig, rng: np.random.Generator) -> Iterator[IntArray]:
    """Yield the records (m, 8) of three passes at a time. Their number does not depend on `rng`.

    Each kind runs twice in a row, plain and transposed, and a pass of any kind follows it.
    """
    for kind, flag in itertools.product(Pass, (0, TRANSPOSED)):
        runs = _draw_pass(config, rng, kind | flag, 8 if flag else 2)
        again = [run._replace(kind=run.kind | ALTERNATE) for run in runs]
        yield np.array([*runs, *again, *_draw_pass(config, rng, rng.choice(len(Pass)), 1)])


def draw_many_runs(config: CoreConfig, rng: np.random.Generator) -> IntArray:
    """Return the records of a pass whose notes can fill the queue of results."""
    half = config.tensor_states // 2
    sources = rng.integers(half, size=96) & -4
    return np.array(
        [TileRun(Pass.NORMALISE, 0, 0, 0, at, qubit=half + at) for at in sources.tolist()]
    )


def _draw_pass(
    config: CoreConfig, rng: np.random.Generator, kind: int, count: int
) -> list[TileRun]:
    """Return `count` runs on separate tiles. Their qubits lie in a further tile."""
    states = config.tensor_states
    axis = int(rng.integers((states.bit_length() - 1) // 2))
    rows = 3 << 2 * axis
    fixed_bit = 1 << int(rng.integers(states.bit_length()))
    mask = (states - 1) & ~rows & ~fixed_bit
    first = int(rng.integers(states)) & ~rows
    operator = int(rng.integers(config.tensor_operators // 2))
    whole = TileRun(kind, operator, axis, mask, first, last=(1 << mask.bit_count()) - 1)
    *tiles, spare = list_rows(whole).tolist()
    cuts = np.sort(rng.choice(np.arange(1, len(tiles)), count - 1, replace=False)).tolist()
    runs = []
    for start, end in itertools.pairwise([0, *cuts, len(tiles)]):
        line, qubit = rng.choice(spare, 2).tolist()
        run = whole._replace(first=tiles[start][0], last=end - start - 1)
        runs.append(run._replace(line=line, qubit=qubit))
    return runs
