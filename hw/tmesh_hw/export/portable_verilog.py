"""Verilog for other people's tools: simulators, linters and synthesis."""

import itertools
import re

from tmesh.support.errors import InvalidInput
from tmesh_hw import yosys

#: Flat, so that no module of it can share a name with another one's, and without unread signals.
#: `opt_mem` removes the idle write port of a table.
_PASSES = (
    "proc",
    "flatten",
    "opt_expr",
    "opt_clean -purge",
    "opt_mem",
    "opt_clean -purge",
    "splitnets -driver",
    "memory_collect",
)

#: An attribute on a line of its own, unless it is one that guides synthesis.
_OTHER_ATTRIBUTE = re.compile(r"^ *\(\* (?!keep |ram_style |parallel_case ).* \*\)\n", re.MULTILINE)

#: Warnings of `verilator -Wall` that the Verilog waives, each with the reason.
WAIVED = {
    "WIDTHEXPAND": "operands are extended as IEEE 1364 says; constants have their shortest width",
    "WIDTHTRUNC": "the same in conditions, where any bit counts",
    "CASEOVERLAP": "one-hot selections; the design never sets two bits",
    "PROCASSINIT": "registers have a value at power-up and another when clocked",
    "DECLFILENAME": "a file may have another name than its module",
    "UNUSEDSIGNAL": "carries and rounded bits that arithmetic drops, byte addresses of registers",
    "SYNCASYNCNET": "between two clocks, a reset's synchroniser takes it at once",
    "TIMESCALEMOD": "the module has no delays, and a timescale would leak into the next file",
}

#: A name in Verilog that needs no backslash.
_IDENTIFIER = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")

#: Words that cannot be names (IEEE 1800, annex B). Verilator reads any file as SystemVerilog.
_KEYWORDS = frozenset(
    re.findall(
        r"\w+",
        """
    always and assign automatic begin buf bufif0 bufif1 case casex casez cell cmos config
    deassign default defparam design disable edge else end endcase endconfig endfunction
    endgenerate endmodule endprimitive endspecify endtable endtask event for force forever fork
    function generate genvar highz0 highz1 if ifnone incdir include initial inout input instance
    integer join large liblist library localparam macromodule medium module nand negedge nmos
    nor noshowcancelled not notif0 notif1 or output parameter pmos posedge primitive pull0 pull1
    pulldown pullup pulsestyle_ondetect pulsestyle_onevent rcmos real realtime reg release
    repeat rnmos rpmos rtran rtranif0 rtranif1 scalared showcancelled signed small specify
    specparam strong0 strong1 supply0 supply1 table task time tran tranif0 tranif1 tri tri0 tri1
    triand trior trireg unsigned use uwire vectored wait wand weak0 weak1 while wire wor xnor
    xor bit byte logic int interface package program class enum struct union
    accept_on alias always_comb always_ff always_latch assert assume before bind bins binsof break
    chandle checker clocking const constraint context continue cover covergroup coverpoint cross
    dist do endchecker endclass endclocking endgroup endinterface endpackage endprogram endproperty
    endsequence eventually expect export extends extern final first_match foreach forkjoin global
    iff ignore_bins illegal_bins implements implies import inside interconnect intersect join_any
    join_none let local longint matches modport nettype new nexttime null packed priority property
    protected pure rand randc randcase randsequence ref reject_on restrict return s_always
    s_eventually s_nexttime s_until s_until_with sequence shortint shortreal soft solve static
    string strong super sync_accept_on sync_reject_on tagged this throughout timeprecision timeunit
    type typedef unique unique0 until until_with untyped var virtual void wait_order weak wildcard
    with within
    """,
    )
)

#: The declaration of a memory, and its initial words in order, a line for each.
_MEMORY = re.compile(
    r"(?P<declaration>  reg (?P<bits>\[\d+:0\] )?(?P<name>\\\S+ |\w+) \[\d+:0\];\n)"
    r"  initial begin\n(?P<words>(?:    (?P=name)\[\d+\] = \d+'\w+;\n)+)  end\n"
)

#: A register without a name of its own; and any register, with the first signal that it loads.
_ANONYMOUS = re.compile(r"(?P<path>\\\S+\.)register(?P<number>(?:(?:[$\[]|\.\d)\S*)? )")
_LOAD = re.compile(r"(\\\S+ ) <= [^\\\n]*(\\\S+ )")


def check_name(name: str) -> None:
    """Raise `InvalidInput` unless a module may have this name."""
    if not _IDENTIFIER.fullmatch(name) or name in _KEYWORDS:
        raise InvalidInput(f"name must be a Verilog identifier, not {name!r}")


