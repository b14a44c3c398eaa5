"""An agent of the protocol *rounds*, as a state machine: opinions, statements, audits, votes."""

from tmesh_legacy.rounds.agent.agent import Agent
from tmesh_legacy.rounds.agent.context import Memo
from tmesh_legacy.rounds.agent.effects import (
    Compute,
    Decided,
    Effect,
    Exposed,
    Failed,
    Persist,
    Send,
    SetTimer,
)
from tmesh_legacy.rounds.agent.opinion import Work, evaluate
from tmesh_legacy.rounds.agent.proof import Proof
from tmesh_legacy.rounds.agent.statement import Statement

__all__ = [
    "Agent",
    "Compute",
    "Decided",
    "Effect",
    "Exposed",
    "Failed",
    "Memo",
    "Persist",
    "Proof",
    "Send",
    "SetTimer",
    "Statement",
    "Work",
    "evaluate",
]
