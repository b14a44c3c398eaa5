"""The result of a gluing, and its form in JSON."""

import dataclasses
import functools
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Self

import numpy as np
import numpy.typing as npt

from tmesh.consensus.finality.slot import Slot
from tmesh.core.numeric import BoolArray, IntArray

if TYPE_CHECKING:
    from scipy.spatial.transform import Rotation


@dataclasses.dataclass(frozen=True, eq=False)
class GluedFrames:
    """The result of `tmesh.glue`, for the n agents of a swarm.

    It is verified, but not certified: a further team's certificate can refine it.
    """

    parts: IntArray  #: (n,): each agent's part, by descending size; −1 for none
    #: n rotations, from the frame of the part's lowest agent into each agent's.
    local_frames: "Rotation"
    #: (n,): why an agent is not in part 0. It is ``"uncertified"`` if no glued section has it,
    #: ``"disputed"`` if its teams disagree or its only one is contradicted, and ``"disconnected"``
    #: if it is in another part, or would be alone in one.
    reasons: npt.NDArray[np.str_]
    ambiguous: bool  #: whether the teams of part 0 could be turned grossly otherwise
    settled: bool  #: whether their rotations had stopped moving when the refinement ended
    digest: bytes  #: the SHA-256 of `sections`, the parts, the frames and both flags
    sections: Mapping[Slot, bytes]  #: the digest of each glued value, by its slot
    #: Why each other team is left out, by its prefix: ``"missing"``, ``"unbacked"``, or
    #: ``"captured"`` if it certified two different values.
    omitted: Mapping[str, str]
    rejected: Mapping[int, str]  #: why a certificate was not used, by its place in the input
    operations: dict[str, int]  #: the commands that passed through each block of the core
    host_operations: dict[str, int]  #: those among them that the device left to the host
    #: The prefixes of the teams that alone join two sides of a part. If one of them is captured, it
    #: can turn those sides against each other unnoticed. With a resilience, there are none.
    cut_teams: tuple[str, ...] = ()
    #: The pairs of teams that their overlap does not link, because its agents take two sides,
    #: there or in another overlap, and no triangle of teams confirms the larger one.
    contested: tuple[tuple[str, str], ...] = ()
    #: Whether over a third of the frames of part 0 come only from teams whose own are unchecked.
    unchecked: bool = False
    fallback: str = ""  #: why `model` has computed in the device's place, as in `Fused.fallback`

    @property
    def granted(self) -> BoolArray:
        """The agents (n,) of part 0."""
        return np.asarray(self.parts == 0)

    @functools.cached_property
    def frames(self) -> "Rotation":
        """The `local_frames` of part 0, and the identity for each other agent."""
        quaternions = self.local_frames.as_quat(scalar_first=True)
        return convert_rays(np.where(self.granted[:, None], quaternions, np.eye(1, 4)))

    @property
    def backed(self) -> bool:
        """Whether there are frames, which have settled, and are neither ambiguous nor unchecked."""
        return self.settled and not (self.ambiguous or self.unchecked) and bool(self.granted.any())

    def list_part_sizes(self) -> list[int]:
        """Count the agents of each part."""
        return np.bincount(self.parts[self.parts >= 0]).tolist()

    def to_dict(self) -> dict[str, Any]:
        """Return the fields as JSON values. A frame is a quaternion [w, x, y, z]."""
        return {
            "digest": self.digest.hex(),
            "backed": self.backed,
            "ambiguous": self.ambiguous,
            "settled": self.settled,
            "unchecked": self.unchecked,
            "sections": [
                {"resource": Slot(slot.resource).name, "number": slot.number, "digest": value.hex()}
                for slot, value in self.sections.items()
            ],
            "omitted": dict(self.omitted),
            "rejected": {str(place): reason for place, reason in self.rejected.items()},
            "parts": self.parts.tolist(),
            "reasons": self.reasons.tolist(),
            "local_frames": self.local_frames.as_quat(canonical=True, scalar_first=True).tolist(),
            "operations": self.operations,
            "host_operations": self.host_operations,
            "fallback": self.fallback,
            "cut_teams": list(self.cut_teams),
            "contested": [list(pair) for pair in self.contested],
        }

    @classmethod
    def from_dict(cls, fields: Mapping[str, Any]) -> Self:
        """Rebuild a result from the output of `to_dict`."""
        return cls(
            parts=np.array(fields["parts"], np.int64),
            local_frames=convert_rays(fields["local_frames"]),
            reasons=np.array(fields["reasons"]),
            ambiguous=fields["ambiguous"],
            settled=fields["settled"],
            digest=bytes.fromhex(fields["digest"]),
            sections={
                Slot(section["resource"], section["number"]): bytes.fromhex(section["digest"])
                for section in fields["sections"]
            },
            omitted=fields["omitted"],
            rejected={int(place): reason for place, reason in fields["rejected"].items()},
            operations=fields["operations"],
            host_operations=fields["host_operations"],
            cut_teams=tuple(fields.get("cut_teams", ())),  # a stored gluing of 0.9.0 lacks both
            contested=tuple((first, second) for first, second in fields.get("contested", ())),
            unchecked=fields.get("unchecked", False),
            fallback=fields.get("fallback", ""),
        )

    def __repr__(self) -> str:
        sizes = self.list_part_sizes()
        return f"<GluedFrames {self.digest.hex()[:16]}: parts of {sizes}, backed={self.backed}>"


def describe_cut_teams(prefixes: Sequence[str]) -> str:
    """Warn of the teams that alone join two sides of a swarm."""
    subject = f"each of {', '.join(prefixes)}" if len(prefixes) > 1 else prefixes[0]
    return f"{subject} alone joins two parts of the swarm, and can turn them unnoticed if captured"


def convert_rays(quaternions: npt.ArrayLike) -> "Rotation":
    """Convert quaternions [w, x, y, z] of any length into a SciPy `Rotation`."""
    from scipy.spatial.transform import Rotation

    return Rotation.from_quat(np.array(quaternions, np.float64), scalar_first=True)
