"""Fetches the operands of commands on stored states: parses a packet, and reads its states."""

from typing import Any

from amaranth import Cat, Const, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa import packets
from tmesh.core.isa.commands import ROUNDS, Argument
from tmesh.core.isa.packets import INTEGER, Status
from tmesh_hw.layouts import TAG, place_layout, word_layout
from tmesh_legacy.hw.resident.resident import read_latency
from tmesh_legacy.hw.rounds.integers import Integers
from tmesh_legacy.hw.rounds.scoreboard import Scoreboard

#: The command of a round: one bit for each, by name.
KIND = data.StructLayout({command.name: 1 for command in ROUNDS})

#: The header of a round.
START = data.StructLayout({"kind": KIND, "tag": TAG, "argument": INTEGER})


def place_of(address: ValueLike, config: CoreConfig) -> data.View:
    """Return the memory bank and row that hold the state of the agent at `address`.

    Each lane has one bank, so a core with one lane always gets bank 0.
    """
    (row, bank), layout = packets.place(address), place_layout(config.rows)
    rows, banks = layout["row"].width, layout["bank"].width
    bank = bank[:banks] if config.gossip_lanes > 1 else Const(0, banks)
    return data.View(layout, Cat(row[:rows], bank))


def round_layout(config: CoreConfig) -> data.StructLayout:
    """Return the layout of a parsed engine command that reads stored states, such as UPDATE.

    The layout includes the states that were read, as Bloch vectors: `own` is the first, `other` the
    last, and `total` their sum. The field `asked` holds the command's options, such as the number
    of states to read after the first. The parser reports a malformed packet in the field `status`,
    and the command is executed only if that is OK.
    """
    vector = data.ArrayLayout(signed(config.f + 2), 3)
    count_bits = packets.ROUND["others"]
    return data.StructLayout(
        {
            "kind": KIND,
            "tag": TAG,
            "status": Status,
            "asked": data.StructLayout(packets.ROUND),
            "own_place": place_layout(config.rows),
            "other_place": place_layout(config.rows),
            "own": vector,
            "other": vector,
            "total": data.ArrayLayout(signed(config.f + 2 + count_bits), 3),
        }
    )


