"""The swarm simulator: scenarios, their agents in simulated time, and the results of runs."""

from tmesh.swarm.linear import linear
from tmesh.swarm.question import Question
from tmesh.swarm.result import Result
from tmesh.swarm.runner import run
from tmesh.swarm.scenario import Scenario
from tmesh.swarm.section_result import Answer, SectionResult

__all__ = ["Answer", "Question", "Result", "Scenario", "SectionResult", "linear", "run"]
