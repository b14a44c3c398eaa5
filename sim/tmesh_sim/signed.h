// Replaces Verilator's signed operators by ones with fewer instructions, for the code that follows.
//
// `n` is the width of the operands. Verilator masks each result, so its higher bits do not matter.
#pragma once

#include "verilated.h"

#define VL_EXTENDS_II(result_bits, n, x) IData(int32_t(IData(x) << (32 - (n))) >> (32 - (n)))
#define VL_EXTENDS_QQ(result_bits, n, x) QData(int64_t(QData(x) << (64 - (n))) >> (64 - (n)))
#define VL_EXTENDS_QI VL_EXTENDS_QQ

// The low bits of a product do not depend on whether its factors are signed.
#define VL_MULS_III(n, a, b) (IData(a) * IData(b))
#define VL_MULS_QQQ(n, a, b) (QData(a) * QData(b))

static inline IData shift_signed(IData x, IData by) { return int32_t(x) >> (by < 31 ? by : 31); }
#define VL_SHIFTRS_III(result_bits, n, by_bits, x, by) shift_signed(VL_EXTENDS_II(32, n, x), by)
