"""Other consensus protocols, simulated as baselines for T-MESH."""

from tmesh_lab.protocols.ben_or import BenOr
from tmesh_lab.protocols.flooded_sum import FloodedSum
from tmesh_lab.protocols.fpc import Fpc
from tmesh_lab.protocols.game import KINDS, Game
from tmesh_lab.protocols.means import GeodesicGossip, LinearGossip, Wmsr
from tmesh_lab.protocols.opinions import ApproximateMajority, ThreeMajority, Voter
from tmesh_lab.protocols.protocol import Ending, Protocol
from tmesh_lab.protocols.quorums import HotStuff2, Pbft
from tmesh_lab.protocols.snow import Snowball, Snowflake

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
