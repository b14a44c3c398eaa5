// C entry points around a Verilated stream component: one call runs a whole batch.
//
// ports.h (generated) defines I_WIDTHS, O_WIDTHS (bits of each field), O_SIGNED, and I_WORDS,
// O_WORDS (32-bit words of each payload).
#include <cstdint>
#include <cstring>
#include <random>
#include <string>

#include "ports.h"
#include "simulation.h"

namespace {

struct Core : Simulation {
    std::minstd_rand stalls;  // outlives a run's pauses, which must not change its clocks
    // A $fatal must not end the process that the library is part of.
    Core() { context.fatalOnError(false); }
    void reset() {
        top.aresetn = top.s_axis_tvalid = 0;
        for (int clk : {0, 1, 0, 1, 0}) half(clk);
        top.aresetn = 1;
        for (int clk : {1, 0, 1}) half(clk);
    }
    void half(int clk) {
        top.aclk = clk;
        evaluate();
    }
};

// A field has at most 62 bits, and at most 31 lie below it in its first word: 93.
void pack(const int64_t* row, uint32_t* words) {
    std::memset(words, 0, 4 * I_WORDS);
    unsigned at = 0;
    for (unsigned width : I_WIDTHS) {
        const uint64_t value = static_cast<uint64_t>(*row++) & (~uint64_t{0} >> (64 - width));
        auto bits = static_cast<unsigned __int128>(value) << (at % 32);
        for (unsigned n = at / 32; bits; bits >>= 32) words[n++] |= static_cast<uint32_t>(bits);
        at += width;
    }
}

void unpack(const uint32_t* words, int64_t* row) {
    unsigned at = 0, n = 0;
    for (unsigned width : O_WIDTHS) {
        const uint32_t* word = words + at / 32;
        auto bits = static_cast<unsigned __int128>(word[2]) << 64 |
                    static_cast<uint64_t>(word[1]) << 32 | word[0];
        // Shifted left, then right, to extend the sign.
        const uint64_t high = static_cast<uint64_t>(bits >> (at % 32)) << (64 - width);
        row[n] = O_SIGNED[n] ? static_cast<int64_t>(high) >> (64 - width)
                             : static_cast<int64_t>(high >> (64 - width));
        at += width;
        n++;
    }
}

}  // namespace

extern "C" {

void* tmesh_open(const char* trace_path) { return open_driver<Core>(trace_path); }

void tmesh_reset(void* handle) { static_cast<Core*>(handle)->reset(); }

int tmesh_wait(void* handle, int64_t clocks) {
    auto& core = *static_cast<Core*>(handle);
    int replies = 0;
    core.top.m_axis_tready = 0;
    while (clocks-- > 0) {
        core.half(0);
        replies |= core.top.m_axis_tvalid;
        core.half(1);
    }
    return replies;
}

void tmesh_close(void* handle) { close_driver<Core>(handle); }

// The counts of a run, which goes on over several calls.
struct Progress {
    int64_t sent, received, cycles, quiet;
};

// Sends `n` rows and collects `answers` replies. Each cycle delays the next row with probability
// `late_in`, and the next reply with `late_out`. Returns the clock cycles from the first input to
// the last reply, -1 when nothing moved for `patience` cycles, or -2 after a $fatal. Returns
// -3 now and then, so that Python can take a Ctrl-C; the same call then goes on from `progress`.
int64_t tmesh_run(void* handle, int64_t n, const int64_t* in, int64_t answers, int64_t* out,
                  int64_t patience, double late_in, double late_out, uint32_t seed,
                  Progress* progress) {
    auto& core = *static_cast<Core*>(handle);
    auto& top = core.top;
    const int64_t in_fields = sizeof(I_WIDTHS) / sizeof(*I_WIDTHS);
    const int64_t out_fields = sizeof(O_WIDTHS) / sizeof(*O_WIDTHS);
    uint32_t words[I_WORDS > O_WORDS ? I_WORDS : O_WORDS] = {};
    auto [sent, received, cycles, quiet] = *progress;
    auto& random = core.stalls;
    if (cycles == 0) random.seed(seed);
    auto late = [&](double chance) { return chance > 0 && random() < chance * random.max(); };
    if (cycles == 0) top.s_axis_tvalid = 0;
    while (received < answers || sent < n) {
        if (!top.s_axis_tvalid && sent < n && !late(late_in)) {
            pack(in + sent * in_fields, words);
            std::memcpy(&top.s_axis_tdata, words, sizeof(top.s_axis_tdata));
            top.s_axis_tvalid = 1;
        }
        top.m_axis_tready = received < answers && !late(late_out);
        core.half(0);
        const bool accepted = top.s_axis_tvalid && top.s_axis_tready;
        const bool answered = top.m_axis_tvalid && top.m_axis_tready;
        if (answered) {
            std::memcpy(words, &top.m_axis_tdata, sizeof(top.m_axis_tdata));
            unpack(words, out + received * out_fields);
        }
        core.half(1);
        cycles++;
        sent += accepted;
        received += answered;
        if (accepted) top.s_axis_tvalid = 0;
        quiet = accepted || answered ? 0 : quiet + 1;
        if (quiet > patience) return -1;
        // To ask takes a lock.
        if (cycles % 1024 == 0 && core.context.gotError()) return -2;
        if (cycles % 16384 == 0) {
            *progress = {sent, received, cycles, quiet};
            return -3;
        }
    }
    return core.context.gotError() ? -2 : cycles;
}

}  // extern "C"
