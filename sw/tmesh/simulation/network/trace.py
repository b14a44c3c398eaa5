"""Playing back a recorded trace of links that change over time."""

from itertools import pairwise

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray


class Trace:
    """Plays back a recording of a mesh whose links change over time.

    Each of `rows` is (time, agent, agent), and names a link. The rows with the same time form a
    snapshot of the mesh, which applies until the next one. The first snapshot applies from the
    start of the playback, even if its time is later. Lists of neighbours are built on demand, to
    save work on snapshots that are never reached.
    """

    def __init__(self, rows: FloatArray, agents: int) -> None:
        rows = rows[np.argsort(rows[:, 0], kind="stable")]
        self._times, starts = np.unique(rows[:, 0], return_index=True)
        self._bounds = np.append(starts, len(rows))
        self._pairs = rows[:, 1:].astype(np.int64)
        self._agents = agents
        self._moment = 0

    def advance(self, now: float) -> bool:
        """Move to the last recorded set of links at or before `now`. Return whether it moved."""
        following = self._moment + 1
        if following == len(self._times) or not self._times[following] <= now:
            return False
        self._moment = int(np.searchsorted(self._times, now, side="right")) - 1
        return True

    def list_neighbours(self) -> list[IntArray]:
        """Return each agent's sorted neighbours, at the current playback time of the recording."""
        first, second = self._pairs[self._bounds[self._moment] : self._bounds[self._moment + 1]].T
        # A code for each direction sorts by agent, then by neighbour, and merges repeated rows.
        codes = np.union1d(first * self._agents + second, second * self._agents + first)
        owners, neighbours = np.divmod(codes, self._agents)
        bounds = np.searchsorted(owners, np.arange(self._agents + 1)).tolist()
        return [neighbours[start:end] for start, end in pairwise(bounds)]
