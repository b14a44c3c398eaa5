"""What the bridge remembers of a resource's last result, in the folder of its node."""

import dataclasses
import json
from pathlib import Path
from typing import Self

from tmesh.consensus.finality import Certificate
from tmesh.node.home import Home
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh.support.files import named, write_text


@dataclasses.dataclass(frozen=True)
class LastResult:
    """The certificate of a resource's last result, and the ROS time of its first publication."""

    certificate: Certificate
    time: float
    #: The highest number of any result so far.
    highest: int

    @classmethod
    def load(cls, folder: Path, resource: str) -> Self | None:
        """Read the last result, if there is one.

        Raises `FileError`, or `InvalidInput` if the file is damaged or of another swarm.
        """
        if not (path := _find_path(folder, resource)).exists():
            return None
        with named(path):
            data = path.read_bytes()
        try:
            fields = json.loads(data)
            certificate = Certificate.decode(bytes.fromhex(fields["certificate"]))
            Home(folder).swarm.verify(certificate)
            if not (time := checks.real("time", fields["time"], 0)) < 2**31:
                raise InvalidInput("its time fits no stamp")
            return cls(certificate, time, checks.integer("highest", fields["highest"]))
        except (ValueError, KeyError, TypeError, RecursionError) as error:
            raise InvalidInput(f"{path} holds no result of this swarm: {error}") from None

    def save(self, folder: Path, resource: str) -> None:
        """Replace the stored result durably. Raises `FileError`."""
        fields = vars(self) | {"certificate": self.certificate.encoded.hex()}
        write_text(_find_path(folder, resource), json.dumps(fields) + "\n")


def _find_path(folder: Path, resource: str) -> Path:
    return folder / "ros" / f"{resource}.json"
