"""A yardstick for the radio relay: a scheduler that knows what every agent holds.

It sends the same openings and single votes, without a collision, a status or a timer. Time passes
in slots of one frame. In each, it greedily picks senders that share no neighbour. It is no proven
optimum.
"""

from collections import Counter
from typing import NamedTuple

from tmesh.consensus.finality.slot import Deciders
from tmesh.consensus.wire.bitmasks import bits
from tmesh.simulation.network import RadioNetwork
from tmesh.simulation.swarm.world import SwarmWorld

#: The phases of a decision.
_OPENINGS, _ATTESTATIONS, _COMMITS = _PHASES = range(3)

#: The bytes of a frame's own head, of a vote, of an opening without links, and of each link.
_HEAD_BYTES = 48
_VOTE_BYTES = 66
_OPENING_BYTES = 71
_LINK_BYTES = 9.5

#: The payload of a slot. Fuller frames would lengthen each hop.
_SLOT_BYTES = 720

#: In the choice of a sender, each neighbour counts with up to this many wanted items of a phase.
_COUNTED_ITEMS = 6


class _Seat(NamedTuple):
    agent: int
    team: Deciders


#: For each seat and phase, the bitmask of the authors whose items it holds.
_Holdings = dict[_Seat, list[int]]


class IdealSchedule:
    """Schedules one round of frames in the swarm `world`."""

    def __init__(self, world: SwarmWorld) -> None:
        assert isinstance(world.network, RadioNetwork)
        self._profile = world.network.radio.profile
        self._near = world.genesis.neighbours
        teams = [team.deciders for team in world.genesis.teams] or [world.genesis.deciders[""]]
        self._peers = {
            _Seat(agent, team): [
                _Seat(peer, team) for peer in bits(self._near[agent] & team.members)
            ]
            for team in teams
            for agent in bits(team.members)
        }
        self._held: _Holdings = {seat: [1 << seat.agent, 0, 0] for seat in self._peers}

    def run(self) -> tuple[float, float]:
        """Return the seconds until all hold their certificates, and the mean agent's kB."""
        slots = 0
        received = 0.0
        usable = arrived = self._copy_holdings()
        while not all(map(self._is_done, self._held)):
            received += self._fill_slot(usable)
            self._sign_votes()
            usable = arrived  # an agent needs one slot to react
            arrived = self._copy_holdings()
            slots += 1
        profile = self._profile
        microseconds = profile.compute_airtime(_SLOT_BYTES) + profile.sensing + profile.turnaround
        return slots * microseconds / 1e6, received / len(self._near) / 1e3

    def _copy_holdings(self) -> _Holdings:
        return {seat: list(held) for seat, held in self._held.items()}

    def _has_enough(self, seat: _Seat, phase: int) -> bool:
        needed = seat.team.size if phase == _OPENINGS else seat.team.quorum
        return self._held[seat][phase].bit_count() >= needed

    def _is_done(self, seat: _Seat) -> bool:
        return self._has_enough(seat, _OPENINGS) and self._has_enough(seat, _COMMITS)

    def _sign_votes(self) -> None:
        for seat, held in self._held.items():
            if self._has_enough(seat, _OPENINGS):
                held[_ATTESTATIONS] |= 1 << seat.agent
                held[_COMMITS] |= self._has_enough(seat, _ATTESTATIONS) << seat.agent

    def _fill_slot(self, usable: _Holdings) -> float:
        """Send the frames of one slot, and return the bytes that all agents receive."""
        wanted = {seat: self._list_wanted(seat, usable[seat]) for seat in self._held}
        gains = {
            seat: sum(min(authors.bit_count(), _COUNTED_ITEMS) for _, authors in wishes)
            for seat, wishes in wanted.items()
            if wishes
        }
        busy = 0
        received = 0.0
        for seat in sorted(gains, key=gains.__getitem__, reverse=True):
            near = self._near[seat.agent]
            if not busy & (near | 1 << seat.agent):
                busy |= near | 1 << seat.agent
                size = self._send_frame(seat, wanted[seat])
                received += (size + self._profile.header_bytes) * near.bit_count()
        return received

    def _list_wanted(self, seat: _Seat, usable: list[int]) -> list[tuple[int, int]]:
        """List each phase with the authors that a neighbour needs from this seat."""
        return [
            (phase, authors)
            for phase in _PHASES
            for peer in self._peers[seat]
            if (authors := usable[phase] & ~self._held[peer][phase])
            and not self._has_enough(peer, phase)
        ]

    def _send_frame(self, seat: _Seat, wishes: list[tuple[int, int]]) -> float:
        """Deliver the earliest and most wanted items that fit a slot. Return their bytes."""
        demand = Counter((phase, author) for phase, authors in wishes for author in bits(authors))
        size: float = _HEAD_BYTES
        for phase, author in sorted(demand, key=lambda item: (item[0], -demand[item])):
            links = len(self._peers[_Seat(author, seat.team)])
            more = _OPENING_BYTES + _LINK_BYTES * links if phase == _OPENINGS else _VOTE_BYTES
            if size + more <= _SLOT_BYTES:
                size += more
                for peer in self._peers[seat]:
                    self._held[peer][phase] |= 1 << author
        return size
