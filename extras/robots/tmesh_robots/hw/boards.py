"""The boards with the engines for maps and for trails."""

from tmesh_hw.boards.board import import_strips, on_ecpix5, on_ulx3s

ULX3S_MAP = on_ulx3s("ulx3s-25f-map", "ULX3S 25F, maps", placer="static")
ULX3S_TRAIL = on_ulx3s("ulx3s-25f-trail", "ULX3S 25F, trails", wide_luts=False)
ECPIX5_MAP = on_ecpix5("ecpix5-map", "ECPIX-5 85F, maps", placer="static")
ECPIX5_TRAIL = on_ecpix5(
    "ecpix5-trail",
    "ECPIX-5 85F, trails",
    wide_luts=False,
    strips=import_strips("tmesh_robots.hw.poses.trail_floorplan:list_strips"),
)
