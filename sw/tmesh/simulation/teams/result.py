"""The result of a simulated round of teams."""

import dataclasses
import functools
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.consensus.finality import ValueCertificate
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.teams.glued_frames import GluedFrames
from tmesh.core.numeric import FloatArray
from tmesh.node.gluing import GENESIS_FILE
from tmesh.simulation.network import Partition
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh.support.files import named, replacing


class GluedView(NamedTuple):
    """The frames of the honest agents that hold the same certified values."""

    since: Mapping[int, float]  #: when each of these agents got the last of them
    glued: GluedFrames


@dataclasses.dataclass(frozen=True, eq=False)
class TeamResult:
    """The result of `tmesh.run` for a scenario with teams. Times are in simulated seconds."""

    device: str
    seed: int
    genesis: Genesis  #: it lists the teams, and `tmesh.glue` takes it as the swarm
    certificates: tuple[ValueCertificate, ...]  #: one of each value that an agent holds, by team
    glued: GluedFrames  #: the gluing of all of them
    #: The commonest views when each partition healed, and at the end. It has none without `spread`.
    views: Mapping[float, tuple[GluedView, ...]]
    #: When each honest member got its team's certificate, by prefix and agent.
    certified_at: Mapping[str, Mapping[int, float]]
    decided: float  #: the share of the awaited certificates that reached the honest agents
    seconds: float  #: until the last of them did, or else until the run was stopped
    bytes: int  #: sent by all agents
    received: float  #: the mean bytes that reached an agent, with headers
    liars: Mapping[int, str]  #: the kind of each Byzantine agent
    captured: tuple[str, ...]  #: the prefixes of the captured teams
    weaknesses: tuple[str, ...]  #: the thin overlaps and fragile teams of the cover
    operations: dict[str, int]  #: the commands that passed through each block of the core
    host_operations: dict[str, int]  #: those among them that the device left to the host
    cycles: int | None  #: of the device, if it counts them
    truth: Rotation | None  #: the true frames, unless the evidence came from a file
    positions: FloatArray  #: (agents, 2)
    links: tuple[tuple[int, int], ...]
    partitions: tuple[Partition, ...]
    fusions: int = 0  #: the distinct sets of reports that the teams fused
    searches: int = 0  #: those among them in which the host searched for frames

    @property
    def honest(self) -> list[int]:
        """The agents that are not Byzantine."""
        return [agent for agent in range(len(self.positions)) if agent not in self.liars]

    @property
    def judged(self) -> list[int]:
        """The honest agents outside the captured teams."""
        captured = (team for team in self.genesis.teams if team.prefix in self.captured)
        return sorted(set(self.honest).difference(*(team.agents for team in captured)))

    @functools.cached_property
    def errors(self) -> FloatArray:
        """The degrees from the truth of each `judged` agent in a part, each aligned by itself."""
        errors = [np.zeros(0)]
        for part in range(self.glued.parts.max() + 1):
            agents = [agent for agent in self.judged if self.glued.parts[agent] == part]
            frames = {agent: self.glued.local_frames[agent] for agent in agents}
            if self.truth is not None:
                errors.append(frame_errors(frames, self.truth, agents))
        return np.concatenate(errors)

    def find_first_frames(self) -> dict[int, tuple[float, ValueCertificate]]:
        """Return when each honest agent first held a certified, backed frame, and by what."""
        first = dict[int, tuple[float, ValueCertificate]]()
        for certificate in self.certificates:
            has_frames = certificate.backed and certificate.verdict.kind == "frames"
            times = self.certified_at[self.genesis.find_prefix(certificate.resource)]
            for agent in times.keys() & (certificate.verdict.answer.frames if has_frames else ()):
                if agent not in first or times[agent] < first[agent][0]:
                    first[agent] = times[agent], certificate
        return first

    def count_framed(self, time: float) -> int:
        """Count the honest agents that held a certified, backed frame at a `time`."""
        return sum(since <= time for since, _ in self.find_first_frames().values())

    def save_certificates(self, folder: str | Path) -> None:
        """Write the genesis and the certificates for `tmesh glue`, in place of an earlier run's.

        Two runs can share a genesis. Their certificates together would prove each team captured.
        """
        folder = Path(folder)
        with named(folder):
            for earlier in folder.glob("simulated-*.cert"):
                earlier.unlink()
        files = {GENESIS_FILE: self.genesis.encoded}
        for number, certificate in enumerate(self.certificates):
            files[f"simulated-{number}.cert"] = certificate.encoded
        for name, data in files.items():
            with replacing(folder / name) as new:
                new.write_bytes(data)

    def to_dict(self) -> dict[str, Any]:
        """Return the figures of the run as JSON values."""
        plain = "device seed decided seconds bytes received operations host_operations cycles"
        has_errors = len(self.errors) > 0
        return {name: getattr(self, name) for name in plain.split()} | {
            "agents": len(self.positions),
            "fusions": self.fusions,
            "searches": self.searches,
            "liars": {str(agent): kind for agent, kind in self.liars.items()},
            "teams": {team.prefix: list(team.agents) for team in self.genesis.teams},
            "captured": list(self.captured),
            "weaknesses": list(self.weaknesses),
            "error": float(np.sqrt(np.mean(self.errors**2))) if has_errors else None,
            "worst_error": float(self.errors.max()) if has_errors else None,
            "views": [
                {"time": time, "agents": sorted(view.since), "digest": view.glued.digest.hex()}
                for time, views in self.views.items()
                for view in views
            ],
            "glued": self.glued.to_dict(),
        }

    def __repr__(self) -> str:
        return f"TeamResult(decided={self.decided}, glued={self.glued})"
