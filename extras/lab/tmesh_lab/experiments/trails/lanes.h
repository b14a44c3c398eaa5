/* What the C peers for trails share. A vector holds one number of several hypotheses.
 * Its type is an extension of GCC and Clang. */

#include <stdint.h>
#include <string.h>

#if defined(__AVX512F__)
#include <immintrin.h>
#define LANES 16
#define INVERT(x) _mm512_rcp14_ps(x)
#define INVERT_ROOT(x) _mm512_rsqrt14_ps(x)
#elif defined(__AVX__)
#include <immintrin.h>
#define LANES 8
#define INVERT(x) _mm256_rcp_ps(x)
#define INVERT_ROOT(x) _mm256_rsqrt_ps(x)
#elif defined(__aarch64__)
#include <arm_neon.h>
#define LANES 4
#define INVERT(x) vrecpeq_f32(x)
#define INVERT_ROOT(x) vrsqrteq_f32(x)
#else
#include <xmmintrin.h>
#define LANES 4
#define INVERT(x) _mm_rcp_ps(x)
#define INVERT_ROOT(x) _mm_rsqrt_ps(x)
#endif

typedef float lanes __attribute__((vector_size(4 * LANES), aligned(4)));
typedef int32_t mask __attribute__((vector_size(4 * LANES), aligned(4)));

typedef struct { float a[3], b[3], range, weight; } Row;
typedef struct { int32_t first, second, begin, end; } Link;

const int32_t lanes_in_vector = LANES;

static inline lanes choose(mask condition, lanes yes, lanes no)
{
    return (lanes)((condition & (mask)yes) | (~condition & (mask)no));
}
