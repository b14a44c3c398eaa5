"""The part of a block's C header that tells how to read and write each number."""

from collections.abc import Iterator, Sequence
from typing import Any

from tmesh.core.tensor.commands import FRACTION
from tmesh.core.tensor.golden.sized_jacobi import EXTRA_BITS
from tmesh_hw.export.packets import Number, Packets

_INTEGER = "An integer"
_COMMAND = {"command": "One of the commands above"}
_ANY_FORMAT = "Any number of fraction bits"
_LIKE_OPERAND = "The operand's fraction bits"

_WIDE_ACCESSORS = """\
/* A number above 32 bits takes two words, the lowest first. These return and set the n-th. */
static inline int64_t {name}_get_wide(const int32_t *member, int n) {{
  return (int64_t)member[2 * n + 1] * ((int64_t)1 << 32) + (uint32_t)member[2 * n];
}}
static inline void {name}_set_wide(int32_t *member, int n, int64_t number) {{
  member[2 * n] = (int32_t)(uint32_t)number;
  member[2 * n + 1] = (int32_t)(uint32_t)((uint64_t)number >> 32);
}}
"""


def list_formats(block: Any) -> dict[str, int | str]:
    """Return the fraction bits of each member of a block's payloads, or a remark in their place.

    The key "*" stands for all other members. A block from outside the catalogue has no entry.
    """
    match type(block).__name__:
        case "TensorStepBlock":
            return {"*": block.format.f}
        case "TensorKroneckerBlock":
            return {"*": block.format.f, "k": block.format.f + 1}
        case "TensorMacBlock":
            f = block.format.f
            return {"u": f, "x": _ANY_FORMAT, "y": f"{f} fraction bits more than x"}
        case "TensorPartialTraceBlock":
            chained = f"{2 * block.format.f + 1} behind tensor-kronecker and tensor-mac"
            return {"y": f"{_ANY_FORMAT}: {chained}", "*": _LIKE_OPERAND}
        case "TensorJacobiBlock":
            return {"x": FRACTION, "*": FRACTION + EXTRA_BITS}
        case "SizedJacobiBlock" | "ParallelJacobiBlock":
            return {"x": block.form.f, "*": block.form.result_fraction}
        case "Cordic":
            return {"*": block.format.fraction, "z": block.format.angle}
        case "Normalise":
            return {"*": block.f, "y": 2 * block.f + 1}
        case "Quotient":
            return {"*": _INTEGER, "r": block.f}
        case "RegistrationBlock":
            return {"*": block.f}
        case "GossipBlock":
            return {**_COMMAND, "*": block.f, "record": f"Indices, or {block.f} fraction bits"}
        case "RelaxBlock":
            return {**_COMMAND, "*": "Integers, whose units and ranges the sheet has"}
        case "ComplexMultiply" | "SquareRoot":
            return {"*": _INTEGER}
        case _:
            return {}


def group_numbers(packets: Packets, side: str) -> dict[str, list[Number]]:
    """Return the numbers, but no flags, of each member of an operand (`side` "i") or result."""
    members: dict[str, list[Number]] = {}
    for number in packets.numbers[side]:
        if not number.is_flag:
            members.setdefault(number.name.partition("[")[0].partition(".")[0], []).append(number)
    return members


def _find_format(packets: Packets, key: str) -> int | str:
    formats = list_formats(packets.component)
    return formats.get(key, formats.get("*", "See the sheet"))


def describe_member(packets: Packets, key: str, numbers: Sequence[Number]) -> str:
    """Return the C comment with the order, the width and the format of a member's `numbers`."""
    names, first = [number.name for number in numbers], numbers[0]
    order = ", ".join(names if len(names) <= 5 else [*names[:4], "...", names[-1]])
    size = f"{first.width} bits, {'signed' if first.signed else 'unsigned'}"
    if first.words > 1:
        size += f", in {first.words} words each, the lowest first"
    fraction = _find_format(packets, key)
    meaning = f"{fraction} fraction bits" if isinstance(fraction, int) else fraction
    return f"  /* {order}: {size}.\n     {meaning}. */"


def declare_formats(name: str, packets: Packets) -> Iterator[str]:
    """Yield the C for each member's fraction bits, and accessors for numbers of two words."""
    members = group_numbers(packets, "i") | group_numbers(packets, "o")
    yield "/* A number's value is its sign-extended integer, divided by 2 to its fraction bits. */"
    for key in members:
        if isinstance(fraction := _find_format(packets, key), int):
            yield f"#define {name.upper()}_{key.upper()}_FRACTION {fraction}"
    if any(numbers[0].words == 2 for numbers in members.values()):
        yield _WIDE_ACCESSORS.format(name=name)
