// Eigenvalues of a noisy Bell state, by the module that this command writes:
//   $ tmesh verilog 'tensor-jacobi lanes=1' --beat 32 --name solver
// With Icarus:
//   $ iverilog -g2005 -o bell eigensolver_tb.v solver.v && vvp bell
// With the Verilator in T-MESH's `.venv`:
//   $ verilator-cli --binary -Wno-fatal -CFLAGS -std=c++20 -MAKEFLAGS CFG_CXXFLAGS_PCH_I=-include eigensolver_tb.v solver.v && obj_dir/Veigensolver_tb
`timescale 1ns / 1ps
module eigensolver_tb;
  reg aclk = 0, aresetn = 0, valid = 0;
  reg [4:0] word = 0;
  wire ready, given, last;
  wire signed [31:0] value;
  integer found = 0;

  // 0.8 |Φ+><Φ+| + 0.2 I/4 in Q(2, 16), in the order of the data sheet solver.md.
  reg signed [31:0] state [0:15];
  integer n;
  initial begin
    for (n = 0; n < 16; n = n + 1) state[n] = 0;
    state[0] = 29491;   // 0.45: row 0, column 0
    state[1] = 3277;    // 0.05: row 1, column 1
    state[2] = 3277;    // 0.05: row 2, column 2
    state[3] = 29491;   // 0.45: row 3, column 3
    state[12] = 26214;  // 0.40: row 0, column 3
  end

  solver solver (
    .aclk(aclk), .aresetn(aresetn),
    .s_axis_tdata(state[word[3:0]]), .s_axis_tuser(2'b00), .s_axis_tlast(word == 15),
    .s_axis_tvalid(valid), .s_axis_tready(ready),
    .m_axis_tdata(value), .m_axis_tuser(), .m_axis_tlast(last),
    .m_axis_tvalid(given), .m_axis_tready(1'b1)
  );

  always #5 aclk = ~aclk;
  initial begin
    #50 aresetn = 1;
    #20 valid = 1;
  end

  always @(posedge aclk) begin
    if (valid && ready) begin
      word <= word + 1;
      if (word == 15) valid <= 0;
    end
    if (given) begin
      found = found + 1;
      // Eigenvalues have six fraction bits more. The further words are for eigenvectors.
      if (found <= 4) $display("eigenvalue %0d: %.4f", found, $itor(value) / 4194304.0);
      if (last) $finish;
    end
  end
endmodule
