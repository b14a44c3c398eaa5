"""Every block passes the lint of its own FuseSoC core, at the corners of its parameters."""

import shlex

import pytest

from tmesh.cli import main
from tmesh_hw.catalogue import blocks
from tmesh_sim.exports import lint

#: The arguments of `tmesh verilog`: each block's least and greatest form, with all options in turn.
CORNERS = [
    "'tensor-jacobi n=2 f=8 vectors=false' --beat=128 --vendor=ecp5",
    "'parallel-jacobi n=2 vectors=false' --beat=64 --vendor=ecp5",
    "'complex-multiplier width=2' --beat=128 --flag-word",
    "'complex-multiplier width=18' --vendor=ecp5",
    "'cordic f=4 iterative=true' --beat=64",
    "'cordic f=16' --flag-word",
    "'gossip f=4 agents=2 links=1' --beat=64",
    "'gossip f=4 agents=31 links=31'",
    "'gossip f=16 agents=131071 links=131071' --vendor=ecp5",
    "'normalise f=5 width=14 states=1 interval=4' --beat=128",
    "'normalise f=16 width=64 states=16 interval=128' --vendor=ecp5",
    "'parallel-jacobi n=3'",
    "'parallel-jacobi n=7' --beat=128",
    "'parallel-jacobi n=8' --vendor=ecp5",
    "'parallel-jacobi n=2 f=17' --vendor=cells",
    "'parallel-jacobi n=8 f=20' --vendor=ecp5",
    "'quotient f=2 vectors=1' --beat=64",
    "'quotient f=16 vectors=16 carry=1024' --vendor=ecp5",
    "'registration f=4' --beat=128",
    "'registration f=16' --vendor=ecp5",
    "'relax lanes=1 bodies=2 links=2 rows=2' --beat=64",
    "'relax lanes=1 bodies=4096 links=65535 rows=65535' --vendor=ecp5",
    "'relax lanes=16 bodies=2 links=2 rows=2'",
    "'square-root width=1' --beat=128",
    "'square-root width=26'",
    "'tensor-jacobi lanes=1' --beat=64 --vendor=ecp5",
    "'tensor-jacobi n=2 f=20 lanes=8'",
    "'tensor-jacobi n=8 f=24' --beat=64",
    "'tensor-kronecker interval=16' --beat=128",
    "tensor-kronecker --vendor=ecp5",
    "'tensor-mac interval=16' --beat=64 --flag-word",
    "tensor-mac --vendor=ecp5",
    "tensor-partial-trace --beat=128",
    "'tensor-step interval=16' --beat=128",
    "tensor-step --vendor=ecp5",
    "'tensor-step interval=16 f=10' --beat=32 --flag-word --vendor=ecp5",
    "'tensor-step interval=16 f=24' --beat=64 --vendor=ecp5",
]


def test_every_block_has_corners():
    assert {words.split()[0].strip("'") for words in CORNERS} == blocks().keys()


@pytest.mark.slow
@pytest.mark.long_cases(words=CORNERS[2:])
@pytest.mark.parametrize("words", CORNERS)
def test_an_export_passes_its_own_lint(words, tmp_path):
    assert main(["verilog", *shlex.split(words), "--name=mine", f"--folder={tmp_path}"]) == 0
    assert lint("--top-module", "mine", *tmp_path.glob("*.sv"), tmp_path / "mine.v") == ""
