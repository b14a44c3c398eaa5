"""A SoC for PYNQ: a model of the AXI DMA's registers, in front of the Verilated export.

The registers are those of the direct register mode in Xilinx's product guide PG021. PYNQ's own
overlay, DMA driver, MMIO and buffers run on top. The model replaces only its `Device`.
"""

import asyncio
import ctypes
import dataclasses
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pynq

from tmesh.core.config import SOC_CLOCK_RATIO, CoreConfig
from tmesh_hw.digest import build_digest
from tmesh_hw.ip import soc
from tmesh_sim.harness import Source, shared_library

DMA_BASE, ENGINE_BASE = 0x4040_0000, 0x4000_0000

#: The registers of a channel. Those of S2MM follow those of MM2S at `CHANNEL_SPAN`.
CONTROL, STATUS, ADDRESS, ADDRESS_MSB, LENGTH, CHANNEL_SPAN = 0x00, 0x04, 0x18, 0x1C, 0x28, 0x30
RUN, RESET = 1, 4
HALTED, IDLE, INTERNAL_ERROR = 1, 2, 0x10

#: The simulated rate of `aclk`, and the cycles of a soft reset.
HERTZ, RESET_CYCLES = 10e6, 700


class Burst(ctypes.Structure):
    """The buffer of a transfer, its size and progress in bytes, and whether TLAST has passed."""

    _fields_ = [(name, ctypes.c_int64) for name in ("memory", "size", "moved", "has_ended")]


@dataclasses.dataclass
class DmaChannel:
    """One direction of the DMA, as it is after a reset."""

    written: dict[int, int] = dataclasses.field(default_factory=lambda: {CONTROL: 0})
    burst: Burst = dataclasses.field(default_factory=Burst)
    errors: int = 0

    def read_status(self) -> int:
        if self.burst.moved == self.burst.size > 0 and not self.burst.has_ended:
            self.errors |= INTERNAL_ERROR  # the packet is longer than the buffer
        if self.errors or not self.written[CONTROL] & RUN:
            return HALTED | self.errors
        return IDLE * self.burst.has_ended


class SimulatedSoc(pynq.Device):
    """The device, and a stand-in for the module `time`: the engine runs while the host sleeps.

    The processor's cache is not coherent, so a buffer reaches memory only by a flush.
    """

    def __init__(self, config: CoreConfig) -> None:
        super().__init__("simulated")
        self.capabilities = {"REGISTER_RW": True}
        digest, self._bits = build_digest(config), config.link
        part = "k26" if config.tensor_interval else "zynq7020"
        source = Source(lambda: soc.write_verilog(config, "tmesh", part, digest), f"soc {digest}")
        driver, header = (
            Path(__file__).with_suffix(".cpp"),
            f"enum {{ CLOCK_RATIO = {SOC_CLOCK_RATIO} }};",
        )
        self._library = ctypes.CDLL(str(shared_library(source, driver, header)))
        self._library.soc_open.restype = ctypes.c_void_p
        self._handle = ctypes.c_void_p(self._library.soc_open())
        self._memory: dict[int, np.ndarray] = {}
        self.cycles = self.transfers = self._resets_until = 0
        self.reset_cycles = RESET_CYCLES
        #: Functions that each damage one of the next transfers. They get both channels.
        self.faults = []

    def close(self) -> None:
        self._library.soc_close(self._handle)

    def monotonic(self) -> float:
        return self.cycles / HERTZ

    def sleep(self, seconds: float) -> None:
        self._run(round(seconds * HERTZ))

    def get_bitfile_metadata(self, bitfile_name):
        """Describe the block design, as PYNQ would read it from Vivado's .hwh file."""
        widths = ("c_m_axi_mm2s_data_width", "c_m_axi_s2mm_data_width", "c_m_axis_mm2s_tdata_width")
        parameters = dict.fromkeys(widths, str(self._bits))
        parameters |= {"c_include_mm2s": "1", "c_include_s2mm": "1", "c_sg_length_width": "26"}
        common = {"addr_range": 0x1000, "interrupts": {}, "parameters": parameters}
        cells = {
            "dma": {"type": "xilinx.com:ip:axi_dma:7.1", "phys_addr": DMA_BASE, **common},
            "engine": {
                "type": "xilinx.com:module_ref:tmesh:1.0",
                "phys_addr": ENGINE_BASE,
                **common,
            },
        }
        empty = [f"{kind}_dict" for kind in ("mem", "gpio", "hierarchy", "clock")]
        empty += ["interrupt_pins", "interrupt_controllers"]
        return SimpleNamespace(ip_dict=cells, systemgraph=None, **{name: {} for name in empty})

    def download(self, bitstream, parser) -> None:
        asyncio.get_event_loop()  # as PYNQ's own device does
        self._reset_dma(0)
        self.post_download(bitstream, parser)

    def allocate(self, shape, dtype):
        address = (len(self._memory) + 1) << 31  # from the second on, beyond 32 bits
        buffer = pynq.buffer.PynqBuffer(
            shape, dtype, device=self, device_address=address, bo=address
        )
        self._memory[address] = np.full(buffer.nbytes, 0xA5, np.uint8)
        return buffer

    def flush(self, address, offset, cached, size) -> None:
        ctypes.memmove(self._memory[address].ctypes.data + offset, cached, size)

    def invalidate(self, address, offset, cached, size) -> None:
        ctypes.memmove(cached, self._memory[address].ctypes.data + offset, size)

    def read_registers(self, address: int, length: int) -> bytes:
        is_resetting = self.cycles < self._resets_until
        if address < DMA_BASE:
            assert not is_resetting, "this read would stall the bus"
            return self._run(4, address - ENGINE_BASE).to_bytes(length, "little")
        number, register = divmod(address - DMA_BASE, CHANNEL_SPAN)
        channel = self._channels[number]
        values = {
            CONTROL: channel.written[CONTROL] | RESET * is_resetting,
            STATUS: channel.read_status(),
            LENGTH: channel.burst.moved if channel.burst.has_ended else channel.burst.size,
        }
        return values[register].to_bytes(length, "little")

    def write_registers(self, address: int, data: bytes) -> None:
        assert self.cycles >= self._resets_until, "the DMA would lose this write"
        number, register = divmod(address - DMA_BASE, CHANNEL_SPAN)
        channel, value = self._channels[number], int.from_bytes(data, "little")
        channel.written[register] = value
        if register == CONTROL and value & RESET:
            self._reset_dma(self.reset_cycles)
        elif register == LENGTH and not channel.read_status() & HALTED:
            memory = self._memory[channel.written[ADDRESS_MSB] << 32 | channel.written[ADDRESS]]
            assert 0 < value <= len(memory)
            channel.burst = Burst(memory.ctypes.data, value)
            if number == 0:
                self.transfers += 1
                if self.faults:
                    self.faults.pop(0)(*self._channels)

    def _reset_dma(self, cycles: int) -> None:
        """Reset both channels, and through the DMA's reset output also the engine."""
        self._channels, self._resets_until = (DmaChannel(), DmaChannel()), self.cycles + cycles
        self._library.soc_reset(self._handle)

    def _run(self, cycles: int, engine_register: int = 0) -> int:
        self.cycles += cycles
        bursts = (ctypes.byref(channel.burst) for channel in self._channels)
        return self._library.soc_run(self._handle, cycles, *bursts, engine_register)
