"""The table through which the product reaches `tmesh.legacy`. A name loads at its first use."""

# mypy: implicit-reexport
# ruff: noqa: F401

from typing import TYPE_CHECKING

from tmesh.support.lazy import load_on_demand

if TYPE_CHECKING:
    from tmesh.legacy.adapters import adapt_core
    from tmesh.legacy.first_release.library_files import (
        describe_library_journal,
        is_of_first_release,
        verify_library_file,
    )
    from tmesh.legacy.first_release.scenario_keys import translate_keys
    from tmesh.legacy.first_release.scenario_members import find_member
    from tmesh.legacy.frames.panels import list_stage_panels
    from tmesh.legacy.frames.protocol import align_frames
    from tmesh.legacy.frames.report import tell_stages
    from tmesh.legacy.resident.client import ResidentClient
    from tmesh.legacy.resident.fractions import Observation as RawObservation
    from tmesh.legacy.resident.opening import open_store
    from tmesh.legacy.resident.store import Observation, StateStore
    from tmesh.legacy.resident.unit_model import ResidentModel
    from tmesh.legacy.rounds.certificate import RoundsCertificate, complete_class
    from tmesh.legacy.rounds.decision import Decision, split_decision
    from tmesh.legacy.rounds.node_protocol import Rounds
    from tmesh.legacy.rounds.rules import SwarmRules
    from tmesh.legacy.rounds.swarm.linear import linear
    from tmesh.legacy.rounds.swarm.protocol import SimulatedRounds
    from tmesh.legacy.sweeps.client import SweepClient
    from tmesh.legacy.sweeps.unit_model import SweepUnitModel
    from tmesh.legacy.trail_pickles import convert_state
else:
    _SOURCES = {
        "tmesh.legacy.adapters": "adapt_core",
        "tmesh.legacy.first_release.library_files": (
            "describe_library_journal is_of_first_release verify_library_file"
        ),
        "tmesh.legacy.first_release.scenario_keys": "translate_keys",
        "tmesh.legacy.first_release.scenario_members": "find_member",
        "tmesh.legacy.frames.panels": "list_stage_panels",
        "tmesh.legacy.frames.protocol": "align_frames",
        "tmesh.legacy.frames.report": "tell_stages",
        "tmesh.legacy.resident.client": "ResidentClient",
        "tmesh.legacy.resident.fractions": "RawObservation=Observation",
        "tmesh.legacy.resident.opening": "open_store",
        "tmesh.legacy.resident.store": "Observation StateStore",
        "tmesh.legacy.resident.unit_model": "ResidentModel",
        "tmesh.legacy.rounds.certificate": "RoundsCertificate complete_class",
        "tmesh.legacy.rounds.decision": "Decision split_decision",
        "tmesh.legacy.rounds.node_protocol": "Rounds",
        "tmesh.legacy.rounds.rules": "SwarmRules",
        "tmesh.legacy.rounds.swarm.linear": "linear",
        "tmesh.legacy.rounds.swarm.protocol": "SimulatedRounds",
        "tmesh.legacy.sweeps.client": "SweepClient",
        "tmesh.legacy.sweeps.unit_model": "SweepUnitModel",
        "tmesh.legacy.trail_pickles": "convert_state",
    }
    __getattr__ = load_on_demand(__name__, _SOURCES)
