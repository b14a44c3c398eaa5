"""Loading a scenario's evidence and edges from a table or NPZ file; errors are `InvalidInput`."""

import functools
from pathlib import Path

from tmesh.formats.evidence.beliefs import BeliefTable, parse_beliefs
from tmesh.formats.evidence.commit_beliefs import parse_commit_beliefs
from tmesh.formats.npz import read_belief_array, read_edge_array
from tmesh.formats.surveys.edges import EdgeList, EdgeOptions, parse_edges
from tmesh.formats.text import SCENARIO_LIMITS, read_text

# Each decision and each seed asks again. The text is part of the key, so no result is stale.
_parse_beliefs_once = functools.lru_cache(maxsize=1)(parse_beliefs)
_parse_commit_beliefs_once = functools.lru_cache(maxsize=1)(parse_commit_beliefs)
_parse_edges_once = functools.lru_cache(maxsize=1)(parse_edges)


def is_npz(path: Path) -> bool:
    """Return whether a path names a NumPy archive, by its suffix."""
    return path.suffix.lower() == ".npz"


def load_beliefs(path: Path, agents: int, outcomes: int) -> BeliefTable:
    """Read from a file the probability that each agent gives to each outcome of a decision.

    Do not modify the result: it may be cached.
    """
    if is_npz(path):
        return read_belief_array(path, agents, outcomes)
    return _parse_beliefs_once(path, read_text(path, SCENARIO_LIMITS), agents, outcomes)


def load_commit_beliefs(path: Path, agents: int) -> BeliefTable:
    """Read each agent's probabilities of a commit and of an abort, like `load_beliefs`."""
    if is_npz(path):
        return read_belief_array(path, agents, 2)
    return _parse_commit_beliefs_once(path, read_text(path, SCENARIO_LIMITS), agents)


def load_edges(path: Path, options: EdgeOptions) -> EdgeList:
    """Read the links of a mesh from a file. Do not modify the result: it may be cached."""
    if is_npz(path):
        return read_edge_array(path, options)
    return _parse_edges_once(path, read_text(path, SCENARIO_LIMITS), options)
