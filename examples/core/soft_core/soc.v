// A PicoRV32, its memory, a console and the engine on one AXI4-Lite bus. See firmware.c.
`timescale 1ns / 1ps
module soc;
  localparam BYTES = 16384;
  reg clk = 0, resetn = 0;
  always #5 clk <= !clk;
  initial #100 resetn = 1;

  // The processor has one access at a time, and holds its address until the response.
  wire [31:0] awaddr, araddr, wdata, engine_rdata;
  wire [3:0] wstrb;
  wire awvalid, wvalid, bready, arvalid, rready, trap, irq;
  wire engine_awready, engine_wready, engine_bvalid, engine_arready, engine_rvalid;
  wire writes_engine = awaddr[31], reads_engine = araddr[31];
  reg [31:0] memory_rdata;
  reg memory_bvalid = 0, memory_rvalid = 0;

  // verilator lint_off PINMISSING
  picorv32_axi #(.ENABLE_IRQ(1), .MASKED_IRQ(~32'd8), .LATCHED_IRQ(0), .STACKADDR(BYTES)) cpu (
    .clk(clk), .resetn(resetn), .trap(trap), .irq({28'd0, irq, 3'd0}),
    .mem_axi_awaddr(awaddr), .mem_axi_awvalid(awvalid),
    .mem_axi_awready(!writes_engine || engine_awready),
    .mem_axi_wdata(wdata), .mem_axi_wstrb(wstrb), .mem_axi_wvalid(wvalid),
    .mem_axi_wready(!writes_engine || engine_wready),
    .mem_axi_bvalid(memory_bvalid || engine_bvalid), .mem_axi_bready(bready),
    .mem_axi_araddr(araddr), .mem_axi_arvalid(arvalid),
    .mem_axi_arready(!reads_engine || engine_arready),
    .mem_axi_rdata(reads_engine ? engine_rdata : memory_rdata),
    .mem_axi_rvalid(memory_rvalid || engine_rvalid), .mem_axi_rready(rready));

  engine engine (
    .aclk(clk), .aresetn(resetn), .irq(irq),
    .s_axil_awaddr(awaddr[6:0]), .s_axil_awvalid(awvalid && writes_engine),
    .s_axil_awready(engine_awready),
    .s_axil_wdata(wdata), .s_axil_wstrb(wstrb), .s_axil_wvalid(wvalid && writes_engine),
    .s_axil_wready(engine_wready),
    .s_axil_bresp(), .s_axil_bvalid(engine_bvalid), .s_axil_bready(bready),
    .s_axil_araddr(araddr[6:0]), .s_axil_arvalid(arvalid && reads_engine),
    .s_axil_arready(engine_arready),
    .s_axil_rdata(engine_rdata), .s_axil_rresp(), .s_axil_rvalid(engine_rvalid),
    .s_axil_rready(rready));

  // The memory and the console respond after one clock.
  reg [7:0] memory [0:BYTES-1];
  integer n, image;
  initial begin
    image = $fopen("firmware.bin", "rb");
    if ($fread(memory, image) == 0) $fatal(1, "firmware.bin is missing");
  end
  always @(posedge clk) begin
    memory_bvalid <= awvalid && !writes_engine;
    memory_rvalid <= arvalid && !reads_engine;
    for (n = 0; n < 4; n = n + 1) begin
      memory_rdata[8*n +: 8] <= memory[araddr + n];
      if (awvalid && awaddr < BYTES && wstrb[n]) memory[awaddr + n] <= wdata[8*n +: 8];
    end
    if (awvalid && awaddr == 32'h10000000) $write("%c", wdata[7:0]);
    if (awvalid && awaddr == 32'h10000004) $write(" %0d", $signed(wdata));
    if (trap) $finish;
  end
  initial #10_000_000 $fatal(1, "the firmware has not ended within a million clocks");
endmodule
