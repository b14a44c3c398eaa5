"""An ASIC's clock gates for groups of registers, which skip cycles without an enable."""

import re

from tmesh_hw.vendor.sg13g2 import CLOCK_GATE

#: The fewest registers behind a gate. Each is a branch that the clock tree must balance.
FEWEST = 16

_REGISTER = re.compile(r"  cell \$_DFFE?_PP?_ \S+\n((?:    connect .*\n)+)  end\n")


def insert_gates(rtlil: str) -> str:
    """Give the registers of a flat design of generic gates gated clocks, in place of enables.

    Each register is named after its signal. No gate serves under `FEWEST` registers.
    """
    groups = dict[tuple[str, str], list[tuple[str, str]]]()
    registers = [dict(re.findall(r"connect \\(\w) (.*)", x)) for x in _REGISTER.findall(rtlil)]
    for pins in sorted(registers, key=lambda x: re.sub(r"\d+", lambda n: n[0].zfill(9), x["Q"])):
        groups.setdefault((pins["C"], pins.get("E", "")), []).append((pins["D"], pins["Q"]))
    wires, cells = list[str](), list[str]()

    def add_cell(kind: str, name: str, **pins: str) -> None:
        connections = "".join(f"    connect \\{pin} {net}\n" for pin, net in pins.items())
        cells.append(f"  cell {kind} {name}${len(cells)}\n{connections}  end\n")

    for (clock, enable), bits in groups.items():
        controls = {"C": clock, "E": enable} if enable else {"C": clock}
        if enable and len(bits) >= FEWEST:
            wires.append(gated := f"$gated{len(wires)}")
            add_cell(f"\\{CLOCK_GATE}", "$gating", CLK=clock, GATE=enable, GCLK=gated)
            controls = {"C": gated}
        kind = "$_DFFE_PP_" if "E" in controls else "$_DFF_P_"
        for d, q in bits:
            add_cell(kind, "\\" + re.sub(r"[^\w.]", "", q), D=d, Q=q, **controls)
    rest = _REGISTER.sub("", rtlil).rstrip().removesuffix("end")
    return "".join([rest, *(f"  wire {wire}\n" for wire in wires), *cells, "end\n"])
