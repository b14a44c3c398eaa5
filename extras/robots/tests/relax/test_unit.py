"""The commands of RELAX between the host's client and the golden engine."""

import dataclasses

import numpy as np
import pytest

from extras.robots.tests.relax.modelled_engine import ModelledEngine
from tmesh.core.config import CONFIGS, CoreConfig
from tmesh.core.devices.client import PacketClient, RetiredBitstream
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.devices.self_test import list_checks
from tmesh.core.isa import relax_records
from tmesh.core.isa.commands import RELAXATION, Command
from tmesh.core.isa.packets import Status
from tmesh.support.errors import EngineError, LinkError
from tmesh_robots.relax.golden import relax as golden
from tmesh_robots.sim.relax_operands import draw_operands
from tmesh_robots.sim.relax_packets import draw_requests, relax_config
from tmesh_sim.engine_packets import packet

BOARD = CONFIGS["ecpix5-trail"]
SMALL = dataclasses.replace(BOARD, relax_bodies=8, relax_links=6, relax_rows=800)


def compare(device: ModelledEngine, operands: tuple, noisy=False, seed=0, exempt=()) -> None:
    is_exempt = np.isin(np.arange(len(operands[0].links)), exempt)
    reply = device.units.run_relax(*operands, noisy=noisy, seed=seed, exempt=is_exempt)
    np.testing.assert_equal(vars(reply), vars(golden.relax(*operands, noisy & ~is_exempt, seed)))


def draw(seed: int = 0, *, extreme: bool = False, **sizes: int) -> tuple:
    return draw_operands(np.random.default_rng(seed), extreme=extreme, **{"sweeps": 2, **sizes})


