"""A pickle of an earlier release loads with all of today's fields, and without a warning."""

import dataclasses
import importlib
import pickle
import pkgutil
import warnings

import pytest

import tmesh

OLD_PATH = "tmesh.fusion.maps.sightings"

#: Fields without a plain default, which some release lacked.
LATER_FIELDS = {
    "tmesh:Fused": {"withheld": {}, "rivals": {}},
    "tmesh.simulation.swarm.result:SectionResult": {"host_operations": {}},
    "tmesh.formats:EvidenceTable": {"weights": {}},
    "tmesh.formats:ReadOptions": {"radios": {}},
    "tmesh.formats:TrailLog": {"anchors": {}, "guessed_down": set()},
    "tmesh_robots.poses.calibration.estimate:Calibration": {"hidden_scale": float("inf")},
    "tmesh_robots.poses.ros.settings:BridgeSettings": {"anchors": {}},
}


@pytest.mark.parametrize("load", [pickle.loads, pickle._loads])
def test_an_old_path_warns_neither_in_a_program_nor_in_a_pickle(load):
    with warnings.catch_warnings(action="error"):
        assert load(f"c{OLD_PATH}\nSensor\n.".encode()) is tmesh.Sensor
        assert importlib.import_module(OLD_PATH).Sensor is tmesh.Sensor


@pytest.mark.parametrize(("path", "later"), LATER_FIELDS.items())
def test_a_field_that_a_pickle_lacks_gets_its_default(path, later):
    old = object.__new__(pkgutil.resolve_name(path))
    vars(old).update({each.name: 7 for each in dataclasses.fields(old) if each.name not in later})
    assert vars(pickle.loads(pickle.dumps(old))) == vars(old) | later
