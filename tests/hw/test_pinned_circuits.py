"""Routed boards and exported blocks keep their circuits, bit for bit.

The boards barely meet their clocks, three exports are signed off as layouts, and users' designs
hold the others. Even a signal's name or an unused counter changes a circuit. After a deliberate
change, route the board or repeat the layout, update its page, and only then its hash here.
"""

import hashlib

import pytest

from tmesh_hw import catalogue, ip
from tmesh_hw.boards import BOARDS, build

#: The start of the SHA-256 of each board's RTLIL, with a build digest of zero.
BOARD_HASHES = {
    "ulx3s-25f-tensor": "c92f36824678e193ec25174c258fc615",
    "ecpix5-tensor": "fd46849c6f814ba31caddbd7886e8391",
    "ulx3s-25f-trail": "84fcfd18110d5a15ecf17dd88c0ff510",
    "ecpix5-trail": "fbdf478a45ae5625f7ffdcf97e7805ee",
    "ecpix5-map": "73d5599f4bea801aeb23c08f2fdf3c69",
    "ulx3s-25f-map": "20b161a57c95daa05ed3d054c094b649",
}

#: The same for the Verilog of exports, by vendor and block. That text holds the module's name.
EXPORT_HASHES = {
    ("cells", "complex-multiplier width=18"): "f77b74449b4c59af490e375b906bcf0b",
    ("cells", "tensor-partial-trace"): "9d139b7ad1019f174377793e86e14bf8",
    ("cells", "tensor-step interval=16"): "cd13d6bd6bfb58073579f85047d7760a",
    ("portable", "tensor-kronecker"): "975b2d4273560c0138881e436183559b",
    ("portable", "tensor-mac"): "3e64df42a4b8df6cf36a1e5c998e283a",
    ("portable", "tensor-jacobi"): "a40fe79b7643c5e0c002293da8a23be5",
    ("portable", "tensor-step"): "6a2910026a18b8858ca9bf41cd0443b3",
    ("portable", "parallel-jacobi n=4"): "e783487e9bf843f99da9f182a9b2b353",
    ("portable", "tensor-jacobi n=8 f=14"): "877d8a0cf1aec6d9e7da6f236f804d42",
    ("portable", "normalise f=16 width=40 states=1 interval=4"): "d088efa77f4fa4756b7ab2a5a80c22be",
    ("portable", "quotient f=16"): "107b84510b3031632d12a2a53176731e",
    ("portable", "square-root width=26"): "9e3264a4754dc1e0d3a92ba90e3f8ad7",
}


def hash_text(text):
    return hashlib.sha256(text.encode()).hexdigest()[:32]


@pytest.mark.slow
@pytest.mark.long_cases(name=[name for name in BOARD_HASHES if name != "ulx3s-25f-tensor"])
@pytest.mark.parametrize("name", BOARD_HASHES)
def test_a_routed_board_keeps_its_circuit(name):
    pytest.importorskip("amaranth_boards")
    assert hash_text(build.write_circuit(BOARDS[name])) == BOARD_HASHES[name]


@pytest.mark.slow
@pytest.mark.long_cases(
    text=["tensor-step interval=16", "tensor-step", "parallel-jacobi n=4", "tensor-jacobi n=8 f=14"]
)
@pytest.mark.parametrize(("vendor", "text"), EXPORT_HASHES)
def test_an_export_keeps_its_verilog(vendor, text):
    design = ip.block_design(catalogue.block(text), text, vendor=vendor)
    assert hash_text(design.verilog) == EXPORT_HASHES[vendor, text]
