"""Users' designs instantiate the default names of modules, so these must never change."""

import pytest

from tmesh_hw.catalogue import block
from tmesh_hw.export.convert import name_module
from tmesh_hw.ip.block import wrap_in_packets
from tmesh_hw.ip.package import module_name

#: What `tmesh verilog` of release 0.11 calls each block. If a circuit changes, so does its digest.
#: `name_module` must then map the new digest to the old one; do not edit this table.
RELEASED_NAMES = {
    "tensor-kronecker": "tmesh_tensor_kronecker_block_05ca7834",
    "tensor-partial-trace": "tmesh_tensor_partial_trace_block_dc18140a",
    "tensor-mac": "tmesh_tensor_mac_block_bccf739a",
    "tensor-step": "tmesh_tensor_step_block_d2c5cb86",
    "tensor-jacobi": "tmesh_tensor_jacobi_block_10ed4048",
    "tensor-jacobi n=4": "tmesh_sized_jacobi_block_7f5b1db3",
    "parallel-jacobi": "tmesh_parallel_jacobi_block_cd37359d",
    "complex-multiplier width=18": "tmesh_complex_multiply_13cfaab2",
    "cordic f=16": "tmesh_cordic_232e0493",
    "gossip f=16 agents=64 links=256": "tmesh_gossip_block_058fb6ff",
    "normalise f=16 width=40 states=1 interval=4": "tmesh_normalise_dbb4cf57",
    "quotient f=16": "tmesh_quotient_78d8780e",
    "registration f=16": "tmesh_registration_block_2b303545",
    "relax lanes=1 bodies=2 links=2 rows=2": "tmesh_relax_block_60ac16d1",
    "square-root width=26": "tmesh_square_root_dff1580f",
}


@pytest.mark.slow
@pytest.mark.parametrize("text", RELEASED_NAMES)
def test_a_block_keeps_its_released_name(text):
    packets = wrap_in_packets(block(text), beat=0, flag_word=False)
    assert name_module(packets) == RELEASED_NAMES[text]


def test_an_engine_keeps_its_released_name():
    assert module_name("ecpix5-tensor") == "tmesh_ecpix5_tensor"
