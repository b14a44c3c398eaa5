// Drives a block of `tmesh_hw.streams` under random stalls and resets, and prints each event.
module bench;
  parameter I = 1, O = 1, U = 1, WORDS = 1, OPERANDS = 1, ROWS = 1, CYCLES = 1, LIFE = 1;
  reg [I-1:0] operands [0:OPERANDS-1];
  reg [U-1:0] rows [0:ROWS-1];
  reg clk = 0, rst = 1, i_valid = 0, u_valid = 0, o_ready = 0;
  wire i_ready, u_ready, o_valid;
  wire [O-1:0] result;
  integer cycle = 0, sent = 0, loaded = 0, end_of_life = LIFE;
  wire drains = cycle > CYCLES;

  tmesh block (
    .clk(clk), .rst(rst),
`ifdef HAS_U
    .i_u__payload(rows[loaded % ROWS]), .i_u__valid(u_valid), .i_u__ready(u_ready),
`endif
    .i__payload(operands[sent % OPERANDS]), .i__valid(i_valid), .i__ready(i_ready),
    .o__payload(result), .o__valid(o_valid), .o__ready(o_ready));

  initial begin
    $readmemh("operands.hex", operands);
    $readmemh("rows.hex", rows);
  end

  always #5 clk = !clk;

  always @(posedge clk) begin
    cycle <= cycle + 1;
    rst <= cycle == end_of_life && !drains;
    // The receiver stops for a third of each life, so that the block fills up.
    o_ready <= drains || ($random % 2 && cycle % LIFE / (LIFE / 3) != 1);
    if (rst) begin
      $display("reset %0d 0", cycle);
      end_of_life <= cycle + LIFE + {$random} % LIFE;
      sent <= (sent + WORDS - 1) / WORDS * WORDS;
      loaded <= (loaded + 3) / 4 * 4;
      i_valid <= 0;
      u_valid <= 0;
    end else begin
      if (u_valid && u_ready) begin
        $display("row %0d %0h", cycle, loaded % ROWS);
        loaded <= loaded + 1;
      end
      if (i_valid && i_ready) begin
        $display("operand %0d %0h", cycle, sent % OPERANDS);
        sent <= sent + 1;
      end
      if (o_valid) $display("%0s %0d %0h", o_ready ? "result" : "waits", cycle, result);
      if (!i_valid || i_ready) i_valid <= $random % 4 != 0 && !drains;
      if (!u_valid || u_ready) u_valid <= $random % 8 == 0 && cycle % LIFE > LIFE / 8;
    end
    if (cycle == CYCLES + 2 * LIFE) $finish;
  end
endmodule
