// C entry points around a Verilated top with a UDP socket. Datagrams move at the rate of the wire:
// ports.h defines BYTES_PER_CLOCK and OVERHEAD, the bytes around a datagram. A clock is one of the
// link, in which the engine has ENGINE_CLOCKS.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <deque>
#include <vector>

#include "ports.h"
#include "simulation.h"

// Verilator's spelling of Amaranth's socket__i__valid and so on.
#define SOCKET(name) top.socket___05F##name
#define IN(name) SOCKET(i___05F##name)
#define OUT(name) SOCKET(o___05F##name)

namespace {

constexpr int BEAT = 4;
constexpr uint64_t LAST = 1ull << 8 * BEAT;

// Clocks without work after which the board cannot send by itself.
constexpr int64_t SETTLED = 64;

// One direction of the wire. Time is counted in bytes.
struct Wire {
    double free_at = 0;

    // A wire that was idle has saved no time for later.
    bool is_free(double now) {
        free_at = std::max(free_at, now - BYTES_PER_CLOCK - BEAT);
        return free_at <= now;
    }
};

struct Datagram {
    std::vector<uint32_t> beats;
    uint64_t peer;
};

struct Board : Simulation {
    std::deque<Datagram> inward;
    size_t next_beat = 0;
    Datagram outward;
    Wire to_board, to_host;
    double now = 0;
    int64_t quiet = 0;

    void half(int clk) {
        top.clk = clk;
        evaluate();
#if ENGINE_CLOCKS > 1
        for (int edge = 0; edge < (clk ? 2 * ENGINE_CLOCKS : 0); edge++) {
            top.engine_clock = edge % 2;
            evaluate();
        }
#endif
    }

    void reset() {
        IN(valid) = 0;
        for (int level : {1, 1, 1, 0}) {
            top.rst = level;
            for (int clk : {0, 1}) half(clk);
        }
    }

    // Returns whether `outward` is complete.
    bool clock() {
        now += BYTES_PER_CLOCK;
        IN(valid) = to_board.is_free(now) && !inward.empty();
        const bool ends = IN(valid) && next_beat + 1 == inward.front().beats.size();
        if (IN(valid)) {
            IN(payload) = inward.front().beats[next_beat] | (ends ? LAST : 0);
            SOCKET(source)[0] = static_cast<uint32_t>(inward.front().peer);
            SOCKET(source)[1] = inward.front().peer >> 32;  // the port, and no MAC address
        }
        OUT(ready) = to_host.is_free(now);
        half(0);
        quiet = top.busy || OUT(valid) || !inward.empty() ? 0 : quiet + 1;
        if (IN(valid) && IN(ready)) {
            to_board.free_at += BEAT + (ends ? OVERHEAD : 0);
            next_beat = ends ? 0 : next_beat + 1;
            if (ends) inward.pop_front();
        }
        bool complete = false;
        if (OUT(valid) && OUT(ready)) {
            complete = OUT(payload) & LAST;
            outward.beats.push_back(static_cast<uint32_t>(OUT(payload)));
            outward.peer = SOCKET(destination)[0] | uint64_t{SOCKET(destination)[1]} << 32;
            to_host.free_at += BEAT + (complete ? OVERHEAD : 0);
        }
        half(1);
        return complete;
    }
};

}  // namespace

extern "C" {

void* tmesh_open(const char* trace_path) { return open_driver<Board>(trace_path); }

void tmesh_close(void* handle) { close_driver<Board>(handle); }

// Puts a datagram of `n` bytes on the wire, behind the earlier ones.
void tmesh_send(void* handle, const uint8_t* data, int64_t n, uint64_t peer) {
    if (n == 0) return;
    Datagram datagram{std::vector<uint32_t>((n + BEAT - 1) / BEAT), peer};
    std::memcpy(datagram.beats.data(), data, n);
    auto& board = *static_cast<Board*>(handle);
    board.inward.push_back(std::move(datagram));
    board.quiet = 0;
}

// Runs until a datagram has come, the board has settled, or `cycles` clocks have passed. Returns
// the clocks. `got` counts the datagram's bytes, of which `out` takes at most `room`.
int64_t tmesh_clock(void* handle, int64_t cycles, uint8_t* out, int64_t room, int64_t* got,
                    uint64_t* peer) {
    auto& board = *static_cast<Board*>(handle);
    int64_t clocks = 0;
    *got = 0;
    while (clocks < cycles && board.quiet < SETTLED && !*got) {
        clocks++;
        if (!board.clock()) continue;
        *got = std::min<int64_t>(room, BEAT * board.outward.beats.size());
        *peer = board.outward.peer;
        std::memcpy(out, board.outward.beats.data(), *got);
        board.outward.beats.clear();
    }
    return clocks;
}

}  // extern "C"
