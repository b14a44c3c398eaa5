"""The trajectories and the picture that `tmesh fuse` writes for maps, points and attitudes."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from tmesh.cli.fuse_extensions import FuseJob
from tmesh.cli.fuse_questions import QuestionFusion, Results
from tmesh.cli.outputs import FUSED, check_files
from tmesh.cli.report.fused_records import Record
from tmesh.cli.report.fused_summary import state_result
from tmesh.formats import EvidenceTable, ReadOptions
from tmesh.formats.messages import list_names
from tmesh.support.errors import InvalidInput
from tmesh.support.extras import require_package
from tmesh.support.files import write_text
from tmesh_robots.cli.trajectories import format_trajectories, locate_axes, plan_trajectories


class PoseFusion(QuestionFusion):
    """Adds `--tum` and `--picture`. In a log, each question is one instant."""

    def __init__(
        self,
        questions: Sequence[EvidenceTable],
        job: FuseJob,
        *,
        read: Callable[[ReadOptions], list[EvidenceTable]],
        inputs: Sequence[Path],
        frame: str | None,
        is_log: bool,
    ) -> None:
        super().__init__(questions, job, read=read, inputs=inputs, frame=frame)
        self._is_log = is_log
        self._tum, self._picture = job.outputs["--tum"], job.outputs["--picture"]
        #: The file and the text of each trajectory, by its agent.
        self._paths: dict[str, Path] = {}
        self._texts: dict[str, str] = {}

    def prepare(self) -> None:
        job = self.job
        if self._tum:
            self._paths = plan_trajectories(self._tum, self.questions, self._is_log)
        wanted = {
            f"--tum of {name}" if name else "--tum": self._paths[name] for name in self._paths
        }
        check_files({**job.outputs, "--tum": None, **wanted}, self.inputs, results=FUSED)
        check_picture(self._picture, self.questions, self._is_log)
        _check_frame(self.frame, self.questions)
        if self._tum and self.kind != "map":  # a swarm decides a pose as two questions
            if pipes := [file for file in job.files if file.is_fifo()]:
                raise InvalidInput(f"{pipes[0]}: --tum reads poses twice; save the pipe to a file")
            other_kind = "attitude" if self.kind == "point" else "point"
            self.parts.append(self.read(replace(job.options, kind=other_kind)))
            locate_axes(self.parts)  # refuses before the fusion

    def note_outputs(self, results: Results, records: Sequence[Record]) -> list[str]:
        notes: list[str] = []
        if self._tum:
            self._texts, notes = format_trajectories(self.parts, results, self.frame)
        if self._picture and len(records) > 1:
            time = self.questions[_choose_drawn(records)].group["time"]
            notes.append(f"--picture draws the instant {time}; --where time=... picks another")
        return notes

    def write_outputs(self, results: Results, records: Sequence[Record]) -> None:
        super().write_outputs(results, records)
        for name, path in self._paths.items():
            write_text(path, self._texts[name])
        if self._picture:
            from tmesh_robots.cli.map_picture import save_map  # Matplotlib is optional

            drawn = _choose_drawn(records)
            title = state_result(self.kind, self.components, records[drawn]["value"])
            names = self.questions[drawn].names
            save_map(results[0][drawn], names, self.frame, title, self._picture)


def _choose_drawn(records: Sequence[Record]) -> int:
    """Return the index of the last conclusive record, or else of the last one."""
    return max((n for n, record in enumerate(records) if record["value"]), default=-1)


def check_picture(path: Path | None, questions: Sequence[EvidenceTable], is_log: bool) -> None:
    """Refuse a `--picture` that cannot be drawn. A log of trails has no `questions`."""
    if path is None:
        return
    if questions and questions[0].kind != "map":
        raise InvalidInput(f"--picture draws a map, not the kind {questions[0].kind}")
    if len({tuple(q.group.values())[: -1 if is_log else None] for q in questions}) > 1:
        raise InvalidInput("--picture draws one map; pick it with --where in place of --by")
    require_package("matplotlib", "plot", "--picture")
    from tmesh.support.figures import check_suffix

    check_suffix(path)


def _check_frame(robot: str | None, questions: Sequence[EvidenceTable]) -> None:
    first = questions[0]
    if robot is not None and first.kind == "map" and not any(robot in q.names for q in questions):
        raise InvalidInput(
            f"--frame takes one of the agents {list_names(first.names)}, not {robot!r}"
        )
