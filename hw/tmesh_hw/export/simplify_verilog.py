"""Rewriting of Yosys's Verilog into a shorter form that simulates faster."""

import re

#: A repeated bit, which is how Yosys writes a sign extension.
_BITS = re.compile(r"((?:\\\S+ |[A-Za-z_]\w*) ?\[\d+\])((?:, \1)+)")

#: A register that takes its next value.
_REGISTER = re.compile(r"  always @\((\w+ \S+)\)\n    (\S+) +<= (\\\$\d+) ;\n")

#: A combinational process, the left side of an assignment in it, and a name there.
_PROCESS = re.compile(r"  always @\* begin\n.*?^  end\n", re.DOTALL | re.MULTILINE)
_LEFT = re.compile(r"^( +\S[^=\n]*) = ", re.MULTILINE)
_NAME = re.compile(r"\\\S+|[A-Za-z_]\w*")

#: A trigger for a process that depends on no signal.
_WAKE = re.compile(r"    if \(\\\$auto\$\S+ \) begin end\n")

#: A memory whose words all start as zero. A line for each word takes seconds to compile.
_ZEROS = re.compile(
    r"(  reg (?:\[\d+:0\] )?(\S+) +\[(\d+):0\];\n)"
    r"  initial begin\n(?:    \2 ?\[\d+\] = \d+'h0+;\n)+  end\n"
)


def simplify_verilog(verilog: str) -> str:
    """Rewrite Verilog from Yosys into shorter Verilog for the same circuit.

    - A repeated bit, ``{a, a, a}``, becomes a replication, ``{3{a}}``.
    - A memory that is initialised to zero word by word gets a loop instead.
    - A combinational process that only computes a register's next value is merged with that
      register's clocked process.
    """
    verilog = _ZEROS.sub(_clear_in_loop, verilog)
    counted = _BITS.sub(lambda m: f"{{{len(m[2].split(', '))}{{{m[1]}}}}}", verilog)
    modules = re.split(r"(?<=^endmodule\n)", counted, flags=re.MULTILINE)
    return "".join(map(_merge_register_processes, modules))


def _clear_in_loop(memory: re.Match[str]) -> str:
    declaration, name, last = memory.groups()
    n = f"cleared{memory.start()}"
    loop = f"for ({n} = 0; {n} <= {last}; {n} = {n} + 1) {name} [{n}] = 0;"
    return f"{declaration}  integer {n};\n  initial {loop}\n"


def _merge_register_processes(module: str) -> str:
    registers = {m[3]: m for m in _REGISTER.finditer(module)}
    for process in _PROCESS.findall(module):
        targets = {name for left in _LEFT.findall(process) for name in _NAME.findall(left)}
        register = registers.get(targets.pop()) if len(targets) == 1 else None
        # Its own uses of the next value, its declaration, and the register.
        if register and module.count(f"{register[3]} ") == process.count(f"{register[3]} ") + 2:
            module = module.replace(process, _clock_process(process, *register.groups()))
            module = module.replace(register[0], "")
            module = re.sub(rf"  reg (\[\d+:0\] )?{re.escape(register[3])} ;\n", "", module)
    return module


def _clock_process(process: str, edge: str, register: str, following: str) -> str:
    """Rewrite a Verilog ``always @*`` process so that it assigns `register` at the clock `edge`.

    The process computed `following`, the register's next value. Its default assignment, which only
    keeps the old value, is dropped.
    """
    text = _WAKE.sub("", process).replace("always @*", f"always @({edge})", 1)
    text = _LEFT.sub(lambda m: f"{m[1].replace(following, register)} <= ", text)
    name = re.escape(register)
    return re.sub(rf"\A(.*\n)    {name}  <= {name} ?;\n", r"\1", text)
