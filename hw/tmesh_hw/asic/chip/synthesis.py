"""The chip's logic as standard cells and SRAMs."""

import gzip
from pathlib import Path

from tmesh.core.config import CoreConfig
from tmesh.support.builds import cached_build
from tmesh_hw.asic.chip.top import ChipTop
from tmesh_hw.asic.flow.processes import SG13G2
from tmesh_hw.asic.flow.synthesis import WRITE_JSON, map_design
from tmesh_hw.asic.netlist import Netlist, parse_json
from tmesh_hw.digest import build_digest
from tmesh_hw.export import convert
from tmesh_hw.vendor import Sg13g2


def synthesise_chip(config: CoreConfig) -> Netlist:
    """Return the netlist of a `ChipTop`, which takes minutes unless the cache has it."""
    digest = build_digest(config)

    def make(folder: Path) -> Path:
        rtlil = convert(ChipTop(config=config, digest=digest), Sg13g2())
        text = map_design(rtlil, SG13G2, WRITE_JSON, saves_area=True)
        (path := folder / "netlist").write_bytes(gzip.compress(text.encode(), compresslevel=1))
        return path

    packed = cached_build("chip.gz", (digest, SG13G2.find_liberty().read_bytes()), make)
    return parse_json(gzip.decompress(packed.read_bytes()).decode())
