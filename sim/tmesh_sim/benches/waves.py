"""Names the signals of a step's waveform, which cocotb's switch ``WAVES=1`` asks for."""

import os
import re

from tmesh_hw.export import Packets

#: The file that cocotb writes into a bench's folder.
WAVEFORM = "dump.vcd"

#: The handshakes of the step's three ports, each with its expression.
_HANDSHAKES = {
    "clock": "aclk",
    "reset": "~aresetn",
    "u_stored": "s_axis_u_tvalid & s_axis_u_tready & s_axis_u_tlast",
    "in_valid": "s_axis_tvalid",
    "in_ready": "s_axis_tready",
    "out_valid": "m_axis_tvalid",
    "out_ready": "m_axis_tready",
    "out_saturated": "m_axis_tuser[0]",
    "out_vanished": "m_axis_tuser[1]",
}


def wants_waves() -> bool:
    """Tell whether ``WAVES`` is true, as cocotb reads it."""
    return os.environ.get("WAVES", "").lower() in ("1", "yes", "y", "on", "true", "enable")


def probe_step(verilog: str, packets: Packets, f: int) -> str:
    """Return a step's `verilog` with a scope ``step``, which is all that Verilator then traces.

    That scope has the handshakes, and each qubit's ρ₀₀ and ρ₀₁ as real numbers. The thousands of
    registers in between would make a file of gigabytes.
    """
    probes = [f"wire {name} = {value};" for name, value in _HANDSHAKES.items()]
    for side, prefix, port in ("i", "in", "s_axis_tdata"), ("o", "out", "m_axis_tdata"):
        for field in packets.list_beat_fields(side):
            if entry := re.fullmatch(r"(\w+)\[0\]\[(\d)\]\.(re|im)", field.name):
                qubit, column, part = entry.groups()
                name = f"{prefix}_{qubit}_0{column}_{part}"
                number = f"$signed({port}[{field.start} +: {field.width}])"
                probes.append(f"real {name}; always @* {name} = {number} / {1 << f}.0;")
    scope = ["// verilator tracing_on", "if (1) begin : step", *probes, "end", "endmodule"]
    return "// verilator tracing_off\n" + verilog.replace("endmodule", "\n".join(scope), 1)
