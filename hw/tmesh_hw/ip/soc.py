"""The engine for a Zynq or Kria: two clocks, framing for a DMA, and a script for Vivado."""

import re
from pathlib import Path
from typing import NamedTuple

from amaranth import Signal

from tmesh.core.config import CONFIGS, SOC_CLOCK_RATIO, CoreConfig
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_hw.digest import build_digest
from tmesh_hw.engine import Engine
from tmesh_hw.export import TOP, convert
from tmesh_hw.export.portable_verilog import portable_verilog
from tmesh_hw.ip.design import RELAX_CLOCK, Design
from tmesh_hw.ip.instructions import summarise_engine
from tmesh_hw.ip.registers import REGISTERS
from tmesh_hw.ip.top import IpTop, ports
from tmesh_hw.vendor import Xilinx


class SocPart(NamedTuple):
    """A chip, with its `family` in Yosys, its usual `board` in Vivado, and its resources."""

    family: str
    board: str
    lut: int
    ff: int
    dsp: int
    bram: int  #: of 18 kbit
    uram: int


#: The chips by name. Each has the configuration NAME-trail.
PARTS = {
    "zynq7020": SocPart("xc7", "pynq-z2", lut=53_200, ff=106_400, dsp=220, bram=280, uram=0),
    "k26": SocPart("xcup", "kv260_som", lut=117_120, ff=234_240, dsp=1248, bram=288, uram=64),
    "zu7ev": SocPart("xcup", "zcu104", lut=230_400, ff=460_800, dsp=1728, bram=624, uram=96),
}

#: Vivado finds the buses by the names of their ports, but cannot guess which clock they have.
_CLOCK_ATTRIBUTES = """\
  (* X_INTERFACE_INFO = "xilinx.com:signal:clock:1.0 aclk CLK" *)
  (* X_INTERFACE_PARAMETER = "ASSOCIATED_BUSIF s_axis:m_axis:s_axil, ASSOCIATED_RESET aresetn" *)
"""


def find_part(config: CoreConfig) -> str:
    """Return the name of the chip that `config` is made for, or "" if it is for no SoC."""
    return next((part for part in PARTS if CONFIGS[f"{part}-trail"] == config), "")


def convert_engine(config: CoreConfig, part: str, digest: int = 0) -> str:
    """Return the engine of `config` in its top for the chip `part`, as RTLIL."""
    if not config.has_fast_unit:
        raise InvalidInput("an engine for a SoC is a tensor engine, or relax_lanes must not be 0")
    clock = Signal(name=RELAX_CLOCK)
    top = IpTop(Engine(config=config, digest=digest, fast_clock=clock), clock)
    return convert(top, Xilinx(PARTS[part].family), ports=list(top.signals.values()))


def write_verilog(config: CoreConfig, name: str, part: str, digest: int) -> str:
    """Return the engine of `config` as the Verilog module `name`, for a block design."""
    text = portable_verilog(convert_engine(config, part, digest), TOP, name)
    return text.replace("  input aclk;\n", f"{_CLOCK_ATTRIBUTES}  input aclk;\n")


def design_engine(config: CoreConfig, name: str, part: str) -> Design:
    """Prepare the engine of `config` for export as the module `name`, for the chip `part`."""
    settings = {
        "name": name,
        "bits": config.link,
        "ratio": SOC_CLOCK_RATIO,
        "mhz": f"{config.clock_hz / 1e6:g}",
        "board": PARTS[checks.choice("part", part, list(PARTS))].board,
    }
    template = Path(__file__).with_name("block_design.tcl").read_text(encoding="utf-8")
    # Constraints have whole picoseconds, in which one period must be a multiple of the other.
    hertz = 1e12 / round(1e12 / config.clock_hz)
    return Design(
        name,
        f"T-MESH engine for a DMA, {summarise_engine(config)}",
        write_verilog(config, name, part, build_digest(config)),
        ports(config, for_soc=True),
        hertz / SOC_CLOCK_RATIO,
        REGISTERS,
        caveat="No tool has timed these clocks.",
        relax_hertz=hertz,
        script=re.sub(r"@(\w+)@", lambda key: str(settings[key[1]]), template),
        config=config,
    )
