"""The effect by which a `StreamAgent` of release 0.5.0 tried an audit in the background."""

from tmesh.consensus.sections.effects import Collapse


class Rehearsal(Collapse):
    """A collapse for the background. No agent returns one, but users' hosts may test for it."""
