"""The default names of modules, and legal forms of a user's names in VHDL, Python and comments."""

import hashlib
import keyword
import re

#: The reserved words of IEEE 1076-2008, and the names that the exported package uses.
_TAKEN_IN_VHDL = frozenset(
    re.findall(
        r"\w+",
        """
    abs access after alias all and architecture array assert assume assume_guarantee attribute
    begin block body buffer bus case component configuration constant context cover default
    disconnect downto else elsif end entity exit fairness file for force function generate generic
    group guarded if impure in inertial inout is label library linkage literal loop map mod nand
    new next nor not null of on open or others out package parameter port postponed procedure
    process property protected pure range record register reject release rem report restrict
    restrict_guarantee return rol ror select sequence severity shared signal sla sll sra srl strong
    subtype then to transport type unaffected units until use variable vmode vprop vunit wait when
    while with xnor xor std_logic std_logic_vector
    """,
    )
)

#: The classes that the LiteX module imports.
_TAKEN_IN_PYTHON = ("Path", "ClockSignal", "Instance", "Module", "ResetSignal")


def name_module(specification: str, *options: str) -> str:
    """Return the default name of a block's module, such as ``tmesh_cordic_f16_beat32``.

    `specification` is like ``cordic f=16``. Empty `options` are left out. A value that no
    identifier can hold, such as -0.5, is replaced by its hash.
    """
    block, *parameters = specification.split()
    words = ["tmesh", re.sub(r"\W", "_", block, flags=re.ASCII)]
    for key, _, value in (parameter.partition("=") for parameter in parameters):
        is_legal = value.isascii() and value.isalnum()
        words.append(key + (value if is_legal else hashlib.sha256(value.encode()).hexdigest()[:8]))
    return "_".join([*words, *filter(None, options)])


def spell_in_vhdl(name: str) -> str:
    """Return a Verilog identifier unchanged if VHDL allows it, else as an extended identifier."""
    is_basic = re.fullmatch(r"[A-Za-z](_?[A-Za-z0-9])*", name)
    return name if is_basic and name.lower() not in _TAKEN_IN_VHDL else f"\\{name}\\"


def name_python_class(name: str) -> str:
    """Turn a Verilog identifier into a CamelCase name for a generated Python class.

    The name gets the prefix `Core` if it would be illegal in Python, or clash with a class that the
    generated module imports.
    """
    words = "".join(part.capitalize() for part in name.split("_"))
    is_free = words.isidentifier() and not keyword.iskeyword(words)
    return words if is_free and words not in _TAKEN_IN_PYTHON else f"Core{words}"


def flatten_description(text: str) -> str:
    """Make `text` safe to put into a comment or a double-quoted string of generated code.

    Double quotes, backslashes, ``*/`` and unprintable characters, such as line breaks, become
    spaces. Repeated spaces are then merged.
    """
    printable = "".join(letter if letter.isprintable() else " " for letter in text)
    return " ".join(re.sub(r'["\\]|\*/', " ", printable).split())
