"""The host's client for the engine's sweep unit, which runs the gossip for a common frame.

The unit keeps the mesh links in on-chip memory. For each link in turn, it mixes the qubits of the
two linked agents.
"""

from collections.abc import Iterator

import numpy as np
import numpy.typing as npt

from tmesh.core.geometry.client import LINKS_PER_COMMAND
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import AXES, COUPLINGS
from tmesh.core.isa.requests import Request, Send
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh_legacy.sweeps.unit_model import fits_qubit, pack_qubits, unpack_qubits

Records = npt.NDArray[np.void]


#: This many packets bound the memory of an exchange.
PACKETS_PER_EXCHANGE = 1 << 16


class SweepClient:
    """A client that runs `tmesh.Device.run_sweeps` on the engine's sweep unit.

    It remembers which links the unit holds, to avoid sending them again. `f` is the number of
    fraction bits. `agents` and `links` are the unit's capacities, as the engine reports them.
    """

    def __init__(self, send: Send, f: int, agents: int, links: int) -> None:
        self._send, self._f = send, f
        self._max_agents, self._max_links = agents, links
        #: A copy of the first rows of the unit's link memory: two agents and a quaternion each.
        self._resident = np.zeros((0, 6), dtype=np.int64)

    def run_sweeps(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> IntArray | None:
        """Run gossip sweeps on the engine's sweep unit, and return the agents' new `states`.

        `states` holds three qubits for each agent, one for each axis of the common frame. A sweep
        visits all `links`, and partially swaps the two linked agents' qubits, axis by axis. Each
        row of `couplings` gives one sweep's swap strength, as the cosine and sine of an angle.

        Returns None if the unit cannot hold the operands: too many agents, numbers out of range, or
        not three qubits per agent. It also returns None if a step overflowed, or gave a state whose
        trace is too far from 1.
        """
        qubits = pack_qubits(states, self._f)
        if not (
            states.shape[1] == AXES
            and len(states) <= self._max_agents
            and fits_qubit(qubits, self._f)
            and np.array_equal(unpack_qubits(qubits, self._f), states)
            and np.abs(couplings).max(initial=0) <= 1 << self._f
            and np.abs(links.rotations).max(initial=0) < 2 << self._f
        ):
            return None
        # The transfer may fail half-way, and the links of the unit are unknown then.
        resident, self._resident = self._resident, self._resident[:0]
        rows = np.column_stack([links.pairs, links.rotations])
        parts = [rows[at : at + self._max_links] for at in range(0, len(rows), self._max_links)]
        first_loads, loaded = _plan_loads(parts, resident)
        addresses = np.arange(len(states) * AXES)
        body = _build_body(Command.WRITE_QUBIT, qubit=qubits.reshape(-1, 3))
        requests = [
            Request(Command.WRITE_QUBIT, addresses, body),
            *_plan_sweeps(parts, first_loads, _plan_loads(parts, loaded)[0], couplings),
            Request(Command.READ_QUBIT, addresses),
        ]
        skipped = 0
        for group in _group_requests(requests):
            for request, (replies, _) in zip(group, self._send(group), strict=True):
                if request.command == Command.SWEEP:
                    skipped += int(replies["skipped"].sum())
        self._resident = loaded if len(couplings) else resident
        if skipped:
            return None
        return unpack_qubits(replies["qubit"].astype(np.int64), self._f).reshape(states.shape)


def _plan_loads(parts: list[IntArray], resident: IntArray) -> tuple[list[Request], IntArray]:
    """Plan the requests that write mesh links into the link memory of the engine's sweep unit.

    `parts` holds the links in chunks, which are loaded one after another. `resident` is what the
    memory holds at the start. A link is written only if its address does not hold it already.
    Returns one request for each chunk, and what the memory holds at the end.
    """
    loads = []
    for rows in parts:
        differs = np.ones(len(rows), dtype=np.bool_)
        differs[: len(resident)] = np.any(rows[: len(resident)] != resident[: len(rows)], axis=1)
        body = _build_body(Command.WRITE_LINK, agents=rows[differs, :2], rotation=rows[differs, 2:])
        loads.append(Request(Command.WRITE_LINK, np.flatnonzero(differs), body))
        resident = np.concatenate([rows, resident[len(rows) :]])
    return loads, resident


def _plan_sweeps(
    parts: list[IntArray], loads: list[Request], reloads: list[Request], couplings: IntArray
) -> Iterator[Request]:
    """Yield the engine requests for a series of sweeps, each a gossip pass over all mesh links.

    Each row of `couplings` gives one sweep's mixing strength, as the cosine and sine of an angle.

    `parts` holds the links, in chunks that fit the engine's link memory. A chunk is loaded by one
    request, which writes only the links that differ from the memory's contents. The memory starts
    with different contents in the first sweep, which uses the requests in `loads`. Later sweeps use
    those in `reloads`.
    """
    for start in range(0, len(couplings), COUPLINGS):
        body = _build_body(Command.WRITE_COUPLING, coupling=couplings[start : start + COUPLINGS])
        sweeps = np.arange(len(body))
        yield Request(Command.WRITE_COUPLING, sweeps, body)
        # Links that exceed the memory pass through it part by part, once in each sweep.
        for turn in sweeps.reshape(len(sweeps) if len(parts) > 1 else 1, -1):
            for rows, load in zip(parts, loads, strict=True):
                stride = -(-LINKS_PER_COMMAND // len(rows))
                firsts = turn[::stride]
                lasts = np.minimum(firsts + stride - 1, turn[-1])
                body = _build_body(Command.SWEEP, first=firsts, last=lasts)
                yield load
                yield Request(Command.SWEEP, np.full(len(body), len(rows) - 1), body)
            loads = reloads


def _group_requests(requests: list[Request]) -> Iterator[list[Request]]:
    """Split engine `requests` into groups of about `PACKETS_PER_EXCHANGE` packets.

    Sending one group at a time limits the host's memory use.
    """
    group, count = list[Request](), 0
    for request in requests:
        if count >= PACKETS_PER_EXCHANGE:
            yield group
            group, count = [], 0
        group.append(request)
        count += len(request.arguments)
    yield group


def _build_body(command: Command, **fields: IntArray) -> Records:
    body = np.zeros(len(next(iter(fields.values()))), dtype=command.spec.body)
    for name, values in fields.items():
        body[name] = values
    return body
