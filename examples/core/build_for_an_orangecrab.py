"""Build the small tensor engine for an OrangeCrab 25F, which is none of T-MESH's own boards.

Run `make fpga` first, or `pip install '/path/to/checkout[hw,fpga]'`.
The build takes about ten minutes; `--sources` only writes its sources.
For another board, change the platform, the two pins and the clock.
"""

import sys

from amaranth.build import Attrs
from amaranth_boards.orangecrab_r0_2 import OrangeCrabR0_2_25FPlatform
from amaranth_boards.resources import UARTResource

from tmesh_hw.boards import build_engine

platform = OrangeCrabR0_2_25FPlatform()

# The board has no serial bridge, so connect one of 3.3 V: its TX to pin 0, and its RX to pin 1.
levels = Attrs(IO_TYPE="LVCMOS33", PULLMODE="UP")
platform.add_resources([UARTResource(0, rx="0", tx="1", conn=("io", 0), attrs=levels)])

# The PLL doubles the oscillator's 48 MHz. A bit at 3 Mbaud then takes exactly 32 cycles.
print(build_engine(platform, clock_hz=96e6, leds=True, sources_only="--sources" in sys.argv))
