"""The instruction set of the microcoded engine.

An instruction is one word, with fields for arithmetic, memory access and control flow. All fields
act in the same cycle, on the values that the registers had before it. Only the multiplier is late:
an instruction sees the product of the factors that the previous instruction selected. The assembler
allows for this.

An instruction can select one of the 16-bit registers in `Register`: three constants, and variables
such as addresses and vector components. The engine also has these special registers:

====================  ==============================================================================
register              holds
====================  ==============================================================================
A, 40 bits            the accumulator
B, 40 bits            a second operand for A, such as a divisor or a running sum
Q, 24 bits            the digits of a quotient or root
N, 16 bits            the remaining digits of a radicand
L, 16 bits            the loop counter
P                     an address in the memory
M, 16 bits            the word last read from the memory
W, 32 bits            the latest input word, and whether it ends its packet
====================  ==============================================================================
"""

import enum

from amaranth.lib import data


class Register(enum.IntEnum):
    """The 16-bit registers that a microcode instruction can select.

    The selected register is the multiplier's second factor, or the target of a STORE operation.
    """

    ONE = 0  #: 1
    UNIT = 1  #: 2ᶠ, the number 1 in Q(2, f)
    OPERATOR = 2  #: words of an operator
    COUNT = 3
    FORM = 4  #: the address of the operator
    PLACE = 5  #: the addresses of both agents' states
    OTHER_PLACE = 6
    COMMAND = 7
    X = 8  #: a vector: the other agent's, while two are combined
    Y = 9
    Z = 10
    U = 11  #: a second vector
    V = 12
    W = 13
    BITS = 14  #: the option bits of a slot or round
    SQUARINGS = 15


class Operand(enum.IntEnum):
    """The sources from which a microcode instruction can take the multiplier's first factor.

    The factor is a signed 16-bit number.
    """

    MEMORY = 0  #: M
    IMMEDIATE = 1
    LOW = 2  #: halves of W
    HIGH = 3
    TABLE = 4  #: the word read at P, in the table of constants
    POINTER = 5  #: P
    UNIT = 6  #: 2ᶠ


class Operation(enum.IntEnum):
    """The arithmetic operations that a microcode instruction can perform.

    Most write their result to the accumulator A. The comment beside each member gives that result,
    or names another target register. In those comments, p is the multiplier's product.
    """

    KEEP = 0
    SET = 1  #: p
    ADD = 2  #: A + p
    SUBTRACT = 3  #: A − p
    NEGATE = 4  #: −A
    ADD_B = 5  #: A + B
    SUBTRACT_B = 6  #: A − B
    DOUBLE = 7  #: 2 A
    QUADRUPLE = 8  #: 4 A
    HALVE = 9  #: ⌊A / 2⌋
    FLOOR = 10  #: ⌊A / 2^(f+1)⌋
    ROUND = 11  #: A / 2^(f+1), half to even
    SATURATE = 12  #: clip to 16 bits, and set the saturation flag
    SATURATE_SLACK = 13  #: the same; flag only beyond the slack of `pauli`
    CLIP = 14  #: the same, without a flag
    DIVIDE = 15  #: A ≥ B: A = 2 (A − B), else 2 A; the answer is shifted into Q
    ROOT = 16  #: A = 2 A + the next two bits of N; B = 4 Q + 1: the next trial
    STORE = 17  #: to the register
    SET_B = 18  #: B = A
    FROM_B = 19  #: B
    CLEAR_Q = 20  #: Q = 0
    FROM_Q = 21  #: Q
    SET_N = 22  #: N = M
    POINT = 23  #: P = A
    SET_L = 24  #: L = A
    REPEAT = 25  #: L = the immediate
    CYCLES = 26  #: A and B take the lower and upper half of the cycle counter
    CLEAR_CYCLES = 27  #: the cycle counter is 0


class Access(enum.IntEnum):
    """The memory accesses that a microcode instruction can make.

    A word that is read stays in the register M until the next access.
    """

    NONE = 0
    READ = 1  #: at P
    READ_NEXT = 2  #: at P, then increment P
    WRITE_NEXT = 3  #: A to P, then increment P
    READ_AT = 4  #: at the immediate, counted from `PAGE` words before the end of the memory
    WRITE_AT = 5  #: A to that address


class Flow(enum.IntEnum):
    """The control-flow actions of a microcode instruction: jumps, calls, loops, input and output.

    A jump takes its target address from the instruction's immediate field.
    """

    NEXT = 0
    JUMP = 1
    IF_NEGATIVE = 2  #: A < 0
    IF_NOT_NEGATIVE = 3
    IF_ZERO = 4
    IF_NOT_ZERO = 5
    IF_ODD = 6
    IF_LAST = 7  #: W is the last of its packet
    IF_NOT_LAST = 8
    IF_FITS = 9  #: W is a number of 16 bits
    IF_SATURATED = 10  #: the saturation flag is set; the test clears it
    LOOP = 11  #: decrement L, and jump unless it reaches 0
    CALL = 12
    RETURN = 13
    GET = 14  #: wait for an input word, into W
    PUT = 15  #: output M (high half) and A (low half); wait until taken
    PUT_LAST = 16
    IF_WARM = 17  #: a GET has run since the device was configured


#: Words that an immediate can address.
PAGE = 512

#: Bits of an immediate, which has a sign where it is an operand.
IMMEDIATE_BITS = 12

#: Depth of the call stack.
DEPTH = 3

#: A word of the program.
LAYOUT = data.StructLayout(
    {
        "operation": 5,
        "operand": 3,
        "register": 4,
        "access": 3,
        "flow": 5,
        "immediate": IMMEDIATE_BITS,
    }
)
