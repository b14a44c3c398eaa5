"""A module's default name follows from its block, its parameters and the export's options."""

import pytest

from tmesh_hw.catalogue import block
from tmesh_hw.ip import bare_design, block_design
from tmesh_hw.ip.block import name_export, wrap_in_packets
from tmesh_hw.ip.names import name_module
from tmesh_hw.ip.package import module_name

#: Users' designs instantiate these names.
NAMES = {
    "tensor-kronecker": "tmesh_tensor_kronecker",
    "tensor-partial-trace f=12": "tmesh_tensor_partial_trace_f12",
    "tensor-mac interval=2 f=16": "tmesh_tensor_mac",
    "tensor-step lanes=2 interval=16 f=14": "tmesh_tensor_step_f14_interval16_lanes2",
    "tensor-jacobi": "tmesh_tensor_jacobi",
    "tensor-jacobi lanes=1": "tmesh_tensor_jacobi_lanes1",
    "tensor-jacobi f=16": "tmesh_tensor_jacobi_n4",
    "parallel-jacobi n=2 vectors=false": "tmesh_parallel_jacobi_n2_vectorsfalse",
    "cordic f=16": "tmesh_cordic_f16",
    "normalise interval=4 states=1 width=40 f=16": "tmesh_normalise_f16_width40_states1_interval4",
}


def name(text, beat=0, flag_word=False, vendor="portable"):
    return name_export(wrap_in_packets(block(text), beat, flag_word), vendor)


@pytest.mark.parametrize("text", NAMES)
def test_a_name_has_the_parameters_in_one_order_and_no_defaults(text):
    assert name(text) == NAMES[text]


def test_each_option_that_changes_the_circuit_changes_the_name():
    assert name("cordic f=8", 64, True, "ecp5") == "tmesh_cordic_f8_beat64_flag_word_ecp5"
    assert name("parallel-jacobi n=2", 32, True) == "tmesh_parallel_jacobi_n2"
    assert name("parallel-jacobi n=2", 64) == "tmesh_parallel_jacobi_n2_beat64"


def test_values_that_no_identifier_holds_give_different_legal_names():
    names = {name_module(f"my-block gain={value}") for value in ("15", "-15", "1.5", "[1,5]")}
    assert len(names) == 4
    assert all(each.isidentifier() for each in names)


@pytest.mark.slow
def test_an_exported_module_has_its_default_name():
    packed = block_design(block("square-root width=4"), "", beat=32)
    assert "module tmesh_square_root_width4_beat32(" in packed.verilog
    bare = bare_design(block("tensor-partial-trace"), "", vendor="cells")
    assert "module tmesh_tensor_partial_trace_bare_cells(" in bare.verilog


def test_an_engine_keeps_its_released_name():
    assert module_name("ecpix5-tensor") == "tmesh_ecpix5_tensor"
