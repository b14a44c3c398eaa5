"""Plugs trails into the interface of all kinds."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from tmesh.core.isa.opcodes import Opcode
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.encoding import Reader
from tmesh.fusion.kind import Diagnostics, Report, Testimony
from tmesh.fusion.reports import encode_evidence
from tmesh.fusion.samples import SampleSwarm
from tmesh.fusion.tracking import TrackingKind
from tmesh.fusion.value import Value
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails import plain
from tmesh_robots.poses.trails.frontend.backlog import TrailBacklog
from tmesh_robots.poses.trails.frontend.trail import Trail, is_snapshot, take_snapshot
from tmesh_robots.poses.trails.messages.checkpoint import fork_track, mark_private
from tmesh_robots.poses.trails.messages.encoded_map import Chart, TrailMap
from tmesh_robots.poses.trails.messages.map_bytes import encode_chart, read_chart
from tmesh_robots.poses.trails.messages.report import TrailReport
from tmesh_robots.poses.trails.messages.report_bytes import encode_trail, read_trail
from tmesh_robots.poses.trails.previous import resume_track
from tmesh_robots.poses.trails.sample import record_sample


class TrailKind(TrackingKind[Trail | TrailReport, TrailReport, Chart]):
    """Fuses the robots' odometry, ranges and sightings into one map of poses and landmarks."""

    name = "trail"
    code = 129
    evidence_type = Trail
    opcodes = (Opcode.EIGENVALUES_4,)
    config = "ecpix5-trail"
    core_type = PoseCore
    is_compiled_late = True

    def accepts(self, evidence: object) -> bool:
        return isinstance(evidence, Trail | TrailReport)  # a report is a trail's snapshot

    def freeze_evidence(self, evidence: Trail | TrailReport) -> TrailReport:
        return take_snapshot(evidence)

    def encode_report(self, evidence: Trail | TrailReport, author: int) -> bytes:
        return encode_trail(take_snapshot(evidence))

    def round_batch(
        self, evidence: Sequence[Trail | TrailReport]
    ) -> list[Report[TrailReport]] | None:
        # Only the bytes check a report that the caller has made or changed.
        if not all(isinstance(own, Trail) or is_snapshot(own) for own in evidence):
            return None
        try:
            return [Report(take_snapshot(own)) for own in evidence]
        except InvalidInput:  # encoding each report then names the agent
            return None

    def read_report(self, reader: Reader) -> Report[TrailReport]:
        return Report(read_trail(reader))

    def check_reading(self, reading: TrailReport, author: int, agents: int) -> None:
        # A target that is no member may have left. It counts as an agent without a trail.
        if author in reading.targets:
            raise InvalidInput(f"agent {author} cannot be its own target")

    def collapse(
        self, testimony: Testimony[TrailReport], core: FusionCore
    ) -> tuple[Chart, Diagnostics]:
        from tmesh_robots.poses.trails.pipeline import locate_trails

        assert isinstance(core, PoseCore)
        return locate_trails(testimony, core)

    def is_backed(self, answer: Chart, testimony: Testimony[TrailReport]) -> bool:
        return answer.backed

    def is_contested(self, answer: Chart) -> bool:
        return answer.contested

    def is_ambiguous(self, answer: Chart) -> bool:
        return answer.ambiguous

    def encode_answer(self, answer: Chart) -> bytes:
        return encode_chart(answer)

    def read_answer(self, reader: Reader) -> Chart:
        return read_chart(reader)

    def to_result(self, answer: Chart) -> TrailMap | None:
        return answer.to_map()

    def describe_evidence(self, evidence: Trail | TrailReport) -> dict[str, Any]:
        return {"evidence": plain.describe_trail(evidence)}

    def parse_evidence(self, fields: Mapping[str, Any]) -> Trail | TrailReport:
        return plain.parse_trail(fields["evidence"])

    def open_parser(self) -> Callable[[Mapping[str, Any]], TrailReport | None]:
        lines = plain.TrailLines()
        return lambda fields: lines.parse(fields["evidence"])

    def describe_result(self, result: TrailMap) -> dict[str, Any]:
        return plain.describe_trail_map(result)

    def describe_value(self, value: Value) -> dict[str, Any]:
        reasons = {str(agent): str(reason) for agent, reason in value.reasons.items()}
        return {"value": plain.describe_chart(value.answer), "reasons": reasons}

    def list_samples(self) -> dict[str, SampleSwarm]:
        return {"trail": SampleSwarm(record_sample, "0e6ce3f252bc5dff", lambda: record_sample(18))}

    def find_wrong_kernel(self) -> str | None:
        from tmesh_robots.self_test import find_wrong_command

        return find_wrong_command(self.config)

    def compile_reader(self) -> None:
        encode_evidence(record_sample()[0], 0)

    def get_checkpoint(self, answer: Chart) -> bytes:
        return answer.checkpoint

    def get_track(self, answer: Chart) -> str | None:
        return answer.track

    def get_reasons(self, answer: Chart) -> Mapping[int, str]:
        return answer.reasons

    def open_backlog(self, agent: int) -> TrailBacklog:
        return TrailBacklog(agent)

    mark_private = staticmethod(mark_private)
    fork_track = staticmethod(fork_track)
    resume = staticmethod(resume_track)


TRAIL = TrailKind()
