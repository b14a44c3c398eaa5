"""The message by which neighbours exchange the certificates of a round (docs/frames-method.md)."""

import dataclasses
import hashlib
from collections.abc import Mapping

import cbor2

from tmesh.consensus.teams.rounds import MAX_VALUE_BYTES, TeamRound
from tmesh.consensus.wire.bitmasks import packed, unpacked
from tmesh.consensus.wire.encoding import array, loaded, number, octets
from tmesh.support.errors import InvalidInput

#: The first byte of a notice. No other message or radio frame begins with it.
NOTICE_TAG = b"\xb3"

#: The bytes of a shortened digest or fingerprint.
SHORT_BYTES = 16

#: The most bytes of a notice: the longest value, with thousands of signatures.
MAX_NOTICE_BYTES = 4 * MAX_VALUE_BYTES

#: The most neighbours from which one notice orders.
MAX_PROVIDERS = 16


def build_head(team_round: TeamRound) -> bytes:
    """Return the bytes with which all messages of a round begin."""
    return NOTICE_TAG + hashlib.sha256(cbor2.dumps(team_round)).digest()[:8]


@dataclasses.dataclass(frozen=True)
class Holdings:
    """A notice that lists its sender's certificates. Bit t of a bitmask stands for team t."""

    held: int = 0
    forked: int = 0  #: the teams of which the sender holds two different values
    fingerprint: bytes = b""  #: the hash of the digests of the other held teams
    digests: bytes = b""  #: those digests, if a neighbour's fingerprint differs
    orders: Mapping[int, int] = dataclasses.field(default_factory=dict)  #: teams, by provider

    def encode(self) -> bytes:
        """Encode the notice, without its head."""
        orders = [[provider, packed(teams)] for provider, teams in self.orders.items()]
        masks = packed(self.held), packed(self.forked)
        return cbor2.dumps([*masks, self.fingerprint, self.digests, orders])


@dataclasses.dataclass(frozen=True)
class Parcel:
    """A notice that carries one certificate. Its label spares the decoding of a known one."""

    team: int
    digest: bytes  #: the shortened digest of its value
    certificate: bytes

    def encode(self) -> bytes:
        """Encode the notice, without its head."""
        return cbor2.dumps([self.team, self.digest, self.certificate])


def decode_notice(data: bytes, teams: int) -> Holdings | Parcel:
    """Decode a notice in a swarm of so many `teams`. Raises `InvalidInput` for a malformed one."""

    def read_teams(mask: object) -> int:
        return number("teams", unpacked("teams", mask), below=1 << teams)

    match loaded(data, MAX_NOTICE_BYTES, fields=6 + 3 * MAX_PROVIDERS):
        case [team, bytes(digest), bytes(certificate)]:
            return Parcel(number("team", team, below=teams), digest, certificate)
        case [held, forked, fingerprint, digests, list(orders)]:
            pairs = (array("order", order, 2) for order in orders)
            return Holdings(
                read_teams(held),
                read_teams(forked),
                octets("fingerprint", fingerprint, SHORT_BYTES),
                octets("digests", digests, most=teams * SHORT_BYTES),
                {number("provider", provider): read_teams(mask) for provider, mask in pairs},
            )
    raise InvalidInput("notice: it has neither holdings nor a certificate")
