"""Unpacks a checkpoint into the filter's tables, and rounds those to a checkpoint's records."""

import functools
from typing import Any, NamedTuple

import numpy as np

from tmesh.core.isa.relax import HEADING, HYPOTHESES, Table
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails.graph.poses import FULL_TURN, wrap_angle
from tmesh.fusion.trails.graph.residuals import pair_nodes
from tmesh.fusion.trails.graph.window import NEVER
from tmesh.fusion.trails.messages.checkpoint import (
    EDGE,
    FLOOR,
    FRAME,
    LOST,
    NODE,
    STATE_SIZE,
    SUBFILTERS,
    Checkpoint,
)
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.tracking.layers import BANK, ENSEMBLE, TWINS, seed_bank
from tmesh.support.compiled import compiled, inlined

#: A node's record within a tick: `NODE`, less the fields that become floats.
TRACKED = np.dtype(
    [own for own in NODE.descr if own[0] not in ("estimate", "steps", "offsets", "bank", "peaks")],
    align=True,
)
_FIELDS = list(TRACKED.names or ())

#: `NODE` for kernels, which know no float16.
_NODE_BITS = np.dtype(
    [(name, "<u2" if kind == "<f2" else kind, *shape) for name, kind, *shape in NODE.descr]
)

#: A checkpoint's integers for one unit of each coordinate.
RESOLUTION = (1.0 * MILLI, 1.0 * MILLI, 1.0 * MILLI, 1.0, 10.0 * MILLI, 10.0 * MILLI)

#: No sum of points overflows below `_MAX_POINT`.
_MAX_ESTIMATE, _MAX_STEP, _MAX_OFFSET, _MAX_POINT = (1 << 31) - 1, (1 << 16) - 1, 127, 1 << 40

#: A float16 has a sign, five bits of an exponent, and ten of a fraction. `_HALF_STEPS` has the
#: value of its last bit by the first six.
_MAX_HALF, _HALF_BITS, _HALF_SIGN = 65504.0, 10, 1 << 15
_HALF_STEPS = np.outer([1, -1], np.ldexp(1.0, np.maximum(np.arange(32), 1) - 25)).ravel()


class Unpacked(NamedTuple):
    """The filter's tables, with an entry for each key. Ticks share them, and must not write."""

    keys: list[Key]  #: those of a window's nodes, and then those of the absent robots
    nodes: Table  #: of `TRACKED`
    states: FloatArray  #: in metres and steps of `FULL_TURN`
    peaks: FloatArray  #: (keys, 3, h)
    edges: Table  #: of `EDGE`, in the order of `pair_nodes`


@functools.lru_cache(maxsize=2)  # several ticks start from one checkpoint
def unpack_checkpoint(checkpoint: Checkpoint | None, present: tuple[Key, ...]) -> Unpacked:
    """Number the nodes like a window with the keys `present`. Other landmarks are forgotten."""
    known = set(present)
    stored = checkpoint.keys[:FLOOR] if checkpoint else []
    keys = [
        *present,
        FLOOR,
        FRAME,
        *[key for key in stored if isinstance(key, int) and key not in known],
    ]
    records, edges = np.zeros(len(keys), NODE), np.zeros(0, EDGE)
    records["since"] = records["time"] = -NEVER
    if checkpoint:
        nodes = {key: node for node, key in enumerate(keys)}
        index = np.array([nodes.get(key, -1) for key in checkpoint.keys])
        # An old version has fewer fields, which are the first of today's.
        kept = _to_bytes(checkpoint.nodes)[index >= 0]
        _to_bytes(records)[index[index >= 0], : checkpoint.nodes.itemsize] = kept
        edges = np.zeros(len(checkpoint.edges), EDGE)
        _to_bytes(edges)[:, : checkpoint.edges.itemsize] = _to_bytes(checkpoint.edges)
        edges = sort_edges(renumber_edges(edges, index))
    tracked = records[_FIELDS].astype(TRACKED)
    states, peaks = _unpack_states(records.view(_NODE_BITS))
    tracked["point"] = np.minimum(np.maximum(tracked["point"], -_MAX_POINT), _MAX_POINT)
    if checkpoint and not checkpoint.has_bank:
        states = seed_bank(states[ENSEMBLE])
    return Unpacked(keys, tracked, states, peaks, edges)


def pack_nodes(tracked: Table, states: FloatArray, peaks: FloatArray) -> Table:
    """Round the filter's tables to records of `NODE`. A lost node's states become zero."""
    records = np.zeros(len(tracked), NODE)
    records[_FIELDS] = tracked
    _pack_states(states, peaks, records.view(_NODE_BITS))
    return records


def round_halves(numbers: FloatArray) -> Table:
    """Round to float16, with the same bits on all machines."""
    return _round_halves(numbers.ravel()).view(np.float16).reshape(numbers.shape)


