"""The engine's LiteX module works in a SoC, also from C and on each of LiteX's buses."""

import shutil
import subprocess
import sys

import pytest

from tests.hw.ip.counting_stand_in import Counting
from tests.hw.ip.test_mailbox import Echo
from tests.waiting import PATIENCE
from tmesh_hw.ip import package

#: A user's SoC. Its only master is a Wishbone port, which the testbench drives.
SOC = """
import sys
from litex.build.generic_platform import GenericPlatform, Pins
from litex.soc.integration.soc import SoCRegion
from litex.soc.integration.soc_core import SoCMini
from litex.soc.interconnect import wishbone
from migen import ClockDomain, Signal
from tmesh_ecpix5_tensor import TmeshEcpix5Tensor

master = wishbone.Interface(data_width=32, address_width=32)
pins = [(name, 0, Pins(1)) for name in ("clk", "rst", "irq")]
platform = GenericPlatform("", [*pins, *master.get_ios("wb")])
standard, bits = sys.argv[1:]
soc = SoCMini(platform, clk_freq=int(50e6), bus_standard=standard, bus_data_width=int(bits))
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
  reg [31:0] dat_w = 1, offset, is_write;
  wire [31:0] dat_r;
  wire ack, irq;
  soc soc(IRQ .clk(clk), .rst(rst), .wb_adr(adr), .wb_dat_w(dat_w), .wb_dat_r(dat_r), .wb_sel(4'hf),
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
  initial #200000 $finish;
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
    write('h50); $display(irq); write('h44); #500 $display(irq); read('h54);
    repeat (6) read('h48);
    #30 $display(irq);"""

#: A processor without a bus, whose interrupt lines LiteX connects. Line 5 goes to a pin.
INTERRUPTS = """
soc.cpu.interrupt, soc.cpu.interrupts = Signal(32, name="lines"), {}
soc.irq.enable()
soc.irq.add("engine", 5)
soc.comb += platform.request("irq").eq(soc.cpu.interrupt[5])
"""


def run(folder, *command, **pipes):
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | pipes
    done = subprocess.run(command, cwd=folder, text=True, timeout=PATIENCE, **pipes)
    assert done.returncode == 0, done.stderr[-2000:]
    return done


