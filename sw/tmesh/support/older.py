"""The table through which the product reaches `tmesh_legacy`. A name loads at its first use."""

# mypy: implicit-reexport
# ruff: noqa: F401

from typing import TYPE_CHECKING

from tmesh.support.lazy import load_on_demand

if TYPE_CHECKING:
    from tmesh_legacy.adapters import adapt_core
    from tmesh_legacy.first_release.library_files import (
        describe_library_journal,
        is_of_first_release,
        verify_library_file,
    )
    from tmesh_legacy.first_release.scenario_keys import translate_keys
    from tmesh_legacy.first_release.scenario_members import find_member
    from tmesh_legacy.frames.panels import list_stage_panels
    from tmesh_legacy.frames.protocol import align_frames
    from tmesh_legacy.frames.report import tell_stages
    from tmesh_legacy.resident.client import ResidentClient
    from tmesh_legacy.resident.fractions import Observation as RawObservation
    from tmesh_legacy.resident.opening import open_store
    from tmesh_legacy.resident.store import Observation, StateStore
    from tmesh_legacy.resident.unit_model import ResidentModel
    from tmesh_legacy.rounds.certificate import RoundsCertificate, complete_class
    from tmesh_legacy.rounds.decision import Decision, split_decision
    from tmesh_legacy.rounds.node_protocol import Rounds
    from tmesh_legacy.rounds.rules import SwarmRules
    from tmesh_legacy.rounds.swarm.linear import linear
    from tmesh_legacy.rounds.swarm.protocol import SimulatedRounds
    from tmesh_legacy.sweeps.client import SweepClient
    from tmesh_legacy.sweeps.unit_model import SweepUnitModel
    from tmesh_legacy.trail_pickles import convert_state
else:
    _SOURCES = {
        "tmesh_legacy.adapters": "adapt_core",
        "tmesh_legacy.first_release.library_files": (
            "describe_library_journal is_of_first_release verify_library_file"
        ),
        "tmesh_legacy.first_release.scenario_keys": "translate_keys",
        "tmesh_legacy.first_release.scenario_members": "find_member",
        "tmesh_legacy.frames.panels": "list_stage_panels",
        "tmesh_legacy.frames.protocol": "align_frames",
        "tmesh_legacy.frames.report": "tell_stages",
        "tmesh_legacy.resident.client": "ResidentClient",
        "tmesh_legacy.resident.fractions": "RawObservation=Observation",
        "tmesh_legacy.resident.opening": "open_store",
        "tmesh_legacy.resident.store": "Observation StateStore",
        "tmesh_legacy.resident.unit_model": "ResidentModel",
        "tmesh_legacy.rounds.certificate": "RoundsCertificate complete_class",
        "tmesh_legacy.rounds.decision": "Decision split_decision",
        "tmesh_legacy.rounds.node_protocol": "Rounds",
        "tmesh_legacy.rounds.rules": "SwarmRules",
        "tmesh_legacy.rounds.swarm.linear": "linear",
        "tmesh_legacy.rounds.swarm.protocol": "SimulatedRounds",
        "tmesh_legacy.sweeps.client": "SweepClient",
        "tmesh_legacy.sweeps.unit_model": "SweepUnitModel",
        "tmesh_legacy.trail_pickles": "convert_state",
    }
    __getattr__ = load_on_demand(__name__, _SOURCES)
