"""The engine's LiteX module works in a SoC with LiteX's default Wishbone bus."""

import shutil
import subprocess
import sys

import pytest

from tests.hw.ip.counting_stand_in import Counting
from tests.waiting import PATIENCE
from tmesh_hw.ip import package

#: A user's SoC. Its only master is a Wishbone port, which the testbench drives.
SOC = """
from litex.build.generic_platform import GenericPlatform, Pins
from litex.soc.integration.soc import SoCRegion
from litex.soc.integration.soc_core import SoCMini
from litex.soc.interconnect import wishbone
from migen import ClockDomain, Signal
from tmesh_ecpix5_tensor import TmeshEcpix5Tensor

master = wishbone.Interface()
pins = [(name, 0, Pins(1)) for name in ("clk", "rst", "irq")]
platform = GenericPlatform("", [*pins, *master.get_ios("wb")])
soc = SoCMini(platform, clk_freq=int(50e6))
soc.cd_sys = ClockDomain("sys")
soc.comb += [soc.cd_sys.clk.eq(platform.request("clk")), soc.cd_sys.rst.eq(platform.request("rst"))]
soc.comb += master.connect_to_pads(platform.request("wb"), mode="slave")
soc.bus.add_master("host", master)
soc.engine = TmeshEcpix5Tensor(platform)
soc.bus.add_slave("engine", soc.engine.bus, SoCRegion(origin=0x3000_0000, size=0x80))
# INTERRUPTS
soc.finalize()
fragment = soc.get_fragment()
platform.finalize(fragment)
platform.get_verilog(fragment, name="soc", regular_comb=False).write("soc.v")
"""

BENCH = """
module bench;
  reg clk = 0, rst = 1, stb = 0, we = 0;
  reg [29:0] adr = 0;
  wire [31:0] dat_r;
  wire ack, irq;
  soc soc(IRQ .clk(clk), .rst(rst), .wb_adr(adr), .wb_dat_w(32'd1), .wb_dat_r(dat_r), .wb_sel(4'hf),
    .wb_cyc(stb), .wb_stb(stb), .wb_ack(ack), .wb_we(we), .wb_cti(3'd0), .wb_bte(2'd0));
  always #5 clk = ~clk;
  task access(input [31:0] address, input write);
    begin
      @(negedge clk) {adr, we, stb} = {address[31:2], write, 1'b1};
      @(negedge clk) while (ack !== 1) @(negedge clk);
      if (!write) $display("%h", dat_r);
      @(negedge clk) stb = 0;
    end
  endtask
  task read(input [6:0] offset); access(32'h30000000 + offset, 0); endtask
  task write(input [6:0] offset); access(32'h30000000 + offset, 1); endtask
  initial #5000 $finish;
  initial begin
    #50 rst = 0;
    ACCESSES
    $finish;
  end
endmodule
"""


#: The registers of the engine, and of its mailbox. Each write has the value 1.
IDENTIFY = "read(0); read('h0c); read('h14); write('h14); read('h14);"
EXCHANGE = """
    write('h50); $display(irq); write('h44); #500 $display(irq); read('h4c);
    repeat (6) read('h48);
    #30 $display(irq);"""

#: A processor without a bus, whose interrupt lines LiteX connects. Line 5 goes to a pin.
INTERRUPTS = """
soc.cpu.interrupt, soc.cpu.interrupts = Signal(32, name="lines"), {}
soc.irq.enable()
soc.irq.add("engine", 5)
soc.comb += platform.request("irq").eq(soc.cpu.interrupt[5])
"""


def simulate(folder, accesses, mailbox=False):
    """Put an exported engine into the SoC, and return the words that the `accesses` print."""

    def run(*command):
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=PATIENCE)
        assert done.returncode == 0, done.stderr[-2000:]
        return done.stdout

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(package, "Engine", Counting)
        package.write("ecpix5-tensor", folder, "tmesh_ecpix5_tensor", mailbox=mailbox)
    (folder / "soc.py").write_text(SOC.replace("# INTERRUPTS", INTERRUPTS * mailbox))
    run(sys.executable, "-W", "ignore", "soc.py")
    if shutil.which("iverilog") is None:
        pytest.skip("iverilog is not on PATH (Debian: apt-get install iverilog)")
    bench = BENCH.replace("ACCESSES", accesses).replace("IRQ", ".irq(irq)," * mailbox)
    (folder / "bench.v").write_text(bench)
    run("iverilog", "-g2005", "-o", "bench", "bench.v", "soc.v", "tmesh_ecpix5_tensor.v")
    return [int(line, 16) for line in run("vvp", "-n", "bench").splitlines() if "$" not in line]


@pytest.mark.slow
def test_a_wishbone_master_reads_and_writes_the_registers(tmp_path):
    assert simulate(tmp_path, IDENTIFY) == [int.from_bytes(b"TMSH", "little"), 8192, 0, 1]


@pytest.mark.slow
def test_a_reply_in_the_mailbox_interrupts_the_processor(tmp_path):
    assert simulate(tmp_path, EXCHANGE, mailbox=True) == [0, 1, 0x1_06_40, 1, 0, 2, 0, 3, 0, 0]
