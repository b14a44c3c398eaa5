"""A self-checking Verilog testbench for a bare block, with results from its golden model."""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_hw.export.packets import numbers
from tmesh_hw.ip.design import Port
from tmesh_hw.ip.patient import PatientBlock
from tmesh_hw.ip.tensor import TensorStepBlock, list_row_cycles
from tmesh_hw.ip.testbench import OPERANDS, OPERATORS, draw_operands, draw_steps, list_sources

#: The values of some ports, by cycle and by name.
type _Schedule = defaultdict[int, dict[str, int]]

#: The cycle of the first operand, before which the rows of a U fit.
_START = 3


def write_bare_testbench(
    name: str, component: PatientBlock, ports: Sequence[Port], latency: int, has_cells: bool
) -> str:
    """Return a testbench for the module `name`, which has the inner block of `component`."""
    stimuli, checks = _schedule_operations(component, latency)
    widths = {port.name: port.width for port in ports}
    inputs = [port.name for port in ports[3:] if not port.output]

    def list_cases(schedule: _Schedule, statement: str) -> str:
        text = ""
        for cycle, values in sorted(schedule.items()):
            literals = (
                (key, f"{widths[key]}'h{x:x}") for key, x in values.items() if key in widths
            )
            text += (
                f"\n        {cycle}: begin {' '.join(statement.format(*x) for x in literals)} end"
            )
        return text

    template = Path(__file__).with_name("bare_testbench.v.in").read_text(encoding="utf-8")
    return template.format(
        name=name,
        sources=list_sources(name, has_cells),
        cycles=max(checks) + latency + 1,
        widest=max(widths.values()),
        declarations="\n  ".join(map(_declare, ports)),
        ports=",\n    ".join(f".{key}({key})" for key in widths),
        scrambles="".join(f"\n    scramble; {key} = noise[{widths[key] - 1}:0];" for key in inputs),
        idle=" ".join(f"{key} = 0;" for key in inputs if key.endswith("_valid")),
        stimuli=list_cases(stimuli, "{} = {};"),
        checks=list_cases(checks, 'check("{0}", {0}, {1});'),
    )


def _declare(port: Port) -> str:
    bits = f"[{port.width - 1}:0] " * (port.width > 1)
    if port.output:
        return f"wire {bits}{port.name};"
    return f"reg {bits}{port.name} = {int(port.name == 'rst')};"


def _schedule_operations(component: PatientBlock, latency: int) -> tuple[_Schedule, _Schedule]:
    """Return the inputs of random operations, and the outputs that they must give."""
    rng, width = np.random.default_rng(0), component.format.width
    stimuli: _Schedule = defaultdict(dict)
    checks: _Schedule = defaultdict(dict)
    # Most operands come at the full rate, and the others up to three cycles late.
    delays = rng.integers(-6, 4, OPERANDS).clip(0)
    starts = (_START + component.interval * np.arange(OPERANDS) + delays.cumsum()).tolist()
    if isinstance(component, TensorStepBlock):
        operators, operands, results = draw_steps(component, rng)
        for start, u in zip(starts[:: OPERANDS // OPERATORS], operators, strict=True):
            for n, row in enumerate(u):
                flags = {"i_u_valid": 1, "i_u_last": int(n == 3), "i_u_saturated": 0}
                stimuli[start - 3 + n] |= flags | {"i_u_row": _join(row.ravel().tolist(), width)}
    else:
        operands, results = draw_operands(component, rng)
    for start, operand, result in zip(starts, operands, results, strict=True):
        given, wanted = (
            _name_ports(component.i, "i", operand),
            _name_ports(component.o, "o", result),
        )
        if "i_general" in given:
            del wanted["o_k" if given["i_general"] else "o_row"]
        if "i_u" in given:
            for n, (place, cycles) in enumerate(list_row_cycles(component.block)):
                row = (given["i_u"] >> 8 * width * n) % (1 << 8 * width) << 8 * width * place
                for cycle in cycles:
                    stimuli[start + cycle]["u"] = stimuli[start + cycle].get("u", 0) | row
        stimuli[start] |= given
        checks[start + latency] |= wanted
    checks[starts[-1] + latency]["o_overrun"] = 0
    return stimuli, checks


def _name_ports(stream: Any, side: str, row: IntArray) -> dict[str, int]:
    """Return the bits of each port in a pulse, from the `row` of the `stream`'s numbers."""
    values, ports = iter(row.tolist()), {f"{side}_valid": 1}
    for key, field in stream.payload.shape():
        parts = numbers(field.shape)
        ports[f"{side}_{key}"] = _join([next(values) for _ in parts], parts[0].width)
    return ports


def _join(values: Sequence[int], width: int) -> int:
    """Return the bits of `values`, the first one lowest."""
    return sum(value % (1 << width) << width * n for n, value in enumerate(values))
