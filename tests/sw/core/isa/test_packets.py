"""The packet format: its documentation, and the replies to bad packets."""

import re
from pathlib import Path

from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa import packets, tables
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import Status
from tmesh_legacy.sim.engine_packets import engine_config
from tmesh_sim.engine_packets import packet

ROOT = Path(__file__).parents[4]
PAGES = "docs/reference/packets.md", "extras/legacy/tmesh_legacy/FORMATS.md"


def test_documented_tables_are_those_of_the_code() -> None:
    text = "".join((ROOT / page).read_text(encoding="utf-8") for page in PAGES)
    for table in tables.of_packets():
        if table.startswith("| command |"):  # the page groups these rows by engine
            shown = re.findall(r"(?m)^\| [A-Z_]+ \| 0x.*", text)
            assert sorted(shown) == sorted(table.splitlines()[2:])
        else:
            assert table in text, f"docs/reference/packets.md does not have\n{table}"


def test_slots_fit_a_bundle() -> None:
    assert sum(packets.SLOT.values()) <= packets.SLOT_STRIDE
    for lanes in (1, 2, 3):
        assert lanes * packets.SLOT_STRIDE <= packets.bundle_bits(lanes)


def test_a_bad_command_is_refused_and_changes_nothing() -> None:
    """One of each kind, on the model; the benches hold the engine to the model's replies."""
    config = engine_config(16, 1)
    model = EngineModel(config)
    model.execute(packet(config, Command.WRITE_STATE, 2, [1, 2, 3, 0]))
    before = model.resident.states.copy()
    for status, words in (
        (Status.UNKNOWN_COMMAND, packet(config, 0x55, 0)),
        (Status.BAD_VERSION, packet(config, Command.RESET, 0, version=0)),
        (Status.BAD_LENGTH, packet(config, Command.WRITE_STATE, 2, [9, 9])),
        (Status.BAD_LENGTH, packet(config, Command.WRITE_STATE, 2, [9] * 6)),
        (Status.BAD_LENGTH, packet(config, Command.READ_STATE, 2, [9, 9])),
        (Status.BAD_ADDRESS, packet(config, Command.WRITE_STATE, config.rows, [9, 9, 9, 0])),
        (Status.BAD_ADDRESS, packet(config, Command.GOSSIP, config.operators, [0, 0])),
        (Status.BAD_VALUE, packet(config, Command.WRITE_STATE, 2, [1 << 17, 0, 0, 0])),
    ):
        words[0, 0] |= 7 << 16
        reply = model.execute(words).reshape(-1)[:6].view(packets.REPLY)[0]
        assert (reply["status"], reply["tag"]) == (status, 7)
        assert (model.resident.states == before).all()
