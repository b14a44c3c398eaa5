"""Unpacks a checkpoint into the filter's tables, and rounds those to a checkpoint's records."""

import functools
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.graph.poses import FULL_TURN, subtract_states
from tmesh_robots.poses.trails.graph.residuals import pair_nodes
from tmesh_robots.poses.trails.graph.window import NEVER
from tmesh_robots.poses.trails.messages.checkpoint import EDGE, FLOOR, FRAME, LOST, NODE, Checkpoint
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.tracking.layers import BANK, ENSEMBLE, TWINS, seed_bank
from tmesh_robots.relax.commands import HEADING, HYPOTHESES, Table

#: A node's record within a tick: `NODE`, less the fields that become floats.
TRACKED = np.dtype(
    [own for own in NODE.descr if own[0] not in ("estimate", "steps", "offsets", "bank", "peaks")],
    align=True,
)
_FIELDS = list(TRACKED.names or ())

#: A checkpoint's integers for one unit of each coordinate.
RESOLUTION = MILLI, MILLI, MILLI, 1, 10 * MILLI, 10 * MILLI
_UNITS = np.array(RESOLUTION, np.float64)[:, None]

#: No sum of points overflows below `_MAX_POINT`.
_MAX_ESTIMATE, _MAX_STEP, _MAX_OFFSET, _MAX_POINT = (1 << 31) - 1, (1 << 16) - 1, 127, 1 << 40
_MAX_HALF = float(np.finfo(np.float16).max)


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
    absent = [key for key in stored if isinstance(key, int) and key not in known]
    keys = [*present, FLOOR, FRAME, *absent]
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
    states, peaks = _unpack_states(records)
    tracked["point"] = np.minimum(np.maximum(tracked["point"], -_MAX_POINT), _MAX_POINT)
    if checkpoint and not checkpoint.has_bank:
        states = seed_bank(states[ENSEMBLE])
    return Unpacked(keys, tracked, states, peaks, edges)


def pack_nodes(tracked: Table, states: FloatArray, peaks: FloatArray) -> Table:
    """Round the filter's tables to records of `NODE`. A lost node's states become zero."""
    records = np.zeros(len(tracked), NODE)
    states = states * (tracked["status"] > LOST)[:, None, None]
    estimates, others = states[ENSEMBLE, ..., :1], states[..., 1:]
    whole = np.rint(estimates * _UNITS).clip(-_MAX_ESTIMATE, _MAX_ESTIMATE)[..., 0]
    whole[:, HEADING] %= FULL_TURN
    offsets = subtract_states(others[ENSEMBLE], estimates) * _UNITS
    steps = np.ceil(np.abs(offsets).max(axis=2) / _MAX_OFFSET).clip(1, _MAX_STEP)
    records[_FIELDS], records["estimate"], records["steps"] = tracked, whole, steps
    records["offsets"] = np.rint(offsets / steps[..., None]).clip(-_MAX_OFFSET, _MAX_OFFSET)
    records["bank"][:, 0] = round_halves(subtract_states(others[BANK], estimates))
    records["bank"][:, 1] = round_halves(subtract_states(others[TWINS], others[BANK]))
    records["peaks"] = round_halves(peaks[..., 1:])
    return records


def round_halves(numbers: FloatArray) -> Table:
    """Round to the nearest finite float16. A zero gets no sign."""
    halves = np.fmax(np.fmin(numbers, _MAX_HALF), -_MAX_HALF).astype(np.float16)
    halves.view(np.uint16)[halves.view(np.uint16) == 1 << 15] = 0
    return np.asarray(halves)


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


def _unpack_states(records: Table) -> tuple[FloatArray, FloatArray]:
    estimates, steps = (records[name][..., None] / _UNITS for name in ("estimate", "steps"))
    subfilters, twins = records["bank"].astype(np.float64).swapaxes(0, 1)
    states, peaks = np.tile(estimates, (3, 1, 1, HYPOTHESES)), np.zeros((len(steps), 3, HYPOTHESES))
    states[..., 1:] += records["offsets"] * steps, subfilters, subfilters + twins
    peaks[..., 1:] = records["peaks"]
    return states, peaks
