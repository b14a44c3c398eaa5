/* The C peers of engine_peers.py, as one would write them for speed. They compute in float32, and
 * neither check, round nor clip. The vector types are an extension of GCC and Clang. */

#include <math.h>
#include <stdint.h>
#include <string.h>

#ifdef __SSE__
#include <immintrin.h>
/* Converged entries become denormal, which is slow on x86. Flush them until the function ends. */
static inline void restore_mode(const unsigned *mode) { _mm_setcsr(*mode); }
#define FLUSH_TO_ZERO \
    const unsigned mode __attribute__((cleanup(restore_mode))) = _mm_getcsr(); \
    _mm_setcsr(mode | 0x8040)
#else
#define FLUSH_TO_ZERO
#endif

const char *const compiler = __VERSION__;

typedef float both __attribute__((vector_size(32), aligned(4)));

/* Steps on Bloch vectors. transfers[n][i][j] holds the shares of a_i b_j in both new vectors, where
 * a_0 = b_0 = 1. It has six numbers, so each load takes two spare ones. */
void run_pairs(float (*bloch)[4], int32_t count, const int32_t (*restrict pairs)[2],
               const float (*restrict transfers)[4][4][6], int32_t repeats)
{
    FLUSH_TO_ZERO;
    for (int32_t repeat = 0; repeat < repeats; repeat++)
        for (int32_t n = 0; n < count; n++) {
            float *a = bloch[pairs[n][0]], *b = bloch[pairs[n][1]];
            both rows[4];
            for (int i = 0; i < 4; i++) {
                rows[i] = *(const both *)transfers[n][i][0];
                for (int j = 1; j < 4; j++)
                    rows[i] += *(const both *)transfers[n][i][j] * b[j - 1];
            }
            const both y = (rows[0] + rows[1] * a[0]) + (rows[2] * a[1] + rows[3] * a[2]);
            const float first[4] = {y[0], y[1], y[2], y[3]}, second[4] = {y[3], y[4], y[5], y[6]};
            memcpy(a, first, sizeof first);
            memcpy(b, second, sizeof second);
        }
}

/* Each lane holds one matrix, or one pair. */
#ifdef __AVX512F__
enum { LANES = 16, SWEEPS = 3 };
#else
enum { LANES = 8, SWEEPS = 3 };
#endif
const int32_t lane_count = LANES;
typedef float lanes __attribute__((vector_size(4 * LANES), aligned(4)));
typedef int32_t bits __attribute__((vector_size(4 * LANES)));
typedef struct { lanes re, im; } entry;

#define UNROLLED _Pragma("GCC unroll 16")

/* Steps on separate pairs. A group's Bloch vectors stay in registers for all its repeats. */
void run_separate_pairs(int32_t groups, lanes (*restrict bloch)[6],
                        const lanes (*restrict transfers)[4][4][6], int32_t repeats)
{
    FLUSH_TO_ZERO;
    for (int32_t n = 0; n < groups; n++)
        for (int32_t repeat = 0; repeat < repeats; repeat++) {
            const lanes *a = bloch[n], *b = a + 3;
            lanes y[6];
            UNROLLED for (int i = 0; i < 4; i++)
                UNROLLED for (int k = 0; k < 6; k++) {
                    lanes row = transfers[n][i][0][k];
                    UNROLLED for (int j = 1; j < 4; j++)
                        row += transfers[n][i][j][k] * b[j - 1];
                    y[k] = i ? y[k] + row * a[i - 1] : row;
                }
            UNROLLED for (int k = 0; k < 6; k++)
                bloch[n][k] = y[k];
        }
}

/* 1 / sqrt(x). On x86, an estimate and one step of Newton's method beat the division. */
static inline lanes invert_root(lanes x)
{
#if defined __AVX512F__
    const lanes y = _mm512_rsqrt14_ps(x);
    return y * (1.5f - 0.5f * x * y * y);
#elif defined __AVX__
    const lanes y = _mm256_rsqrt_ps(x);
    return y * (1.5f - 0.5f * x * y * y);
#else
    for (int l = 0; l < LANES; l++)
        x[l] = 1 / sqrtf(x[l]);
    return x;
#endif
}

static inline void turn(entry *p, entry *q, const lanes *c, const entry *s)
{
    const entry x = *p, y = *q;
    *p = (entry){*c * x.re - s->re * y.re - s->im * y.im, *c * x.im - s->re * y.im + s->im * y.re};
    *q = (entry){*c * y.re + s->re * x.re - s->im * x.im, *c * y.im + s->re * x.im + s->im * x.re};
}

