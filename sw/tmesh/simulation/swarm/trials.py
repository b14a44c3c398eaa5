"""Trials: the evidence of all simulated agents for one question, and the error of an answer."""

import abc
import dataclasses
import math
from collections import Counter
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats import EvidenceTable, ReadOptions, read_questions
from tmesh.fusion import Attitude, Choice, Direction, Frames, Point, Transaction, Value
from tmesh.fusion.kinds import Evidence
from tmesh.simulation.adversaries.colluders import Colluder
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh.simulation.known_trials import TRIALS
from tmesh.simulation.network import Mesh
from tmesh.simulation.swarm.question import Question
from tmesh.simulation.swarm.sensors import draw_noise, frame_errors, measure_links
from tmesh.simulation.swarm.tables import load_commit_beliefs
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from tmesh.simulation.swarm.scenario import Scenario


@dataclasses.dataclass(frozen=True)
class Scene:
    """The ground truth of a run, which no agent knows: positions, orientations and liars."""

    scenario: "Scenario"
    mesh: Mesh
    #: The places of the agents, (agents, 2). A mesh without places has them on a circle.
    positions: FloatArray
    #: The rotation from the world into each agent's body.
    bodies: Rotation
    colluders: Mapping[int, type[Colluder]]

    @property
    def honest(self) -> list[int]:
        """The honest agents, ascending."""
        return [agent for agent in range(self.scenario.agents) if agent not in self.colluders]

    def draw_beliefs(self, rng: np.random.Generator) -> FloatArray:
        """Return each agent's probabilities of the scenario's outcomes, (agents, outcomes)."""
        byzantine = np.isin(np.arange(self.scenario.agents), list(self.colluders))
        return self.scenario.beliefs(rng, byzantine, np.ones_like(byzantine))

    def draw_commit_beliefs(self, rng: np.random.Generator) -> FloatArray:
        """Return each agent's belief that a transaction should commit, (agents,)."""
        scenario = self.scenario
        if scenario.evidence is None:
            return self.draw_beliefs(rng)[:, 0]
        stated = load_commit_beliefs(Path(scenario.evidence), scenario.agents)
        scenario.check_ids({scenario.evidence: stated.names})
        return stated.probabilities[:, 0]


class TickRecord(Protocol):
    """Keeps what a kind wants to know of the ticks of a simulated stream."""

    def add(self, verdict: Value, time: float) -> None:
        """Note the value of a certified tick, whose evidence is from the simulated `time`."""

    def to_dict(self) -> dict[str, Any]:
        """Return the record as JSON values."""


