"""The cocotb benches of the tensor engine and of its four blocks, on their exported Verilog."""
