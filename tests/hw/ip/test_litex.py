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
from migen import ClockDomain
from tmesh_ecpix5_tensor import TmeshEcpix5Tensor

master = wishbone.Interface()
platform = GenericPlatform("", [("clk", 0, Pins(1)), ("rst", 0, Pins(1)), *master.get_ios("wb")])
soc = SoCMini(platform, clk_freq=int(50e6))
soc.cd_sys = ClockDomain("sys")
soc.comb += [soc.cd_sys.clk.eq(platform.request("clk")), soc.cd_sys.rst.eq(platform.request("rst"))]
soc.comb += master.connect_to_pads(platform.request("wb"), mode="slave")
soc.bus.add_master("host", master)
soc.engine = TmeshEcpix5Tensor(platform)
soc.bus.add_slave("engine", soc.engine.bus, SoCRegion(origin=0x3000_0000, size=0x40))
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
  wire ack;
  soc soc(.clk(clk), .rst(rst), .wb_adr(adr), .wb_dat_w(32'd1), .wb_dat_r(dat_r), .wb_sel(4'hf),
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
  initial #5000 $finish;
  initial begin
    #50 rst = 0;
    access(32'h30000000, 0); access(32'h3000000c, 0);
    access(32'h30000014, 0); access(32'h30000014, 1); access(32'h30000014, 0);
    $finish;
  end
endmodule
"""


@pytest.mark.slow
def test_a_wishbone_master_reads_and_writes_the_registers(tmp_path, monkeypatch):
    def run(*command):
        done = subprocess.run(
            command, cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE
        )
        assert done.returncode == 0, done.stderr[-2000:]
        return done.stdout

    monkeypatch.setattr(package, "Engine", Counting)
    package.write("ecpix5-tensor", tmp_path)
    (tmp_path / "soc.py").write_text(SOC)
    run(sys.executable, "-W", "ignore", "soc.py")
    if shutil.which("iverilog") is None:
        pytest.skip("iverilog is not on PATH (Debian: apt-get install iverilog)")
    (tmp_path / "bench.v").write_text(BENCH)
    run("iverilog", "-g2005", "-o", "bench", "bench.v", "soc.v", "tmesh_ecpix5_tensor.v")
    words = [int(word, 16) for word in run("vvp", "-n", "bench").split()[:4]]
    assert words == [int.from_bytes(b"TMSH", "little"), 8192, 0, 1]
