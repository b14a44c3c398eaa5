"""PYNQ's own driver reaches the exported engine, through a model of the DMA."""

import contextlib
import dataclasses
import fcntl
import subprocess
import sys
import warnings
from concurrent.futures import ThreadPoolExecutor
from importlib.resources import files
from unittest import mock

import numpy as np
import pytest

import tmesh
from tests.sw.core.devices.test_ownership import run_forked
from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh.core.devices import self_test
from tmesh.core.link import dma
from tmesh.simulation.swarm import Scenario
from tmesh.simulation.swarm.stream_world import StreamWorld
from tmesh.support.errors import LinkError, NotSupported
from tmesh_robots.sim.relax_operands import draw_operands
from tmesh_robots.units import find_units

SMALL = dataclasses.replace(
    CONFIGS["zynq7020-trail"], relax_lanes=2, relax_movers=1, iterative=True
)

RELAX = next(check for check in self_test.list_checks(SMALL) if check.name == "RELAX")

#: Simulated seconds: far more than one reply takes, but less than some exchanges.
TIMEOUT = 0.001


@pytest.fixture
def pynq():
    with warnings.catch_warnings(action="ignore"):  # of this processor, and of its dependencies
        pytest.importorskip("pynq", reason="PYNQ is missing: make pynq")
        import pynq.lib
    return pynq


@pytest.fixture(autouse=True)
def private_lock(tmp_path, monkeypatch):
    monkeypatch.setattr(dma, "FPGA_LOCK", tmp_path / "lock" / "fpga")


@pytest.fixture
def config():
    return SMALL


@pytest.fixture
def soc(pynq, config, monkeypatch):
    from tests.sw.core.link.simulated_soc import SimulatedSoc

    with contextlib.closing(SimulatedSoc(config)) as soc:
        monkeypatch.setattr(pynq.Device, "_active_device", soc, raising=False)
        monkeypatch.setattr(dma, "time", soc)
        yield soc


@pytest.fixture
def name(tmp_path):
    (tmp_path / "engine.bit").touch()
    return f"pynq:{tmp_path / 'engine.bit'}"


def test_a_word_with_its_length_precedes_each_packet():
    words = np.array([[10, 11], [12, 13], [20, 21]], np.uint32)
    framed = dma.prefix_lengths(words, np.array([False, True, True]))
    assert framed.tolist() == [[2, 0], [10, 11], [12, 13], [1, 0], [20, 21]]


def test_the_error_for_a_missing_pynq_names_the_extra(name, monkeypatch):
    monkeypatch.setitem(sys.modules, "pynq", None)
    with pytest.raises(NotSupported, match=r"needs pynq: env -u BOARD .*\[pynq\]"):
        tmesh.open_core(name)


@pytest.mark.long
@pytest.mark.parametrize("config", [CONFIGS["ecpix5-tensor"]])
def test_the_gossip_on_a_kria_gets_the_certificate_of_the_model(soc, name, config):
    gossip = Scenario.find("gossip")
    with tmesh.open_core(name) as device:
        assert device.config == config
        result = tmesh.run(gossip, device)
    expected = tmesh.run(gossip.varied(device="model"))
    assert result.certificates[0].encoded == expected.certificates[0].encoded
    assert not any(result.host_operations.values())


@pytest.mark.long
def test_a_short_mission_gets_the_certificates_of_the_model(soc, name, monkeypatch):
    def note(world, agent, event, note=StreamWorld._note):
        if certificate := getattr(event, "certificate", None):
            certificates.append(
                (certificate, bool(certificate.value and certificate.value.tracked))
            )
        note(world, agent, event)

    monkeypatch.setattr(StreamWorld, "_note", note)
    question = {"kind": "trail", "measures": ["height"], "mission": "ring"}
    mission = Scenario(
        agents=4,
        hertz=0.2,
        seconds=16,
        device="model",
        topology={"kind": "complete"},
        question=question,
    )
    certificates = []
    tmesh.run(mission)
    expected, certificates = certificates, []
    assert {is_tracked for _, is_tracked in expected} == {False, True}
    with tmesh.open_core(name) as device:
        tmesh.run(mission, device)
        assert not find_units(device).fallbacks
    assert certificates == expected