@pytest.mark.parametrize("extreme", [False, True])
@pytest.mark.parametrize(
    ("lanes", "bodies", "link"), [(1, 3, 32), (4, 8, 128), (16, 4, 64), (32, 5, 32)]
)
def test_lanes_passes_and_words_change_no_bit(lanes, bodies, link, extreme) -> None:
    device = ModelledEngine(dataclasses.replace(SMALL, relax_lanes=lanes, link=link))
    compare(
        device, draw(lanes, extreme=extreme, bodies=bodies, links=3), True, seed=link, exempt=[1]
    )
    assert device.count_records(Command.READ_LOSSES) == [1] * (32 // lanes)
    assert not device.units.fallbacks


@pytest.mark.parametrize("name", [name for name in CONFIGS if name.endswith("-trail")])
def test_the_host_tells_the_engines_for_trails_apart(name) -> None:
    assert ModelledEngine(CONFIGS[name]).client.recognise() == CONFIGS[name]


def test_only_changed_records_travel_again() -> None:
    device, operands = ModelledEngine(SMALL), draw()
    compare(device, operands)
    operands[0].rows["range"][[3, 5]] += 100
    operands[0].rows["normal"][[3, 5]] //= 2
    compare(device, operands)
    assert [device.count_records(command) for command in RELAXATION[:3]] == [[], [], [2]]


def test_no_seed_or_exempt_link_outlasts_its_call() -> None:
    device, operands = ModelledEngine(SMALL), draw(sweeps=1)
    for seed, exempt in (65535, [0]), (65535, [0]), (65535, [2]), (1, [2]), (0, []):
        compare(device, operands, True, seed, exempt)
    assert not device.units.fallbacks


def test_a_link_has_its_flag_and_seed_in_the_padding_of_release_0_4() -> None:
    fields = dict.fromkeys(relax_records.LINK, 0) | {"ends": [0, 0], "radios": [0, 0]}
    for name, bit in ("renew", 109), ("exempt", 110), ("mixed_seed", 111):
        packed = relax_records.pack(relax_records.LINK, fields | {name: 1}, 32)
        assert packed.tobytes() == (1 << bit).to_bytes(16, "little")


@pytest.mark.slow  # the host's kernel compiles
def test_the_self_test_finds_a_unit_that_ignores_seeds() -> None:
    device = ModelledEngine(SMALL)
    execute, zero = device.engine.units.relax.execute, np.zeros(1, np.int64)
    padding = {"exempt": zero, "mixed_seed": zero}
    device.engine.units.relax.execute = lambda command, records: execute(
        command, records | padding if command == Command.WRITE_BODY_LINKS else records
    )
    [check] = [check for check in list_checks(SMALL) if check.name == "RELAX"]
    assert not check.run(device.core).is_right
    compare(device, draw(), noisy=True)
    compare(device, draw(), noisy=False, seed=5, exempt=[1])
    assert not device.units.fallbacks


def test_a_bitstream_without_seeds_is_retired(monkeypatch) -> None:
    monkeypatch.setattr("tmesh.core.isa.identity.RELAX_HAS_SEED", 0)
    with pytest.raises(RetiredBitstream):
        ModelledEngine(SMALL)


def test_all_tables_travel_again_after_a_failed_exchange() -> None:
    device = ModelledEngine(SMALL)
    compare(device, draw(0))
    device.is_cut = True
    with pytest.raises(LinkError):
        device.units.run_relax(*draw(1))
    device.is_cut = False
    compare(device, draw(0))


def test_a_long_schedule_travels_in_packets_that_each_reply_within_a_millisecond() -> None:
    device, operands = ModelledEngine(BOARD), draw(bodies=256, links=2, sweeps=33)
    compare(device, operands)
    sweeps = device.count_records(Command.RELAX)
    assert sum(sweeps) == 4 * 33
    assert 1 < max(sweeps) < 1e-3 * BOARD.clock_hz / (256 * 8)
    assert max(sweeps) < 32


@pytest.mark.parametrize(
    ("config", "cause"),
    [
        (dataclasses.replace(SMALL, relax_bodies=2), "capacity"),
        (dataclasses.replace(SMALL, relax_links=5), "capacity"),
        (dataclasses.replace(SMALL, relax_rows=5), "capacity"),
        (CONFIGS["ecpix5-map"], "unsupported"),
    ],
    ids=["bodies", "links", "rows", "no unit"],
)
@pytest.mark.slow  # the host's kernel compiles
def test_the_host_computes_what_the_engine_cannot_and_counts_it(config, cause) -> None:
    device = ModelledEngine(config)
    compare(device, draw())
    assert device.units.fallbacks == {cause: 1}
    assert not device.count_records(Command.RELAX)


def test_a_refused_packet_changes_nothing() -> None:
    config, rng = relax_config(16, 16), np.random.default_rng(0)
    model, refused = EngineModel(config), set()

    def read_memories() -> list[np.ndarray]:
        tables = [
            column for table in model.units.relax.tables.values() for column in table.values()
        ]
        slots = model.units.relax.coordinates, model.units.relax.momenta, model.units.relax.silenced
        return [np.copy(each) for each in (*tables, *slots, model.units.relax.mixed_seed)]

    for request in draw_requests(config, rng, 0):
        before, reply = read_memories(), model.execute(packet(config, *request))
        if status := reply[0, 0] & 0xFF:
            refused.add((request[0], status))
            np.testing.assert_equal(read_memories(), before)
            assert reply.size == 6
    statuses = Status.BAD_LENGTH, Status.BAD_ADDRESS
    assert refused >= {(command, status) for command in RELAXATION for status in statuses}


def test_a_record_holds_its_fields_from_the_lowest_bit_up() -> None:
    fields = {"slot": 0x1234, "place": [-1, 0, 1], "heading": 5, "bias": -2, "silenced": 1}
    bits = 0x1234 | 0x3FFFFF << 16 | 1 << 60 | 5 << 82 | 0x3FFFFE << 102 | 1 << 124
    packed = relax_records.pack(relax_records.START, fields, 64)
    assert packed.tobytes() == bits.to_bytes(16, "little")
    unpacked = relax_records.unpack(relax_records.START, packed)
    assert {name: values[0].tolist() for name, values in unpacked.items()} == fields


@pytest.mark.parametrize(
    "config",
    [BOARD, dataclasses.replace(BOARD, relax_lanes=2, relax_rows=65535), CONFIGS["ecpix5-map"]],
)
def test_an_engine_reveals_its_unit_to_a_host_that_does_not_know_it(config) -> None:
    client = PacketClient(CoreConfig(), ModelledEngine(config)._exchange)
    assert client.recognise() == config


def test_an_impossible_unit_is_refused() -> None:
    def exchange(*arguments):
        replies = ModelledEngine(BOARD)._exchange(*arguments)
        replies.flat[1] += 1  # 9 lanes
        return replies

    with pytest.raises(EngineError, match=r"impossible size: relax_lanes .* not 9"):
        PacketClient(BOARD, exchange).identify()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"relax_lanes": 3}, "relax_lanes must be 0, 1, 2, 4, 8, 16 or 32"),
        ({"relax_movers": 4}, "relax_movers of 8 lanes must be 1 or 2, not 4"),
        ({"relax_lanes": 32, "relax_bodies": 2050}, "relax_bodies must be .* not 2050"),
        ({"relax_lanes": 0}, "relax_bodies must be 0 without relax_lanes, not 512"),
        ({"relax_bodies": 7}, "relax_bodies must be even, not 7"),
        ({"relax_rows": 1 << 16}, "relax_rows must be .* not 65536"),
    ],
)
def test_a_configuration_names_its_bad_field(changes, message) -> None:
    with pytest.raises(ValueError, match=message):
        dataclasses.replace(BOARD, **changes)
