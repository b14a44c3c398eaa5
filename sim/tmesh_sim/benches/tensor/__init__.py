"""The cocotb benches of the tensor engine and of its blocks, on their exported Verilog."""