/* One Jacobi rotation, which clears x[p][q]. The eigenvectors v may be null. */
static inline __attribute__((always_inline)) void rotate(entry x[4][4], entry v[4][4], int p, int q)
{
    const entry z = x[p][q];
    const lanes d = (x[q][q].re - x[p][p].re) * 0.5f, square = z.re * z.re + z.im * z.im;
    const bits sign = (bits)d & INT32_MIN;
    const lanes gap = (lanes)((bits)d ^ sign) + 1e-15f, r = 0.5f * invert_root(gap * gap + square);
    const lanes cc = 0.5f + gap * r, secant = invert_root(cc), c = cc * secant;
    const lanes sine = (lanes)((bits)r ^ sign) * secant, t = sine * secant; /* both over |z| */
    const entry s = {sine * z.re, sine * z.im};
    x[p][p].re -= t * square;
    x[q][q].re += t * square;
    x[p][q] = x[q][p] = (entry){{0}, {0}};
    UNROLLED for (int k = 0; k < 4; k++) {
        if (k != p && k != q) {
            turn(&x[k][p], &x[k][q], &c, &s);
            x[p][k] = (entry){x[k][p].re, -x[k][p].im};
            x[q][k] = (entry){x[k][q].re, -x[k][q].im};
        }
        if (v)
            turn(&v[k][p], &v[k][q], &c, &s);
    }
}

static inline __attribute__((always_inline)) void solve(const entry given[4][4], lanes values[4],
                                                        entry v[4][4])
{
    static const int order[6][2] = {{0, 1}, {2, 3}, {0, 2}, {1, 3}, {0, 3}, {1, 2}};
    entry x[4][4];
    UNROLLED for (int p = 0; p < 4; p++)
        UNROLLED for (int q = p; q < 4; q++) {
            x[q][p] = (entry){given[p][q].re, -given[p][q].im};
            x[p][q] = (entry){given[p][q].re, given[p][q].im};
        }
    UNROLLED for (int sweep = 0; sweep < SWEEPS; sweep++)
        UNROLLED for (int n = 0; n < 6; n++)
            rotate(x, v, order[n][0], order[n][1]);
    for (int k = 0; k < 4; k++)
        values[k] = x[k][k].re;
}

/* The eigenvalues stay unsorted. */
void find_values(int32_t groups, const entry (*x)[4][4], lanes (*values)[4])
{
    FLUSH_TO_ZERO;
    for (int32_t n = 0; n < groups; n++)
        solve(x[n], values[n], 0);
}

/* With x = m 2^e and m near 1, ln x = e ln 2 + 2 artanh((m - 1) / (m + 1)). It errs by 2e-6. */
static inline lanes take_logarithm(lanes x)
{
    const int32_t root_of_half = 0x3f3504f3;
    const bits e = ((bits)x - root_of_half) >> 23;
    const lanes m = (lanes)((bits)x - e * (1 << 23)), s = (m - 1) / (m + 1), square = s * s;
    const lanes series = s * (2 + square * (2.0f / 3 + square * 0.4f));
    return __builtin_convertvector(e, lanes) * (float)M_LN2 + series;
}

void find_entropies(int32_t groups, const entry (*x)[4][4], lanes *entropies)
{
    FLUSH_TO_ZERO;
    for (int32_t n = 0; n < groups; n++) {
        lanes values[4], sum = {0};
        solve(x[n], values, 0);
        UNROLLED for (int k = 0; k < 4; k++) /* rounding can make an eigenvalue negative */
            sum -= values[k] * take_logarithm((lanes)((bits)values[k] & INT32_MAX));
        entropies[n] = sum;
    }
}

void find_vectors(int32_t groups, const entry (*x)[4][4], lanes (*values)[4], entry (*vectors)[4][4])
{
    FLUSH_TO_ZERO;
    for (int32_t n = 0; n < groups; n++) {
        entry v[4][4];
        UNROLLED for (int k = 0; k < 16; k++)
            v[k / 4][k % 4] = (entry){(lanes){0} + (float)(k % 5 == 0), {0}};
        solve(x[n], values[n], v);
        UNROLLED for (int k = 0; k < 16; k++)
            vectors[n][k / 4][k % 4] = (entry){v[k / 4][k % 4].re, v[k / 4][k % 4].im};
    }
}
