// Resets an engine with 32-bit words, sends it sent.hex, and prints each word of its replies.
module netlist_tb;
  parameter SENT = 1, REPLIES = 1;
  localparam CYCLES = 5000;

  reg aclk = 0;
  reg [39:0] words[0:SENT-1];
  integer cycle = 0, sent = 0, replies = 0;
  // The engine registers its reset, so the first word waits a little longer.
  wire aresetn = cycle >= 2, offered = cycle >= 4 && sent < SENT;
  wire taken, answered;
  wire [39:0] reply;

  tmesh engine (
    .aclk(aclk), .aresetn(aresetn),
    .s_axis_tdata(offered ? words[sent] : 40'b0), .s_axis_tvalid(offered), .s_axis_tready(taken),
    .m_axis_tdata(reply), .m_axis_tvalid(answered), .m_axis_tready(1'b1)
  );

  initial begin
    $readmemh("sent.hex", words);
    forever #5 aclk = !aclk;
  end

  always @(posedge aclk) begin
    cycle <= cycle + 1;
    sent <= sent + (offered && taken);
    replies <= replies + answered;
    if (answered) $display("reply %h", reply);
    if ((replies < REPLIES && cycle < CYCLES) !== 1) $finish;
  end
endmodule