@pytest.mark.long
@pytest.mark.parametrize("config", [SMALL, CONFIGS["zynq7020-trail"]], ids=["small", "zynq7020"])
def test_check_board_passes_every_command(soc, name, capsys):
    assert main(["check", "board", name]) == 0
    rows = [line.split()[0] for line in capsys.readouterr().out.splitlines() if " ok " in line]
    assert {"RELAX", "ALIGN", "SPECTRA"} <= set(rows)


@pytest.mark.slow
def test_a_call_is_one_transfer_that_may_outlast_the_timeout(soc, name):
    with tmesh.open_core(name, timeout=TIMEOUT) as device:
        transfers, start, cycles = soc.transfers, soc.monotonic(), soc.cycles
        reported = device.cycles
        assert RELAX.run(device, 64).is_right
        assert soc.transfers == transfers + 1
        assert soc.monotonic() - start > TIMEOUT
        # The device counts the cycles of RELAX's clock, which is twice as fast.
        assert device.cycles - reported == pytest.approx(2 * (soc.cycles - cycles), rel=0.05)


@pytest.mark.slow
def test_a_long_exchange_is_split_between_packets(soc, name, monkeypatch):
    monkeypatch.setattr(dma, "TRANSFER_WORDS", 50)
    with tmesh.open_core(name) as device:
        assert RELAX.run(device).is_right
    assert soc.transfers > 10


def stall_the_receiver(sender, receiver):
    receiver.burst.size = 0


def cut_the_commands(sender, receiver):
    sender.burst.size = sender.burst.size // 32 * 16


def overrun_the_buffer(sender, receiver):
    receiver.burst.size = receiver.burst.size // 32 * 16


def miss_the_memory(sender, receiver):
    sender.burst.size, sender.errors = 0, 0x40  # DMADecErr


def press_control_c(sender, receiver):
    raise KeyboardInterrupt


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "error", "message"),
    [
        (stall_the_receiver, LinkError, "the transfer hung for 0.001 s"),
        (cut_the_commands, LinkError, r"the replies ended after \d+ of \d+ words"),
        (overrun_the_buffer, LinkError, "overran"),
        (miss_the_memory, LinkError, "cannot reach its buffers"),
        (press_control_c, KeyboardInterrupt, None),
    ],
)
def test_the_device_works_after_a_failed_transfer(soc, name, fault, error, message):
    with tmesh.open_core(name, timeout=TIMEOUT) as device:
        assert RELAX.run(device).is_right
        for following in (16, 32):  # the earlier call's tables, then those of the failed call
            soc.faults.append(fault)
            with pytest.raises(error, match=message):
                RELAX.run(device, 32)
            assert RELAX.run(device, following).is_right


@pytest.mark.slow
def test_reopening_mends_a_dma_whose_reset_hangs(soc, name):
    with tmesh.open_core(name, timeout=TIMEOUT) as device:
        soc.faults, soc.reset_cycles = [stall_the_receiver], 10**12
        for message in ("hung", "not connected"):
            with pytest.raises(LinkError, match=message):
                RELAX.run(device)
    with tmesh.open_core(name, timeout=TIMEOUT) as device:
        assert RELAX.run(device).is_right


@pytest.mark.slow
def test_one_device_at_a_time_opens_the_engine_from_any_thread(soc, name):
    with ThreadPoolExecutor(1) as thread, thread.submit(tmesh.open_core, name).result() as device:
        with pytest.raises(LinkError, match="already in use"):
            tmesh.open_core(name)
        assert RELAX.run(device).is_right
    tmesh.open_core(name).close()


@pytest.mark.slow
def test_the_fpga_opens_and_locks_after_flock_has_made_its_file(soc, name):
    dma.FPGA_LOCK.parent.mkdir(exist_ok=True)
    try_lock = ["flock", "--nonblock", dma.FPGA_LOCK, "true"]
    assert subprocess.run(try_lock).returncode == 0
    assert dma.FPGA_LOCK.is_file()
    with tmesh.open_core(name):
        assert subprocess.run(try_lock).returncode == 1