class Trial(abc.ABC):
    """The true answer and all agents' evidence for one question of a simulated run.

    `truth` is the true answer, or None if the evidence comes from a file. `measured` lists each
    agent's evidence, with None for an agent that has none. A subclass draws from `rng`, and finds
    the agents in `scene`. Raises `InvalidInput` for a file that does not fit the scenario.
    """

    #: The unit of an error.
    unit = "degrees"
    #: The names of the lies that colluders can tell together. Scenarios name such liars by them.
    lies: ClassVar[Collection[str]] = ()
    #: The class of the table `[question]`. A subclass of `Question` adds keys to it.
    question_type: ClassVar[type[Question]] = Question

    def __init__(self, question: Question, scene: Scene, rng: np.random.Generator) -> None:
        self.question, self.scene, self.rng = question, scene, rng
        self.truth: Any = None
        self.table = self._read_table(question.file) if question.file else self._generate_table()
        self.measured: list[Any] = list(self.table.evidence)

    @classmethod
    def fit_baseline(cls, truth: Any, evidence: Mapping[int, Any]) -> dict[int | str, FloatArray]:
        """Return the positions that plain least squares finds, if this kind has such a baseline."""
        return {}

    def score_value(self, value: Value) -> dict[str, Any]:
        """Return the fields of `Answer` that only some kinds have, for a certified `value`."""
        return {}

    def state_evidence(self, agent: int, frames: Value | None, *, false: bool) -> Evidence | None:
        """Return the evidence that an agent states: its measurement, or a lie if `false` is set.

        `frames` is the swarm's latest agreed value of frames, or None. With frames, directions and
        attitudes are stated in the agent's own frame.
        """
        evidence = self.measured[agent]
        return (
            self.falsify_evidence(evidence, agent) if false and evidence is not None else evidence
        )

    def measure_again(self, now: float) -> None:  # noqa: B027
        """Renew the truth and the evidence for the simulated time `now`, if the agents move."""

    def open_logbook(self) -> TickRecord | None:
        """Return a record for the ticks of a stream, if this kind keeps one."""
        return None

    @abc.abstractmethod
    def measure_errors(self, value: Value, frames: Value | None) -> FloatArray:
        """Return each honest agent's error: the distance of the swarm's `value` from the truth.

        If the swarm has agreed on `frames`, a direction or attitude is first rotated into each
        agent's own frame, and compared there. Agents that have no frame are then left out.
        """

    def accepts(self, errors: FloatArray) -> bool:
        """Return whether every honest agent's result is close enough to the truth to be correct.

        `errors` holds their distances from the truth. Returns False if it has fewer entries than
        there are honest agents.
        """
        return len(errors) == len(self.scene.honest) and bool(errors.max() <= self.tolerance)

    @property
    def tolerance(self) -> float:
        """The largest error of a correct result, in the trial's `unit`."""
        return self.question.tolerance_degrees

    @abc.abstractmethod
    def draw_evidence(self) -> list[Any]:
        """Draw a random ground truth into `truth`, and return each agent's measurement of it."""

    @abc.abstractmethod
    def falsify_evidence(self, evidence: Any, agent: int) -> Evidence:
        """Return the lie that a Byzantine agent reports in place of its measurement, `evidence`.

        All liars distort their measurements in the same direction, so that their lies add up.
        """

    def parse_file(self, path: Path, options: ReadOptions) -> EvidenceTable:
        """Read all agents' evidence from the question's file."""
        [table] = read_questions(path, options)
        return table

    def _generate_table(self) -> EvidenceTable:
        names = [str(agent) for agent in range(self.scene.scenario.agents)]
        kind, titles = self.question.kind, ("x", "y", "z")
        return EvidenceTable(kind, names, self.draw_evidence(), titles, group={}, line=0, notes=())

    def _read_table(self, file: str) -> EvidenceTable:
        question, agents = self.question, self.scene.scenario.agents
        options = ReadOptions(
            kind=question.kind,
            tolerance_degrees=question.tolerance_degrees,
            one_sided=question.one_sided,
            angles=question.angles,
            rename=question.rename,
            where={column: str(cell) for column, cell in question.where.items()},
            columns=question.columns,
            ignore=question.ignore,
            titles=question.titles,
        )
        table = self.parse_file(Path(file), options)
        if (count := len(table.evidence)) != agents:
            raise InvalidInput(f"{file}: it has {count} agents, not {agents}: set agents = {count}")
        return table


class ChoiceTrial(Trial):
    """Simulated evidence for a choice between labels.

    The correct answer is the label that most honest agents favour. Its error is 0, and any other
    label's is 1.
    """

    unit = ""

    @property
    def tolerance(self) -> float:
        return 0.0

    def measure_errors(self, value: Value, frames: Value | None) -> FloatArray:
        return np.full(len(self.scene.honest), float(value.result != self.truth))

    def draw_evidence(self) -> list[Any]:
        beliefs = self.scene.draw_beliefs(self.rng)
        self.measured = [{str(label): p for label, p in enumerate(row)} for row in beliefs.tolist()]
        self.truth = self._rank_labels()[0]
        return self.measured

    def falsify_evidence(self, evidence: Any, agent: int) -> Evidence:
        rival = [*self._rank_labels()[1:], "another"][0]
        if self.truth is None or not self.scene.colluders[agent].lies:
            return rival
        # A false witness keeps its confidence, as the liars of the other protocols do.
        favourite = find_favourite(evidence)
        return {**evidence, favourite: evidence[rival], rival: evidence[favourite]}

    def _rank_labels(self) -> list[str]:
        """List the labels by the number of honest agents that favour them, highest first."""
        stated = [self.measured[agent] for agent in self.scene.honest if self.measured[agent]]
        counts = Counter({label: 0 for weights in stated for label in get_weights(weights)})
        counts.update(map(find_favourite, stated))
        return [label for label, _ in counts.most_common()]