class OperandFetch(wiring.Component):
    """Parses a command such as UPDATE, and reads and sums the agents' states that it names.

    It reads one state per cycle, but waits if an earlier command has yet to write that state. A
    malformed packet is passed on with an error status, so replies keep their order. Parsing of the
    next packet may begin early, but its first read waits until the current command has been output.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    start: stream of packet headers, each with the command, its tag and the first state's address
    i: stream of the words of the packet's body, if the command has one; all are consumed
    read: a request to the state memory, with the address `place` and a `valid` bit
    r: the state that was read, after the memory's fixed latency
    release: the caller pulses it each time a command writes its result to the state memory
    waits: high while a read waits for an earlier command to write its state
    busy: a command has started, and has not been output yet
    o: stream of parsed commands, each with its first state, its last state and the sum of all. A
       payload stays for a cycle after it is taken.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        place = place_layout(config.rows)
        # One claim per round in the divider, and two for the round that is being fetched.
        self._scoreboard = Scoreboard(rows=config.rows, claims=config.rounds + 2)
        super().__init__(
            {
                "start": In(stream.Signature(START)),
                "i": In(stream.Signature(word_layout(config.link))),
                "read": Out(data.StructLayout({"place": place, "valid": 1})),
                "r": In(data.ArrayLayout(signed(config.f + 2), 3)),
                "release": In(1),
                "waits": Out(1),
                "busy": Out(1),
                "o": Out(stream.Signature(round_layout(config))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.scoreboard = scoreboard = self._scoreboard
        # Places to read, then those to claim; `last` ends the round.
        flags = dict.fromkeys(("reads", "claims", "first", "last", "valid"), 1)
        entry = data.StructLayout({"place": self.read.place.shape(), **flags})
        coming, reading = (Signal(entry, name=name) for name in ("coming", "reading"))
        # States of a round are in the sums until it leaves.
        occupied, held, moves = Signal(), Signal(), Signal()
        m.d.comb += [
            self.waits.eq(reading.valid & reading.reads & scoreboard.conflict),
            held.eq(self.waits | (reading.valid & reading.first & occupied)),
            moves.eq(coming.valid & ~held & (scoreboard.room | ~coming.claims)),
            scoreboard.place.eq(coming.place),
            scoreboard.compares.eq(moves & coming.reads),
            scoreboard.claims.eq(moves & coming.claims),
            scoreboard.release.eq(self.release),
            self.read.place.eq(reading.place),
            self.read.valid.eq(reading.valid & reading.reads),
        ]
        with m.If(~held):
            m.d.sync += [reading.eq(coming), reading.valid.eq(moves)]
        with m.If(moves):
            m.d.sync += coming.valid.eq(0)
        packet, inside = self._take_packet(m, coming, moves | ~coming.valid)
        m.d.comb += self.busy.eq(inside | coming.valid | reading.valid | occupied)

        o = self.o.payload
        with m.If(moves & coming.last):
            m.d.sync += [o[name].eq(packet[name]) for name, _ in packet.shape()]
        self._accumulate_states(m, reading, reading.valid & ~held)
        leaves = self.o.valid & self.o.ready
        with m.If(leaves):
            m.d.sync += occupied.eq(0)
        with m.If(reading.valid & reading.first & ~held):
            m.d.sync += occupied.eq(1)
        return m

    def _take_packet(
        self, m: Module, coming: data.View, free: ValueLike
    ) -> tuple[data.View, Value]:
        """Add the state machine that parses a command packet into the addresses of agents' states.

        It writes one address at a time, with flags, to the register `coming`, whenever `free` is
        high. A final write, with the flag ``last``, marks the end of the command and requests no
        memory read.

        Returns a register with the command's kind, options and status, and a flag that is high
        while parsing. That register stays valid until the final write has been taken from `coming`.
        """
        config = self.config
        m.submodules.integers = integers = Integers(link=config.link)
        wiring.connect(m, wiring.flipped(self.i), integers.i)
        names = ("kind", "tag", "status", "asked", "own_place", "other_place")
        shapes = {name: field.shape for name, field in round_layout(config) if name in names}
        packet = Signal(data.StructLayout(shapes), reset_less=True)
        asked = data.View(shapes["asked"], integers.integer[: shapes["asked"].size])
        place = place_of(integers.integer, config)
        # Agents left to read; the last agent does not exist (a cycle late); the rest of a word is
        # padding. Dropping the padding at once would be a path from the data to the queue.
        left, beyond, padded = Signal(packets.ROUND["others"]), Signal(), Signal()
        m.d.sync += beyond.eq(0)
        with m.If(beyond & (packet.status == Status.OK)):
            m.d.sync += packet.status.eq(Status.BAD_ADDRESS)

        def put(place: ValueLike, **flags: Any) -> None:
            values = {"place": place, "valid": 1, **flags}
            m.d.sync += [coming[name].eq(values.get(name, 0)) for name, _ in coming.shape()]

        def put_last() -> None:
            put(packet.own_place, claims=~packet.kind.OBSERVE, last=1)
            m.next = "START"

        pair = packet.kind.INTERFERE | packet.kind.EVOLVE
        unknown = packet.kind.EVOLVE & (asked.operator >= config.operators)

        def wrong_length() -> None:
            with m.If((packet.status == Status.OK) & ~beyond):
                m.d.sync += packet.status.eq(Status.BAD_LENGTH)

        with m.FSM() as fsm:
            with m.State("START"):
                start, own = self.start.payload, place_of(self.start.payload.argument, config)
                m.d.comb += [self.start.ready.eq(free), integers.empty.eq(start.kind.OBSERVE)]
                with m.If(self.start.valid & free):
                    m.d.comb += integers.start.eq(1)
                    m.d.sync += [
                        packet.kind.eq(start.kind),
                        packet.tag.eq(start.tag),
                        packet.status.eq(Status.OK),
                        packet.asked.eq(0),
                        packet.own_place.eq(own),
                    ]
                    put(own, reads=1, first=1)
                    m.next = "ASKED"
                    with m.If(start.kind.OBSERVE):
                        m.next = "END"
            with m.State("ASKED"), m.If(integers.valid):
                m.d.comb += integers.takes.eq(1)
                m.d.sync += [packet.asked.eq(asked), left.eq(asked.others)]
                with m.If(pair & (asked.others != 1)):
                    m.d.sync += packet.status.eq(Status.BAD_VALUE)
                with m.Elif(unknown):
                    m.d.sync += packet.status.eq(Status.BAD_ADDRESS)
                m.next = "OTHERS"
                with m.If(asked.others == 0):
                    m.d.sync += padded.eq(config.link > INTEGER)
                    m.next = "END"
            with m.State("OTHERS"):
                with m.If(integers.ended):
                    wrong_length()
                    m.next = "END"
                with m.Elif(integers.valid & free):
                    m.d.comb += [integers.takes.eq(1), integers.finishes.eq(left == 1)]
                    m.d.sync += [
                        packet.other_place.eq(place),
                        beyond.eq(~Argument.AGENT.exists(integers.integer, config)),
                        left.eq(left - 1),
                    ]
                    put(place, reads=1)
                    with m.If(integers.finishes):
                        m.next = "END"
            with m.State("END"):
                with m.If(~integers.ended):
                    m.d.comb += integers.drops.eq(1)
                    m.d.sync += padded.eq(0)
                    with m.If(~padded):
                        wrong_length()
                with m.Elif(free & packet.kind.EVOLVE & packet.asked.both):
                    put(coming.place, claims=1)  # still that of the other agent
                    m.next = "LAST"
                with m.Elif(free):
                    put_last()
            with m.State("LAST"), m.If(free):
                put_last()
        return packet, ~fsm.ongoing("START")

    def _accumulate_states(self, m: Module, reading: data.View, issued: data.View) -> None:
        """Add the logic that sums the Bloch vectors that one command reads from the state memory.

        The output stream `o` gets the sum, the first vector and the last. It becomes valid once all
        have arrived.
        """
        o = self.o.payload
        flags = data.StructLayout({"reads": 1, "first": 1, "last": 1})
        arriving = Signal(flags)
        m.d.comb += [arriving[name].eq(reading[name] & issued) for name, _ in flags]
        for _ in range(read_latency(self.config.gossip_lanes)):
            m.d.sync += (later := Signal(flags)).eq(arriving)
            arriving = later
        with m.If(arriving.reads):
            for n in range(3):
                m.d.sync += [
                    o.other[n].eq(self.r[n]),
                    o.total[n].eq(Mux(arriving.first, 0, o.total[n]) + self.r[n]),
                ]
                with m.If(arriving.first):
                    m.d.sync += o.own[n].eq(self.r[n])
        complete = Signal()
        m.d.comb += self.o.valid.eq(complete | arriving.last)
        m.d.sync += complete.eq(self.o.valid & ~self.o.ready)
