"""The table through which the trunk reaches the application. A name loads at its first use."""

# mypy: implicit-reexport
# ruff: noqa: F401

from typing import TYPE_CHECKING

from tmesh.support.lazy import load_on_demand

if TYPE_CHECKING:
    from tmesh.core.relax.client import RelaxClient
    from tmesh.core.relax.commands import RelaxCall
    from tmesh.core.relax.driver import RelaxDriver
    from tmesh.core.relax.golden.relax import relax as relax_by_golden_model
    from tmesh.core.relax.golden.unit import RelaxModel
    from tmesh.core.relax.host import RelaxHost
    from tmesh.core.relax.host import run_tuned as relax_by_tuned_kernel
    from tmesh.core.relax.operands import check_call as check_relax_call
    from tmesh.core.relax.wrappers import call_relax
    from tmesh.poses.logs.pose_graphs import parse_pose_graph
    from tmesh.poses.logs.sightings import read_maps
    from tmesh.poses.maps.atlas import Map
    from tmesh.poses.maps.kind import MapKind
    from tmesh.poses.maps.plain import (
        describe_atlas,
        describe_map,
        describe_sightings,
        parse_sightings,
    )
    from tmesh.poses.maps.sample import sight_sample
    from tmesh.poses.maps.sightings import SENSOR_LIMITS, Sensor, Sightings
    from tmesh.poses.trails.frontend.backlog import TrailBacklog
    from tmesh.poses.trails.frontend.trail import Trail, take_snapshot
    from tmesh.poses.trails.kind import TrailKind
    from tmesh.poses.trails.messages.checkpoint import fork_track, mark_private
    from tmesh.poses.trails.messages.drift import Drift
    from tmesh.poses.trails.messages.encoded_map import Reason, TrailMap
    from tmesh.poses.trails.messages.report import MAX_TARGETS, TrailReport
    from tmesh.poses.trails.plain import (
        TrailLines,
        describe_chart,
        describe_trail,
        describe_trail_map,
        parse_trail,
    )
    from tmesh.poses.trails.previous import check_previous, track_privately
    from tmesh.poses.trails.sample import record_sample
else:
    _SOURCES = {
        "tmesh.core.relax.client": "RelaxClient",
        "tmesh.core.relax.commands": "RelaxCall",
        "tmesh.core.relax.driver": "RelaxDriver",
        "tmesh.core.relax.golden.relax": "relax_by_golden_model=relax",
        "tmesh.core.relax.golden.unit": "RelaxModel",
        "tmesh.core.relax.host": "RelaxHost relax_by_tuned_kernel=run_tuned",
        "tmesh.core.relax.operands": "check_relax_call=check_call",
        "tmesh.core.relax.wrappers": "call_relax",
        "tmesh.poses.logs.pose_graphs": "parse_pose_graph",
        "tmesh.poses.logs.sightings": "read_maps",
        "tmesh.poses.maps.atlas": "Map",
        "tmesh.poses.maps.kind": "MapKind",
        "tmesh.poses.maps.plain": "describe_atlas describe_map describe_sightings parse_sightings",
        "tmesh.poses.maps.sample": "sight_sample",
        "tmesh.poses.maps.sightings": "SENSOR_LIMITS Sensor Sightings",
        "tmesh.poses.trails.frontend.backlog": "TrailBacklog",
        "tmesh.poses.trails.frontend.trail": "Trail take_snapshot",
        "tmesh.poses.trails.kind": "TrailKind",
        "tmesh.poses.trails.messages.checkpoint": "fork_track mark_private",
        "tmesh.poses.trails.messages.drift": "Drift",
        "tmesh.poses.trails.messages.encoded_map": "Reason TrailMap",
        "tmesh.poses.trails.messages.report": "MAX_TARGETS TrailReport",
        "tmesh.poses.trails.plain": (
            "TrailLines describe_chart describe_trail describe_trail_map parse_trail"
        ),
        "tmesh.poses.trails.previous": "check_previous track_privately",
        "tmesh.poses.trails.sample": "record_sample",
    }
    __getattr__ = load_on_demand(__name__, _SOURCES)