@pytest.mark.slow
def test_no_other_bitstream_or_process_reloads_the_fpga_of_an_open_device(soc, name, tmp_path):
    copy, update = tmp_path / "copy.bit", tmp_path / "update.bit"
    try_lock = ["flock", "--nonblock", dma.FPGA_LOCK, "true"]
    with tmesh.open_core(name), mock.patch.object(soc, "download") as download:
        copy.touch()
        update.touch()
        update.replace(name.removeprefix("pynq:"))
        for other in (f"pynq:{copy}", name):
            with pytest.raises(LinkError, match="the FPGA is already in use"):
                tmesh.open_core(other)
        assert subprocess.run(try_lock).returncode == 1
        download.assert_not_called()
    assert subprocess.run(try_lock).returncode == 0


def test_an_error_names_the_program_that_pynq_misses(pynq, name, tmp_path, monkeypatch):
    from pynq.pl_server.embedded_device import EmbeddedDevice

    class BoardWithoutTools(pynq.Device):
        get_bitfile_metadata = EmbeddedDevice.get_bitfile_metadata

    monkeypatch.setattr(pynq.Device, "_active_device", BoardWithoutTools("mock"), raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    design = files("pynqmetadata") / "tests/hwhs/resizer.hwh"
    (tmp_path / "engine.hwh").write_bytes(design.read_bytes())
    with pytest.raises(LinkError, match=r"engine\.bit: xclbinutil: No such file or directory$"):
        tmesh.open_core(name)


@pytest.mark.slow
def test_a_child_process_that_inherits_the_lock_does_not_block_reopening(soc, name):
    with mock.patch("fcntl.flock", wraps=fcntl.flock) as flock, tmesh.open_core(name) as device:
        inherited = [flock.call_args.args[0]]  # as after a fork
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=inherited):
            device.close()
            with tmesh.open_core(name) as again:
                assert RELAX.run(again).is_right


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_a_forked_worker_has_the_engine_alone_until_its_parent_reopens_it(soc, name):
    def work():
        assert RELAX.run(device).is_right

    with tmesh.open_core(name) as device:
        run_forked(work)
        transfers = soc.transfers
        with pytest.raises(LinkError, match=r"belongs to process .* open the core again"):
            device.connection.counters()
        assert soc.transfers == transfers
    with tmesh.open_core(name) as device:
        assert RELAX.run(device).is_right


@pytest.mark.slow
def test_the_tables_of_relax_outlast_the_failure_of_another_command(soc, name):
    operands = draw_operands(np.random.default_rng(0), extreme=False, sweeps=2)
    expected = find_units(tmesh.open_core("model", SMALL)).run_relax(*operands, noisy=True, seed=7)
    with tmesh.open_core(name, timeout=TIMEOUT) as device:
        find_units(device).run_relax(*operands, noisy=True, seed=7)
        soc.faults.append(stall_the_receiver)
        with pytest.raises(LinkError, match="hung"):
            device.connection.counters()
        reply = find_units(device).run_relax(*operands, noisy=True, seed=7)
        assert not find_units(device).fallbacks
    np.testing.assert_equal(vars(reply), vars(expected))


@pytest.mark.slow
def test_a_wrong_file_or_configuration_gets_one_line(soc, name, monkeypatch):
    from pynq.metadata.runtime_metadata_parser import RuntimeMetadataParser
    from pynqmetadata.frontends import Metadata

    with pytest.raises(LinkError, match=r"\.bit2: No such file or directory$"):
        tmesh.open_core(f"{name}2")
    with pytest.raises(LinkError, match="bits, not 32; config must be that of the board"):
        tmesh.open_core(name, "ulx3s-25f-trail")
    # A file that Vivado wrote also shows that the extra's versions can read one together.
    foreign = Metadata(input=str(files("pynqmetadata") / "tests/hwhs/resizer.hwh"))
    monkeypatch.setattr(soc, "get_bitfile_metadata", lambda _: RuntimeMetadataParser(foreign))
    with pytest.raises(LinkError, match="lacks the cells `dma` and `engine`"):
        tmesh.open_core(name)
