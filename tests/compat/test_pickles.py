"""A pickle of an earlier release loads with all of today's fields, and without a warning."""

import dataclasses
import importlib
import pickle
import pkgutil
import warnings

import pytest

import tmesh
from tmesh.support.deprecation import Deprecated

OLD_PATH = "tmesh.fusion.maps.sightings"

#: Fields without a plain default, which some release lacked.
LATER_FIELDS = {
    "tmesh:Fused": {"withheld": {}, "rivals": {}},
    "tmesh.simulation.swarm.result:SectionResult": {"host_operations": {}},
    "tmesh.formats:EvidenceTable": {"weights": {}},
    "tmesh.formats:ReadOptions": {"radios": {}},
    "tmesh.formats:TrailLog": {"anchors": {}, "guessed_down": set()},
    "tmesh.poses.calibration.estimate:Calibration": {"hidden_scale": float("inf")},
    "tmesh.poses.ros.settings:BridgeSettings": {"anchors": {}},
}


@pytest.mark.parametrize("load", [pickle.loads, pickle._loads])
def test_an_old_path_warns_in_a_program_but_not_in_a_pickle(load):
    name, stored = "Sensor", f"c{OLD_PATH}\nSensor\n.".encode()
    with warnings.catch_warnings(action="error"):
        assert load(stored) is getattr(tmesh, name)
        assert [*map(load, [stored])] == [tmesh.Sensor]
    module = importlib.import_module(OLD_PATH)
    for look_up in lambda: module.Sensor, lambda: getattr(module, name):
        with pytest.warns(Deprecated):
            look_up()


@pytest.mark.parametrize(("path", "later"), LATER_FIELDS.items())
def test_a_field_that_a_pickle_lacks_gets_its_default(path, later):
    old = object.__new__(pkgutil.resolve_name(path))
    vars(old).update({each.name: 7 for each in dataclasses.fields(old) if each.name not in later})
    assert vars(pickle.loads(pickle.dumps(old))) == vars(old) | later