def compile_soc(folder, bench, engine, mailbox, bus=("wishbone", "32")):
    """Put an exported `engine` into the SoC, and compile that with a Verilog `bench`."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(package, "Engine", engine)
        package.write("ecpix5-tensor", folder, "tmesh_ecpix5_tensor", mailbox=mailbox)
    (folder / "soc.py").write_text(SOC.replace("# INTERRUPTS", INTERRUPTS * mailbox))
    run(folder, sys.executable, "-W", "ignore", "soc.py", *bus)
    if shutil.which("iverilog") is None:
        pytest.skip("iverilog is not on PATH (Debian: apt-get install iverilog)")
    (folder / "bench.v").write_text(bench.replace("IRQ", ".irq(irq)," * mailbox))
    run(folder, "iverilog", "-g2005", "-o", "bench", "bench.v", "soc.v", "tmesh_ecpix5_tensor.v")


def simulate(folder, accesses, mailbox=False):
    """Return the words that the `accesses` print."""
    compile_soc(folder, BENCH.replace("ACCESSES", accesses), Counting, mailbox)
    printed = run(folder, "vvp", "-n", "bench").stdout
    return [int(line, 16) for line in printed.splitlines() if "$" not in line]


@pytest.mark.slow
def test_a_wishbone_master_reads_and_writes_the_registers(tmp_path):
    assert simulate(tmp_path, IDENTIFY) == [int.from_bytes(b"TMSH", "little"), 8192, 0, 1]


@pytest.mark.slow
def test_a_reply_in_the_mailbox_interrupts_the_processor(tmp_path):
    assert simulate(tmp_path, EXCHANGE, mailbox=True) == [0, 1, 0x1_06_40, 1, 0, 2, 0, 3, 0, 0]


#: The bench takes each access from its input, and prints the word of each read.
PIPED = """
    while ($fscanf(32'h8000_0000, "%d %d %d", is_write, offset, dat_w) == 3) begin
      access(32'h30000000 + offset, is_write[0]);
      $fflush;
    end"""

#: Firmware whose registers are objects that talk to that bench. With an argument, it dies: 1 before
#: it reads a reply, 2 within a packet, and 3 within a reset. Otherwise it shows three replies.
FIRMWARE = r"""
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
struct Register {
  int offset;
  void operator=(uint32_t word) { printf("1 %d %u\n", offset, word); }
  operator uint32_t() {
    uint32_t word;
    printf("0 %d 0\n", offset), fflush(stdout);
    if (scanf("%x", &word) != 1) exit(1);
    return word;
  }
} registers[32];
#include "engine.h"
int main(int count, char **arguments) {
  for (int n = 0; n < 32; n++) registers[n].offset = 4 * n;
  uint32_t old[] = {8, 9}, packets[3][4] = {{1, 2, 3, 4}, {5, 6}, {7, 0}}, reply[4];
  switch (count > 1 ? atoi(arguments[1]) : 0) {
    case 1: e_send(registers, (uint8_t *)old, 8); return 0;
    case 2: registers[E_SEND / 4] = 9; return 0;
    case 3: registers[E_CONTROL / 4] = 1; return 0;
  }
  for (int n = 0; n < 3; n++) {
    uint32_t bytes = e_exchange(registers, (uint8_t *)packets[n], n ? 8 : 16, (uint8_t *)reply, 16);
    for (uint32_t k = 0; k < bytes / 4; k++) fprintf(stderr, "%u", reply[k]);
  }
}
"""


@pytest.mark.slow
@pytest.mark.parametrize("bus", [("wishbone", "32"), ("wishbone", "64"), ("axi-lite", "64")])
def test_the_c_driver_gets_its_own_replies_on_any_bus_and_after_any_restart(bus, tmp_path):
    compile_soc(tmp_path, BENCH.replace("ACCESSES", PIPED), Echo, True, bus)
    header = (tmp_path / "tmesh_ecpix5_tensor.h").read_text("utf-8")
    header = header.replace("tmesh_ecpix5_tensor", "e").replace("TMESH_ECPIX5_TENSOR", "E")
    (tmp_path / "engine.h").write_text(header.replace("volatile uint32_t *", "Register *"), "utf-8")
    (tmp_path / "main.cpp").write_text(FIRMWARE, "utf-8")
    run(tmp_path, "g++", "main.cpp")
    pipe = subprocess.PIPE
    with subprocess.Popen(["vvp", "-n", "bench"], cwd=tmp_path, stdin=pipe, stdout=pipe) as soc:
        pipes = {"stdin": soc.stdout, "stdout": soc.stdin}
        assert run(tmp_path, "./a.out", **pipes).stderr == "12345670"
        for death in "123":
            run(tmp_path, "./a.out", death, **pipes)
            assert run(tmp_path, "./a.out", **pipes).stderr == "12345670"


#: Two source files send a packet each to both of two engines. Every engine has unfinished packets.
TWO_FILES = {
    "other.c": """
#include "e.h"
void send(volatile uint32_t *engine) { e_send(engine, (uint8_t[4]){0}, 4); }
""",
    "main.c": """
#include "e.h"
void send(volatile uint32_t *engine);
int main(void) {
  volatile uint32_t engines[2][32] = {0};
  for (int n = 0; n < 2; n++) {
    engines[n][E_QUEUES / 4] = 0xFF;
    e_send(engines[n], (uint8_t[4]){0}, 4);
    engines[n][E_UNFINISHED / 4] = 1;
  }
  /* A reset would wait for ever until QUEUES is 0. */
  for (int n = 0; n < 4; n++) send(engines[n % 2]);
}
""",
}


def test_the_c_driver_keeps_pending_packets_of_other_engines_and_files(tmp_path, monkeypatch):
    monkeypatch.setattr(package, "Engine", Echo)
    package.write("ecpix5-tensor", tmp_path, "e", mailbox=True)
    for name, text in TWO_FILES.items():
        (tmp_path / name).write_text(text, "utf-8")
    run(tmp_path, "gcc", "-Wall", "-Wextra", "-Werror", *TWO_FILES)
    run(tmp_path, "./a.out")