def portable_verilog(rtlil: str, top: str, name: str) -> str:
    """Convert RTLIL with top module `top` into one flat Verilog-2005 module called `name`.

    The text includes lint waivers for Verilator. Raises ``ValueError`` for an illegal module name.
    """
    check_name(name)
    passes = (f"hierarchy -top {top}", *_PASSES, f"rename {top} {name}")
    text = yosys.run(rtlil, *passes, "write_verilog {out}")
    text = _OTHER_ATTRIBUTE.sub("", text).replace("(* keep = 1 *)", '(* keep = "true" *)')
    return add_waivers(_rewrite_memories(_name_delays(text)), WAIVED)


def _name_delays(verilog: str) -> str:
    """Name each anonymous register after the signal that it delays, such as ``valid_delay2``."""
    sources = dict(_LOAD.findall(verilog))

    def rename(register: re.Match[str]) -> str:
        source, chain = register[0], set[str]()
        while _ANONYMOUS.fullmatch(source) and source not in chain:
            chain.add(source)
            source = sources.get(source, "")
        name = re.findall(r"[\\.]([A-Za-z]\w*)(?:[^.]|\.\d)*$", source) or ["logic"]
        return f"{register['path']}{name[0]}_delay{len(chain)}{register['number']}"

    return _ANONYMOUS.sub(rename, verilog)


def _rewrite_memories(verilog: str) -> str:
    """Rewrite the memories in `verilog`, so that synthesis needs no ``initial`` block.

    ASIC tools ignore such blocks, so a ROM becomes a function with a case for each word. A RAM of
    zeros is cleared by a loop that only simulators see. Any other RAM keeps its block.
    """
    written = set(re.findall(r"^ +(\\\S+ |\w+)\[.*\] <= ", verilog, re.MULTILINE))
    roms, loops = [], itertools.count(1)

    def rewrite(memory: re.Match[str]) -> str:
        name, words = memory["name"], re.findall(r" = (\S+);", memory["words"])
        if name not in written:
            roms.append(name)
            return _write_rom(name, memory["bits"] or "", words)
        if not all(re.fullmatch(r"\d+'[hd]0+", word) for word in set(words)):
            return memory[0]
        return (
            f"{memory['declaration']}`ifndef SYNTHESIS\n"
            f"  initial begin : zeros_{next(loops)}\n    integer n;\n"
            f"    for (n = 0; n < {len(words)}; n = n + 1) {name}[n] = {words[0]};\n"
            "  end\n`endif\n"
        )

    verilog = _MEMORY.sub(rewrite, verilog)
    for name in roms:
        verilog = re.sub(rf"(= {re.escape(name)})\[(.*)\];", r"\1(\2);", verilog)
        for register in re.findall(rf"(\w+) <= {re.escape(name)}\(", verilog):
            verilog = _clear_for_simulators(verilog, register)
    return verilog


def _clear_for_simulators(verilog: str, register: str) -> str:
    """Let the read `register` of a ROM start at zero, but only in simulators.

    A chip tolerates any bits there at power-up. In a four-state simulator, an X would outlast a
    short reset, and then stay in each counter that the ROM's words drive.
    """
    cleared = f"`ifndef SYNTHESIS\n  initial {register} = 0;\n`endif\n"
    return re.sub(rf"(?m)^  reg (\[\d+:0\] )?{register};\n", rf"\g<0>{cleared}", verilog)


def _write_rom(name: str, bits: str, words: list[str]) -> str:
    """Return a Verilog function `name` of the range `bits`, which gives the word at an address."""
    width = max(1, (len(words) - 1).bit_length())
    labels = [*(f"{width}'d{address}" for address in range(len(words) - 1)), "default"]
    cases = (f"      {label}: word_ = {word};\n" for label, word in zip(labels, words, strict=True))
    return (
        f"  function {bits}{name};\n    input [{width - 1}:0] address_;\n    reg {bits}word_;\n"
        f"    begin\n      case (address_)\n{''.join(cases)}      endcase\n"
        f"      {name} = word_;\n    end\n  endfunction\n"
    )


def add_waivers(verilog: str, reasons: dict[str, str]) -> str:
    """Turn off some of Verilator's warnings within `verilog`. `reasons` has one for each."""
    lines = ["// verilator lint_save"]
    for rule, reason in reasons.items():
        lines += [f"// {reason}", f"// verilator lint_off {rule}"]
    return "\n".join([*lines, verilog.rstrip("\n"), "// verilator lint_restore", ""])
