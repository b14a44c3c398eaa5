// Clocks the export for a SoC, and moves the words of its streams as a DMA does.
#include <cstdint>
#include <cstring>
#include <random>

#include "ports.h"  // CLOCK_RATIO
#include "simulation.h"

// One direction of a transfer; see `Burst` in simulated_soc.py.
struct Burst {
    char* memory;
    int64_t size, moved, has_ended;
};

namespace {

struct Soc : Simulation {
    std::minstd_rand random{1};

    void tick() {
        for (int half = 1; half <= 2 * CLOCK_RATIO; half++) {
            top.relax_clk = half % 2 == 0;
            top.aclk = half == 2 * CLOCK_RATIO;
            evaluate();
        }
    }
    void reset() {
        top.aresetn = top.s_axis_tvalid = top.m_axis_tready = 0;
        tick();
        top.aresetn = top.s_axil_rready = 1;
        tick();
    }
};

}  // namespace

extern "C" {

void* soc_open() { return open_driver<Soc>(""); }
void soc_close(void* soc) { close_driver<Soc>(soc); }
void soc_reset(void* soc) { static_cast<Soc*>(soc)->reset(); }

// Runs `cycles`, in a quarter of which each stream stalls. Meanwhile it reads the engine's register
// at `address` again and again, and returns the last value.
uint32_t soc_run(void* handle, int cycles, Burst* out, Burst* in, int address) {
    auto& soc = *static_cast<Soc*>(handle);
    auto& top = soc.top;
    const int64_t word = sizeof top.s_axis_tdata;
    auto may_move = [&](Burst* b) { return !b->has_ended && b->moved < b->size && soc.random() % 4; };
    top.s_axil_araddr = address;
    top.s_axil_arvalid = 1;
    while (cycles--) {
        if (!top.s_axis_tvalid && may_move(out)) {
            std::memcpy(&top.s_axis_tdata, out->memory + out->moved, word);
            top.s_axis_tlast = out->moved + word == out->size;
            top.s_axis_tvalid = 1;
        }
        top.m_axis_tready = may_move(in);
        if (top.m_axis_tvalid && top.m_axis_tready) {
            std::memcpy(in->memory + in->moved, &top.m_axis_tdata, word);
            in->moved += __builtin_popcount(top.m_axis_tkeep);
            in->has_ended = top.m_axis_tlast;
        }
        // No output of the engine depends on an input of the same cycle.
        const bool is_taken = top.s_axis_tvalid && top.s_axis_tready;
        soc.tick();
        if (is_taken) {
            out->moved += word;
            out->has_ended = top.s_axis_tlast;
            top.s_axis_tvalid = 0;
        }
    }
    return top.s_axil_rdata;
}

}  // extern "C"
