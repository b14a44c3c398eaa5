"""Converting results into this robot's frame, and warning of evidence that did not count."""

import contextlib
import dataclasses

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.fusion import KINDS, Value
from tmesh.fusion.kinds import Evidence
from tmesh.fusion.plain import describe_evidence
from tmesh.node.members import Swarm
from tmesh.node.storage.archive import Archive
from tmesh.support.errors import InvalidInput

#: The kinds whose values name agents, each with the subject of a warning.
_NUMBERED_KINDS = {"map": "the map is", "trail": "the map is", "frames": "the frames are"}


class OwnFrame:
    """Converts results from the swarm's common frame into the frame of the robot numbered `agent`.

    The swarm's agreed frames list one rotation for each agent number. After a change of members, a
    number may belong to another robot. This class therefore refuses frames that were decided before
    this robot got its number.
    """

    def __init__(self, swarm: Swarm, archive: Archive, agent: int) -> None:
        self._swarm, self._archive, self._agent = swarm, archive, agent

    def check_evidence(self, evidence: Evidence | None) -> None:
        """Raise `InvalidInput` if `evidence` uses a common frame that predates this robot.

        A common frame lists one rotation for each agent number. If this robot got its number after
        that frame was decided, the rotation under that number is not this robot's.
        """
        frames = getattr(evidence, "frames", None)
        if frames is not None and self._is_of_another_robot(frames):
            raise InvalidInput("frames: they are of the members before; decide frames again")

    def localise(
        self, certificate: ValueCertificate, evidence: Evidence | None = None
    ) -> ValueCertificate:
        """Express a certified result, such as a direction, in this robot's own frame.

        Returns a copy of `certificate` with the converted result in the field `own_value`. The
        conversion needs a result in a common frame, and this robot's rotation against that frame.
        If either is missing, the certificate is returned unchanged.
        """
        certified = self._archive.find_frames(get_frames_digest(certificate.verdict))
        frames = certified.verdict if certified else getattr(evidence, "frames", None)
        if frames is not None and not self._is_of_another_robot(frames):
            with contextlib.suppress(InvalidInput):
                own_value = certificate.verdict.in_frame(frames, self._agent)
                return dataclasses.replace(certificate, own_value=own_value)
        return certificate

    def _is_of_another_robot(self, frames: Value) -> bool:
        certified = self._archive.find_frames(frames.digest) if self._swarm.earlier else None
        if certified is None:
            return False
        keys, me = self._swarm.geneses[self._swarm.find_generation(certified)].keys, self._agent
        return me >= len(keys) or keys[me] != self._swarm.genesis.keys[me]


def warn_of_renumbering(
    certificate: Certificate, swarm: Swarm, origin: int | None = None
) -> Certificate:
    """Add a warning if a value names agents by numbers that other robots now have.

    `origin` is the genesis that first locked the value. Later members may have certified it.
    """
    if not (swarm.earlier and isinstance(certificate, ValueCertificate)):
        return certificate
    subject = _NUMBERED_KINDS.get(certificate.verdict.kind)
    if subject is None or not any(_list_moved(swarm, old) for old in range(swarm.generation)):
        return certificate
    generation = swarm.find_generation(certificate)  # costly, since it checks the signatures
    if origin is not None:
        generation = min(generation, origin)
    moved = ", ".join(map(str, _list_moved(swarm, generation)))
    warning = f"{subject} of earlier members; other robots now have the numbers {moved}"
    if not moved or warning in certificate.warnings:
        return certificate
    return dataclasses.replace(certificate, warnings=(*certificate.warnings, warning))


def _list_moved(swarm: Swarm, generation: int) -> list[int]:
    """List the numbers of an earlier genesis that now belong to other robots."""
    old, new = swarm.geneses[generation].keys, swarm.genesis.keys
    return [number for number in range(min(len(old), len(new))) if old[number] != new[number]]


def find_mismatch(verdict: Value, evidence: Evidence | None) -> tuple[str, ...]:
    """Return a warning if the fusion ignored this robot's `evidence` as incompatible.

    Evidence is incompatible if its kind, name, dimension or common frame differs from that of
    the swarm's `verdict`. The result is a tuple with one warning, or an empty tuple.
    """
    if evidence is None:
        return ()
    kind = describe_evidence(evidence).get("kind", "choice")
    frames = getattr(evidence, "frames", None)
    if verdict.kind != kind:
        cause = f"the value is of the kind {verdict.kind or 'none'}, not {kind}"
    elif mismatch := KINDS[kind].explain_mismatch(verdict.answer, evidence):
        cause = mismatch
    elif get_frames_digest(verdict) == (frames.digest if frames else b""):
        return ()
    elif frames is None:
        cause = "most witnesses referred to frames, and the value is in their common frame"
    else:
        cause = "most witnesses did not refer to these frames"
    return (f"{cause}; this evidence did not count",)


def get_frames_digest(verdict: Value) -> bytes:
    """Return the digest of the agreed frames in which `verdict` is expressed.

    Returns empty bytes if the verdict refers to no agreed frames.
    """
    return getattr(verdict.answer, "frames_digest", b"")
