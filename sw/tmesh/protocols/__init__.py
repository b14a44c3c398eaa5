"""Other consensus protocols, simulated as baselines for T-MESH."""

from tmesh.protocols.ben_or import BenOr
from tmesh.protocols.flooded_sum import FloodedSum
from tmesh.protocols.fpc import Fpc
from tmesh.protocols.game import KINDS, Game
from tmesh.protocols.means import GeodesicGossip, LinearGossip, Wmsr
from tmesh.protocols.opinions import ApproximateMajority, ThreeMajority, Voter
from tmesh.protocols.protocol import Ending, Protocol
from tmesh.protocols.quorums import HotStuff2, Pbft
from tmesh.protocols.snow import Snowball, Snowflake

#: The baseline protocols by name.
PROTOCOLS: dict[str, type[Protocol]] = {
    protocol.name: protocol
    for protocol in (
        FloodedSum,
        LinearGossip,
        GeodesicGossip,
        Wmsr,
        Voter,
        ThreeMajority,
        ApproximateMajority,
        Snowflake,
        Snowball,
        Fpc,
        BenOr,
        Pbft,
        HotStuff2,
    )
}

__all__ = ["KINDS", "PROTOCOLS", "Ending", "Game", "Protocol"]
