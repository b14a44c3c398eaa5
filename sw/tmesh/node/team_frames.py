"""The frames that an agent's own teams have certified."""

import dataclasses
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Self

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.node.replies import describe_result, parse_certificate

if TYPE_CHECKING:
    from scipy.spatial.transform import Rotation


@dataclasses.dataclass(frozen=True)
class TeamFrames:
    """The result of `tmesh.Node.certify_frames`. Each mapping goes by the teams' prefixes."""

    certificates: Mapping[str, Certificate]
    #: After a timeout, the likely reason why each other team of the agent has no certificate yet.
    pending: Mapping[str, str]
    #: The teams that had certified this round before the call. Their frames are not new: they come
    #: from earlier links, whichever ones the call gave.
    already_decided: tuple[str, ...] = ()

    @property
    def frames(self) -> dict[str, dict[int, "Rotation"]]:
        """Each team's frames by agent, if they are backed. Each team has its own common frame."""
        return {
            prefix: each.value
            for prefix, each in self.certificates.items()
            if isinstance(each, ValueCertificate) and each.verdict.kind == "frames"
            if each.backed and each.value
        }

    def to_dict(self) -> dict[str, Any]:
        """Return the reply of the control socket (docs/socket.md)."""
        results = {prefix: describe_result(each) for prefix, each in self.certificates.items()}
        return {
            "already_decided": list(self.already_decided),
            "certificates": results,
            "pending": dict(self.pending),
        }

    @classmethod
    def from_dict(cls, fields: Mapping[str, Any]) -> Self:
        """Rebuild a result from the output of `to_dict`."""
        results = fields["certificates"].items()
        certificates = {prefix: parse_certificate(each) for prefix, each in results}
        return cls(certificates, fields["pending"], tuple(fields.get("already_decided", ())))
