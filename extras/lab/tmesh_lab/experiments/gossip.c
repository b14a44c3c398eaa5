/* The C peer of peers.py: gossip in the Pauli basis, as one would write it for speed.
 * It computes in float32, and neither rounds nor clips. A vector holds one component of an agent's
 * three axes. The vector type is an extension of GCC and Clang. */

#include <stdint.h>

typedef float lanes __attribute__((vector_size(16), aligned(4)));

void run_sweeps(lanes (*axes)[3], int32_t links, const uint32_t (*restrict pairs)[2],
                const float (*restrict matrices)[3][3], int32_t sweeps,
                const float (*restrict weights)[2])
{
    for (int32_t sweep = 0; sweep < sweeps; sweep++) {
        const float swap = weights[sweep][0], twist = weights[sweep][1];
        for (int32_t link = 0; link < links; link++) {
            lanes *restrict a = axes[pairs[link][0]], *restrict b = axes[pairs[link][1]];
            const float (*r)[3] = matrices[link];
            lanes t[3], d[3];
            for (int k = 0; k < 3; k++)
                t[k] = r[k][0] * b[0] + r[k][1] * b[1] + r[k][2] * b[2];
            for (int k = 0; k < 3; k++) {
                const int p = (k + 1) % 3, q = (k + 2) % 3;
                d[k] = swap * (t[k] - a[k]) + twist * (t[p] * a[q] - t[q] * a[p]);
            }
            for (int k = 0; k < 3; k++) {
                a[k] += d[k];
                b[k] = b[k] - r[0][k] * d[0] - r[1][k] * d[1] - r[2][k] * d[2];
            }
        }
    }
}