class TransactionTrial(Trial):
    """Simulated beliefs in one transaction. A liar is certain of the wrong outcome.

    The correct verdict is the one to which more honest agents lean. Any other has the error 1.
    """

    unit = ""

    @property
    def tolerance(self) -> float:
        return 0.0

    def measure_errors(self, value: Value, frames: Value | None) -> FloatArray:
        return np.full(len(self.scene.honest), float(value.result.verdict != self.truth))

    def draw_evidence(self) -> list[Any]:
        beliefs = self.scene.draw_commit_beliefs(self.rng)
        lead = np.sign(beliefs[self.scene.honest] - 0.5).sum()
        self.truth = {1: "commit", 0: "undecided", -1: "abort"}[np.sign(lead)]
        return [Transaction("land at pad 3", belief) for belief in beliefs.tolist()]

    def falsify_evidence(self, evidence: Transaction, agent: int) -> Evidence:
        return Transaction(evidence.name, 0.0 if self.truth == "commit" else 1.0)


class PointTrial(Trial):
    """Simulated measurements of a point, whose true position is uniform in a cube with side 100."""

    unit = "units"

    @property
    def tolerance(self) -> float:
        """The largest distance from the true point at which the swarm's result counts as correct.

        It is the distance to the farthest corner of the bounding box of the honest measurements.
        """
        reports = np.array([self.measured[agent].coordinates for agent in self.scene.honest])
        return float(np.linalg.norm(np.abs(reports - self.truth).max(axis=0)))

    def measure_errors(self, value: Value, frames: Value | None) -> FloatArray:
        return np.full(len(self.scene.honest), np.linalg.norm(value.result - self.truth))

    def draw_evidence(self) -> list[Any]:
        self.truth = self.rng.uniform(0, 100, 3)
        shape, per_axis = (self.scene.scenario.agents, 3), self.question.noise / math.sqrt(3)
        # A median keeps all digits of a report, so the sensor has a resolution.
        return [Point(row) for row in self.rng.normal(self.truth, per_axis, shape).round(4)]

    def falsify_evidence(self, evidence: Point, agent: int) -> Evidence:
        shift = self.question.lie / math.sqrt(len(evidence.coordinates))
        return Point(np.add(evidence.coordinates, round(shift, 4)))


class _FramedTrial(Trial):
    """Simulated measurements that depend on the robot's orientation: directions and attitudes.

    Once the swarm has agreed on frames, each agent states its measurement in its own frame. The
    swarm's result is rotated back into that frame, to be compared with the truth.
    """

    def state_evidence(self, agent: int, frames: Value | None, *, false: bool) -> Evidence | None:
        evidence: Any = super().state_evidence(agent, frames, false=false)
        if frames is None or evidence is None:
            return evidence
        if agent not in (frames.result or {}):
            return None
        if self.truth is not None:  # a file has its evidence in the agents' frames already
            evidence = self._turn(evidence, self.scene.bodies[agent])
        return dataclasses.replace(evidence, frames=frames)

    def measure_errors(self, value: Value, frames: Value | None) -> FloatArray:
        honest, bodies = self.scene.honest, self.scene.bodies
        if frames is None:
            return np.full(len(honest), self._measure_angle(value.result, Rotation.identity()))
        framed = [agent for agent in honest if agent in frames.result]
        return np.array([self._measure_angle(value.in_frame(frames, a), bodies[a]) for a in framed])

    def falsify_evidence(self, evidence: Any, agent: int) -> Evidence:
        return self._turn(evidence, _turn_about_z(self.question.lie))

    @abc.abstractmethod
    def _turn(self, evidence: Any, rotation: Rotation) -> Evidence: ...

    @abc.abstractmethod
    def _measure_angle(self, reading: Any, body: Rotation) -> float:
        """Return the angle in degrees between a result, as one robot reads it, and the truth.

        `reading` is in the robot's frame, and `body` rotates the world's frame into that frame.
        """


