// Resets the module `block` for RESETS clocks, sends it sent.hex, and prints each reply.
module power_up_tb;
  parameter IN = 8, OUT = 8, SENT = 1, REPLIES = 1, RESETS = 1;
  localparam PATIENCE = 20000;

  reg aclk = 0, aresetn = 1;
  reg [IN-1:0] beats[0:SENT-1];
  integer sent = 0, replies = 0, idle = 0;
  wire offered = aresetn && sent < SENT;
  wire taken, answered;
  wire [OUT-1:0] reply;

  block block (
    .aclk(aclk), .aresetn(aresetn),
    .s_axis_tdata(offered ? beats[sent] : {IN{1'b0}}), .s_axis_tvalid(offered), .s_axis_tready(taken),
    .m_axis_tdata(reply), .m_axis_tvalid(answered), .m_axis_tready(1'b1)
  );

  initial begin
    $readmemh("sent.hex", beats);
    #1 aresetn = 0;
    forever #5 aclk = !aclk;
  end

  always @(posedge aclk) begin
    aresetn <= aresetn || idle + 1 == RESETS;
    sent <= sent + (offered && taken);
    replies <= replies + answered;
    idle <= answered ? 0 : idle + 1;
    if (answered) $display("reply %h", reply);
    if ((replies < REPLIES && idle < PATIENCE) !== 1) $finish;
  end
endmodule
