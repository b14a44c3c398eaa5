"""Plugs trails into the interface of all kinds."""

from collections.abc import Sequence

from tmesh.core.isa.opcodes import Opcode
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.encoding import Reader
from tmesh.fusion.kind import Diagnostics, Kind, Report, Testimony
from tmesh.fusion.kinds import TRAIL_CODE
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.trails.frontend.trail import Trail, is_snapshot, take_snapshot
from tmesh_robots.poses.trails.messages.encoded_map import Chart, TrailMap
from tmesh_robots.poses.trails.messages.map_bytes import encode_chart, read_chart
from tmesh_robots.poses.trails.messages.report import TrailReport
from tmesh_robots.poses.trails.messages.report_bytes import encode_trail, read_trail


class TrailKind(Kind[Trail | TrailReport, TrailReport, Chart]):
    """Fuses the robots' odometry, ranges and sightings into one map of poses and landmarks."""

    name = "trail"
    code = TRAIL_CODE
    evidence_type = Trail
    opcodes = (Opcode.EIGENVALUES_4,)
    config = "ecpix5-trail"

    def accepts(self, evidence: object) -> bool:
        return isinstance(evidence, Trail | TrailReport)  # a report is a trail's snapshot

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
