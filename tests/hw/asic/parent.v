// A tiny parent design: one register feeds the macro, and another takes its answer.
module parent (clock, high, request, answer);
  input clock, high, request;
  output answer;
  wire offered, answered;

  sg13g2_dfrbpq_1 first (.CLK(clock), .RESET_B(high), .D(request), .Q(offered));
  tmesh block (.aclk(clock), .aresetn(high), .s_axis_tvalid(offered), .m_axis_tvalid(answered));
  sg13g2_dfrbpq_1 last (.CLK(clock), .RESET_B(high), .D(answered), .Q(answer));
endmodule
