"""Scenarios as cells of a campaign."""

import hashlib
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from tmesh import plugins
from tmesh.swarm import Scenario


def encode_cell(scenario: Scenario) -> dict[str, Any]:
    """Describe a scenario in JSON values, with digests of the user's classes and files.

    A run's key covers its cell, so a campaign measures again after any of these has changed.
    """
    classes = [scenario.find_adversary(name) for name in scenario.byzantine]
    questions = scenario.question.chain if scenario.question else []
    names = scenario.evidence, scenario.edges, *(question.file for question in questions)
    paths = [Path(name) for name in names if name is not None and Path(name).is_file()]
    return {
        "scenario": json.loads(scenario.model_dump_json(exclude_defaults=True)),
        "classes": plugins.digest([*classes, type(scenario.channel)]),
        "files": [hashlib.sha256(path.read_bytes()).hexdigest() for path in paths],
    }


def decode_cell(cell: Mapping[str, Any]) -> Scenario:
    """Return the scenario of a cell."""
    return Scenario.model_validate_json(json.dumps(cell["scenario"]))
