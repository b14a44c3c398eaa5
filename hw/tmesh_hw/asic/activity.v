// Feeds a block without a pause, and traces its nets in a part of the run. Macros: see power.py.
`timescale 1ns / 1ps
module activity;
  reg aclk = 0, aresetn = 0, valid = 0;
  reg [`I-1:0] operands [0:`COUNT-1];
  wire [`O-1:0] result;
  wire ready, given;
  integer next = 0, cycle = 0;

  `TOP top(
    .aclk(aclk), .aresetn(aresetn),
    .s_axis_tdata(operands[next]), .s_axis_tvalid(valid), .s_axis_tready(ready),
    .m_axis_tdata(result), .m_axis_tvalid(given), .m_axis_tready(1'b1)
  );

  initial $readmemh("operands.hex", operands);
  always #5 aclk = ~aclk;

  always @(posedge aclk) begin
    if (given === 1'b1) $display("%h", result);
    if (valid && ready) next <= #1 next + 1 == `COUNT ? `SETUP : next + 1;
    aresetn <= #1 cycle > 4;
    valid <= #1 cycle > 8;
    cycle <= cycle + 1;
    if (cycle == `BEGIN) begin
      $dumpfile("run.vcd");
      $dumpvars(1, top);
    end
    if (cycle == `END) $finish;
  end
endmodule
