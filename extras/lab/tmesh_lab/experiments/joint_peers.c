// A circuit on a joint state in float32, as real 16×16 transfer matrices on its tiles.
//
// The matrix stays in registers, and each number of a tile scales one of its columns. The new tile
// is one vector, and becomes the state's last two axes. So no number needs a shuffle.

#include <stdint.h>

typedef float Tile __attribute__((vector_size(64)));

static inline __attribute__((always_inline)) void
mix_tiles(int32_t tiles, const Tile *columns, int64_t down, int64_t across, const uint16_t *starts,
          const float *state, Tile *restrict results) {
    for (int32_t tile = 0; tile < tiles; tile++) {
        const float *row = state + starts[tile];
        Tile sums[2] = {{0}, {0}}; // two chains hide more of the latency
        for (int i = 0; i < 4; i++, row += down) {
            __asm__("" : "+r"(row)); // the compiler must keep one pointer for the whole row
            for (int j = 0; j < 4; j++) sums[j % 2] += columns[4 * i + j] * row[j * across];
        }
        results[tile] = sums[0] + sums[1];
    }
}

// A gate has the `strides` of its two axes, and the `starts` of its tiles. The state alternates
// between `state` and `spare`.
void apply_gates(int32_t gates, int32_t tiles, const Tile *transfers, const int32_t *strides,
                 const uint16_t *starts, float *state, float *spare) {
    for (int32_t gate = 0; gate < gates; gate++) {
        Tile columns[16];
        for (int n = 0; n < 16; n++) columns[n] = transfers[16 * gate + n];
        const int64_t down = strides[2 * gate], across = strides[2 * gate + 1];
        Tile *results = (Tile *)spare;
        // With a constant stride, each load fuses with its multiplication.
        switch (across) {
        case 1: mix_tiles(tiles, columns, down, 1, starts, state, results); break;
        case 4: mix_tiles(tiles, columns, down, 4, starts, state, results); break;
        case 16: mix_tiles(tiles, columns, down, 16, starts, state, results); break;
        case 64: mix_tiles(tiles, columns, down, 64, starts, state, results); break;
        case 256: mix_tiles(tiles, columns, down, 256, starts, state, results); break;
        default: mix_tiles(tiles, columns, down, 1024, starts, state, results);
        }
        starts += tiles;
        float *written = spare;
        spare = state;
        state = written;
    }
}