def sort_edges(edges: Table) -> Table:
    """Sort `edges` by their ends, and keep the first of each pair of nodes."""
    pairs = pair_nodes(*edges["ends"].T.astype(np.int64))
    order = pairs.argsort(kind="stable")
    pairs, is_first = pairs.take(order), np.ones(len(order), np.bool_)
    is_first[1:] = pairs[1:] != pairs[:-1]
    return edges.take(order[is_first])


def renumber_edges(edges: Table, index: IntArray) -> Table:
    """Give each end its new `index`, and drop the edges of nodes that have −1."""
    ends = index.take(edges["ends"])
    is_kept = np.minimum(*ends.T) >= 0
    kept = edges.compress(is_kept)
    kept["ends"] = ends.compress(is_kept, axis=0)
    return kept


def _to_bytes(table: Table) -> Table:
    return table.view(np.uint8).reshape(len(table), table.itemsize)


@compiled
def _unpack_states(records: Any) -> tuple[FloatArray, FloatArray]:
    states = np.empty((3, len(records), STATE_SIZE, HYPOTHESES))
    peaks = np.zeros((len(records), 3, HYPOTHESES))
    for n in range(len(records)):
        node = records[n]
        for c in range(STATE_SIZE):
            estimate, step = node.estimate[c] / RESOLUTION[c], node.steps[c] / RESOLUTION[c]
            states[ENSEMBLE, n, c, 0] = states[BANK, n, c, 0] = states[TWINS, n, c, 0] = estimate
            for k in range(SUBFILTERS):
                subfilter, twin = _read_half(node.bank[0, c, k]), _read_half(node.bank[1, c, k])
                states[ENSEMBLE, n, c, k + 1] = estimate + node.offsets[c, k] * step
                states[BANK, n, c, k + 1] = estimate + subfilter
                states[TWINS, n, c, k + 1] = estimate + (subfilter + twin)
        for level in range(3):
            for k in range(SUBFILTERS):
                peaks[n, level, k + 1] = _read_half(node.peaks[level, k])
    return states, peaks


@compiled
def _pack_states(states: FloatArray, peaks: FloatArray, records: Any) -> None:
    offsets = np.empty((3, SUBFILTERS))
    for n in range(len(records)):
        node = records[n]
        for c in range(STATE_SIZE):
            estimate, widest = states[ENSEMBLE, n, c, 0] * (node.status != LOST), 0.0
            for layer in range(3):
                for k in range(SUBFILTERS):
                    base = states[BANK, n, c, k + 1] if layer == TWINS else estimate
                    offset = (states[layer, n, c, k + 1] - base) * (node.status != LOST)
                    offsets[layer, k] = wrap_angle(offset) if c == HEADING else offset
            for k in range(SUBFILTERS):
                widest = max(widest, abs(offsets[ENSEMBLE, k]) * RESOLUTION[c])
            whole = int(min(max(np.rint(estimate * RESOLUTION[c]), -_MAX_ESTIMATE), _MAX_ESTIMATE))
            node.estimate[c] = whole & (FULL_TURN - 1) if c == HEADING else whole
            node.steps[c] = step = min(max(np.ceil(widest / _MAX_OFFSET), 1), _MAX_STEP)
            for k in range(SUBFILTERS):
                steps = np.rint(offsets[ENSEMBLE, k] * RESOLUTION[c] / step)
                node.offsets[c, k] = min(max(steps, -_MAX_OFFSET), _MAX_OFFSET)
                node.bank[0, c, k] = _to_half(offsets[BANK, k])
                node.bank[1, c, k] = _to_half(offsets[TWINS, k])
        for level in range(3):
            for k in range(SUBFILTERS):
                node.peaks[level, k] = _to_half(peaks[n, level, k + 1])


@compiled
def _round_halves(numbers: FloatArray) -> Any:
    halves = np.empty(len(numbers), np.uint16)
    for n in range(len(numbers)):
        halves[n] = _to_half(numbers[n])
    return halves


@inlined
def _read_half(bits: int) -> float:
    head = int(bits) >> _HALF_BITS
    leading = (head & 31 > 0) << _HALF_BITS
    return float(((int(bits) & (1 << _HALF_BITS) - 1) + leading) * _HALF_STEPS[head])


@inlined
def _to_half(number: float) -> int:
    """Return the bits of the nearest finite float16. A zero gets no sign."""
    size = abs(number) if abs(number) < _MAX_HALF else _MAX_HALF  # NaN too
    exponent = max(int(np.float64(size).view(np.int64) >> 52) - (1023 - 15), 1)
    bits = ((exponent - 1) << _HALF_BITS) + int(np.rint(size / _HALF_STEPS[exponent]))
    return bits + _HALF_SIGN * ((number < 0) & (bits > 0))