class DirectionTrial(_FramedTrial):
    """Simulated measurements of a direction: the horizontal bearing of a distant target."""

    def draw_evidence(self) -> list[Any]:
        self.truth = _turn_about_z(self.rng.uniform(0, 360)).apply([1, 0, 0])
        # A turn about the direction itself moves nothing, so two of three axes carry the noise.
        degrees = self.question.noise * math.sqrt(3 / 2)
        noise = draw_noise(self.scene.scenario.agents, degrees, self.rng)
        return [Direction(row, self.question.tolerance_degrees) for row in noise.apply(self.truth)]

    def _turn(self, evidence: Direction, rotation: Rotation) -> Evidence:
        return Direction(rotation.apply(evidence.vector), evidence.tolerance_degrees)

    def _measure_angle(self, reading: FloatArray, body: Rotation) -> float:
        return math.degrees(math.acos(np.clip(reading @ body.apply(self.truth), -1, 1)))


class AttitudeTrial(_FramedTrial):
    """Simulated measurements of an attitude, whose true value is a uniformly random rotation."""

    def draw_evidence(self) -> list[Any]:
        self.truth = Rotation.random(rng=self.rng)
        noise = draw_noise(self.scene.scenario.agents, self.question.noise, self.rng)
        return [Attitude(turn, self.question.tolerance_degrees) for turn in noise * self.truth]

    def _turn(self, evidence: Attitude, rotation: Rotation) -> Evidence:
        return Attitude(rotation * evidence.rotation, evidence.tolerance_degrees)

    def _measure_angle(self, reading: Rotation, body: Rotation) -> float:
        return math.degrees((reading.inv() * body * self.truth).magnitude())


class FramesTrial(Trial):
    """Simulated evidence for frames: each agent measures its rotation relative to its neighbours.

    The ground truth is the orientation of each robot's body.
    """

    lies = LINK_LIES

    def measure_errors(self, value: Value, frames: Value | None) -> FloatArray:
        return frame_errors(value.result, self.truth, self.scene.honest)

    def draw_evidence(self) -> list[Any]:
        scene, question = self.scene, self.question
        self.truth = scene.bodies
        links = measure_links(self.truth, scene.mesh.neighbours, question.noise, self.rng)
        for name, tell_lie in LINK_LIES.items():
            if liars := [
                agent for agent, kind in scene.colluders.items() if kind.joint_lie == name
            ]:
                tell_lie(links, self.truth, scene.positions, liars, self.rng)
        options = question.tolerance_degrees, question.one_sided
        return [Frames(stated, *options) if stated else None for stated in links]

    def falsify_evidence(self, evidence: Frames, agent: int) -> Evidence:
        if self.truth is not None and self.scene.colluders[agent].joint_lie in self.lies:
            return evidence  # it holds the colluders' joint lie already
        turn = _turn_about_z(self.question.lie)
        links = {neighbour: turn * link for neighbour, link in evidence.links.items()}
        return Frames(links, evidence.tolerance_degrees, evidence.one_sided)


def draw_trial(question: Question, scene: Scene, rng: np.random.Generator) -> Trial:
    """Return all agents' evidence for a question: from its file if it names one, else simulated.

    Raises `InvalidInput` if the simulator does not support the question's kind, or if the file does
    not fit the scenario.
    """
    if question.kind not in TRIALS:
        raise InvalidInput(f"question: the simulator has no sensor for the kind {question.kind}")
    return TRIALS[question.kind](question, scene, rng)


def get_weights(choice: Any) -> Mapping[str, float]:
    """Return a choice's weights by label, given a `Choice`, a dict of weights or one label."""
    return (choice if isinstance(choice, Choice) else Choice(choice)).weights


def find_favourite(choice: Any) -> str:
    """Return the first label with the greatest weight in a choice's evidence."""
    weights = get_weights(choice)
    return max(weights, key=weights.__getitem__)


def _turn_about_z(degrees: float) -> Rotation:
    return Rotation.from_rotvec([0, 0, degrees], degrees=True)
