"""The table through which the product reaches `tmesh.legacy`. A name loads at its first use."""

# mypy: implicit-reexport
# ruff: noqa: F401

from typing import TYPE_CHECKING

from tmesh.support.lazy import import_on_demand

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
    __getattr__ = import_on_demand(__name__)
