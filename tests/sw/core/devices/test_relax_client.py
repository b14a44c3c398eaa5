"""The host's client of RELAX sends few words, and gets the golden bits."""

import dataclasses

import numpy as np
import pytest

import tmesh
from tests.sw.core.devices.test_relax_unit import ModelledEngine
from tmesh.core.config import CONFIGS
from tmesh.core.golden import relax as golden
from tmesh.core.isa import relax_records
from tmesh.core.isa.commands import RELAXATION, Command
from tmesh.core.tuned import relax_records as tuned
from tmesh.support.errors import EngineError, InvalidInput
from tmesh_sim.relax_operands import draw_operands

BOARD = dataclasses.replace(CONFIGS["ecpix5-trail"], relax_lanes=8)

RECORDS = {command.name: command.spec.packed_record for command in RELAXATION}


def draw(seed=0, *, extreme=False, **sizes):
    return draw_operands(np.random.default_rng(seed), extreme=extreme, **{"sweeps": 2, **sizes})


@pytest.mark.parametrize("link", [32, 64, 128])
@pytest.mark.parametrize("name", RECORDS)
def test_compiled_packing_has_the_bits_of_the_plain_one(name, link):
    rng, record = np.random.default_rng(link), RECORDS[name]
    values = {
        name: (rng.integers(1 << bits.width, size=(50, bits.count)).squeeze())
        - (bits.signed << bits.width - 1)
        for name, bits in record.items()
    }
    packed = tuned.pack(record, values, 50, link)
    assert np.array_equal(packed, relax_records.pack(record, values, link))
    assert np.array_equal(tuned.unpack(record, packed), np.column_stack([*values.values()]))


@pytest.mark.parametrize(("judged", "passes"), [(0, 0), (1, 1), (9, 2), (32, 4)])
def test_only_the_wanted_losses_and_bodies_travel(judged, passes):
    engine, operands, bodies = ModelledEngine(BOARD), draw(), np.array([3, 1])
    whole = golden.relax(*operands, True)
    expected = whole.coordinates[bodies], whole.losses[:, :judged], whole.saturated
    for device in (engine, tmesh.open_device("model", BOARD)):
        reply = device.run_relax(*operands, noisy=True, judged=judged, bodies=bodies)
        np.testing.assert_equal(tuple(vars(reply).values()), expected)
    assert len(engine.count_records(Command.READ_LOSSES)) == passes
    assert sum(engine.count_records(Command.READ_SLOTS)) == 2 * 32


@pytest.mark.parametrize(
    "option",
    [{"judged": -1}, {"judged": 33}, *({"bodies": each} for each in ([], [4], [-1], [[0]], [0.0]))],
    ids=str,
)
def test_a_wish_for_missing_results_is_refused(option):
    with pytest.raises(InvalidInput, match=next(iter(option))):
        ModelledEngine(BOARD).run_relax(*draw(), **option)


@pytest.mark.parametrize(
    "option",
    [
        *({"seed": each} for each in (-1, 65536, 0.5, None)),
        *({"exempt": each} for each in (True, [True] * 5, [0] * 6, [[True] * 6])),
    ],
    ids=str,
)
def test_a_bad_seed_or_mask_of_exempt_links_is_refused(option):
    with pytest.raises(InvalidInput, match=f"^{next(iter(option))} must be"):
        ModelledEngine(BOARD).run_relax(*draw(), noisy=True, **option)


def draw_long_schedule(*, extreme=False):
    """Draw one link of few rows, whose schedule takes more words than its tables."""
    framework, *others = draw(3, extreme=extreme, bodies=2, links=1, sweeps=24)
    framework.links["rows"] = 2
    return dataclasses.replace(framework, rows=np.resize(framework.rows, 2)), *others


@pytest.mark.parametrize(
    ("noisy", "room", "passes"), [(False, 512, 1), (False, 6, 2), (False, 2, 4), (True, 512, 4)]
)
def test_copies_of_a_small_framework_save_passes_and_change_no_bit(noisy, room, passes):
    device = ModelledEngine(dataclasses.replace(BOARD, relax_bodies=room))
    operands = draw_long_schedule()
    reply = device.run_relax(*operands, noisy=noisy)
    np.testing.assert_equal(vars(reply), vars(golden.relax(*operands, noisy)))
    assert sum(device.count_records(Command.RELAX)) == 24 * passes


def test_an_overflow_is_traced_to_its_hypothesis_despite_copies():
    framework, coordinates, silenced, schedule = operands = draw_long_schedule()
    framework.bodies["mobility"], silenced[:] = -100, True  # without forces, only a spring pulls
    framework.bodies["spring"], coordinates[:, 4] = 2047, 0
    coordinates[0, 4, 21] = 2_000_000
    reply = ModelledEngine(BOARD).run_relax(framework, coordinates, silenced, schedule)
    assert np.flatnonzero(reply.saturated).tolist() == [21]
    np.testing.assert_equal(vars(reply), vars(golden.relax(*operands, False)))


@pytest.mark.parametrize(("bit", "message"), [(1 << 16, "not those of the"), (3, "WRITE_BODIES: ")])
def test_a_reply_with_a_wrong_tag_or_an_error_is_refused(bit, message):
    device = ModelledEngine(BOARD)

    def exchange(*arguments):
        replies = device._exchange(*arguments)
        replies.flat[0] ^= bit
        return replies

    device._client._exchange = exchange
    with pytest.raises(EngineError, match=message):
        device.run_relax(*draw())
