"""Plugs maps into the interface of all kinds."""

from collections.abc import Mapping, Sequence
from typing import Any

from tmesh.core.isa.opcodes import Opcode
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.encoding import Reader
from tmesh.fusion.kind import Diagnostics, Kind, Report, Testimony
from tmesh.fusion.samples import SampleSwarm
from tmesh.fusion.value import Value
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.maps import plain
from tmesh_robots.poses.maps.atlas import Atlas, Map, encode_atlas, read_atlas
from tmesh_robots.poses.maps.mapping import build_map
from tmesh_robots.poses.maps.sightings import Sightings
from tmesh_robots.poses.maps.view import View, encode_view, read_view, round_sightings


class MapKind(Kind[Sightings, View, Atlas]):
    """Fuses the points that robots see in their own frames into one map of poses and landmarks."""

    name = "map"
    code = 128  # users' own kinds count on from 6
    evidence_type = Sightings
    opcodes = (Opcode.EIGENVALUES_4,)
    config = "ecpix5-map"
    core_type = PoseCore

    def encode_report(self, evidence: Sightings, author: int) -> bytes:
        return encode_view(round_sightings(evidence))

    def round_batch(self, evidence: Sequence[Sightings]) -> list[Report[View]]:
        return [Report(round_sightings(entry)) for entry in evidence]

    def read_report(self, reader: Reader) -> Report[View]:
        return Report(read_view(reader))

    def check_reading(self, reading: View, author: int, agents: int) -> None:
        if author in reading.agents:
            raise InvalidInput(f"agent {author} cannot see itself")
        checks.integer("a seen agent", max(reading.agents, default=0), 0, agents - 1)

    def collapse(self, testimony: Testimony[View], core: FusionCore) -> tuple[Atlas, Diagnostics]:
        assert isinstance(core, PoseCore)
        return build_map(testimony, core)

    def is_backed(self, answer: Atlas, testimony: Testimony[View]) -> bool:
        return answer.backed

    def is_contested(self, answer: Atlas) -> bool:
        return answer.contested

    def is_ambiguous(self, answer: Atlas) -> bool:
        return answer.ambiguous

    def encode_answer(self, answer: Atlas) -> bytes:
        return encode_atlas(answer)

    def read_answer(self, reader: Reader) -> Atlas:
        return read_atlas(reader)

    def to_result(self, answer: Atlas) -> Map | None:
        return answer.to_map()

    def describe_evidence(self, evidence: Sightings) -> dict[str, Any]:
        return {"evidence": plain.describe_sightings(evidence)}

    def parse_evidence(self, fields: Mapping[str, Any]) -> Sightings:
        return plain.parse_sightings(fields["evidence"])

    def describe_result(self, result: Map) -> dict[str, Any]:
        return plain.describe_map(result)

    def describe_value(self, value: Value) -> dict[str, Any]:
        return {"value": plain.describe_atlas(value.answer)}

    def list_samples(self) -> dict[str, SampleSwarm]:
        from tmesh_robots.poses.maps.sample import SAMPLES

        return SAMPLES

    def find_wrong_kernel(self) -> str | None:
        from tmesh_robots.poses.maps.sample import compile_bridge_check
        from tmesh_robots.self_test import find_wrong_command

        compile_bridge_check()
        return find_wrong_command(self.config)


MAP = MapKind()
