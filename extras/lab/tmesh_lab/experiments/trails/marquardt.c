/* Levenberg-Marquardt for rigid trails and range rows, as one would write it for speed.
 * Each lane of a float32 vector works on one start, and takes the next as soon as it is done.
 * The Jacobians are analytic. The loss is Huber's: first a wide one, which converges sooner.
 * A block Cholesky factorisation uses the envelope of the normal equations, which the caller keeps
 * narrow by the order of the bodies. */

#include <math.h>
#include <stdlib.h>

#include "lanes.h"

enum { X, Y, Z, TURN, FREEDOMS, COS = TURN, SIN, NUMBERS };

typedef lanes Body[NUMBERS], Vector[FREEDOMS], Block[FREEDOMS][FREEDOMS];
/* A link's normal equations for its second body, and where that lies from the first. */
typedef struct { Block normal; Vector gradient; lanes east, north; } Sums;
typedef struct { float first_width, width, damping, tolerance, max_iterations; } Settings;

#define EACH(k, count) _Pragma("GCC unroll 5") for (int k = 0; k < (count); k++)
#define ALLOCATE(type, count) aligned_alloc(64, (count) * sizeof(type) + 63 & ~63)

static inline lanes at_least(lanes x, lanes least) { return choose(x > least, x, least); }

/* Return a link's loss. `sums` gets the lower triangle of its normal equations. */
static inline lanes linearise(const Link *link, const Row *rows, const Body *bodies, lanes width,
                              Sums *sums)
{
    const lanes *p = bodies[link->first], *q = bodies[link->second];
    const lanes east = q[X] - p[X], north = q[Y] - p[Y], up = q[Z] - p[Z];
    Sums total = {.east = east, .north = north};
    lanes loss = {0};
    for (const Row *row = rows + link->begin; row < rows + link->end; row++) {
        const lanes bx = q[COS] * row->b[0] - q[SIN] * row->b[1];
        const lanes by = q[SIN] * row->b[0] + q[COS] * row->b[1];
        const lanes dx = bx + east - p[COS] * row->a[0] + p[SIN] * row->a[1];
        const lanes dy = by + north - p[SIN] * row->a[0] - p[COS] * row->a[1];
        const lanes dz = up + (row->b[2] - row->a[2]);
        const lanes square = dx * dx + (dy * dy + (dz * dz + 1e-6f)), inverse = INVERT_ROOT(square);
        const lanes residual = square * inverse - row->range;
        const lanes cost = residual * residual * row->weight;
        const lanes huber = width * INVERT_ROOT(at_least(cost, width * width));
        const lanes ux = dx * inverse, uy = dy * inverse;
        const Vector slope = {ux, uy, dz * inverse, bx * uy - by * ux};
        loss += cost * huber * (2 - huber);
        EACH(i, FREEDOMS) {
            const lanes weighted = slope[i] * (huber * row->weight);
            total.gradient[i] += weighted * residual;
            EACH(j, i + 1) total.normal[i][j] += weighted * slope[j];
        }
    }
    *sums = total;
    return loss;
}

/* Add a link to the blocks `own`, `other` and `between` of its bodies, and to the right-hand side.
 * The first body's slopes are the second's negated, with the lever between both in its turn. */
static inline void assemble(const Sums *sums, Block own, Block other, Block between, Vector first,
                            Vector second)
{
    Block mixed;
    const lanes east = sums->east, north = sums->north, *gradient = sums->gradient;
    EACH(i, FREEDOMS) {
        EACH(j, FREEDOMS) {
            mixed[i][j] = i < j ? sums->normal[j][i] : sums->normal[i][j];
            other[i][j] += mixed[i][j];
        }
        mixed[i][TURN] += east * mixed[i][Y] - north * mixed[i][X];
        EACH(j, FREEDOMS) between[i][j] -= mixed[i][j], own[i][j] += mixed[i][j];
        first[i] += gradient[i], second[i] -= gradient[i];
    }
    EACH(j, FREEDOMS) own[TURN][j] += east * mixed[Y][j] - north * mixed[X][j];
    first[TURN] += east * gradient[Y] - north * gradient[X];
}

/* Factorise in place. Block row i reaches from column firsts[i] to i. Pivots are kept inverted. */
static void factorise(int32_t count, const int32_t *firsts, Block **matrix)
{
    for (int32_t i = 0; i < count; i++)
        for (int32_t j = firsts[i]; j <= i; j++) {
            Block rest;
            memcpy(rest, matrix[i][j], sizeof rest);
            for (int32_t k = firsts[i] > firsts[j] ? firsts[i] : firsts[j]; k < j; k++)
                EACH(n, FREEDOMS) EACH(r, FREEDOMS) EACH(c, FREEDOMS)
                    rest[r][c] -= matrix[i][k][r][n] * matrix[j][k][c][n];
            EACH(c, FREEDOMS) {
                EACH(n, c) EACH(r, FREEDOMS)
                    rest[r][c] -= rest[r][n] * (i == j ? rest[c][n] : matrix[j][j][c][n]);
                lanes inverse = matrix[j][j][c][c];
                if (i == j) {
                    const lanes pivot = at_least(rest[c][c], (lanes){0} + 1e-6f);
                    const lanes guess = INVERT_ROOT(pivot);
                    inverse = guess * (1.5f - 0.5f * pivot * guess * guess);
                }
                EACH(r, FREEDOMS) rest[r][c] = i == j && r == c ? inverse : rest[r][c] * inverse;
            }
            memcpy(matrix[i][j], rest, sizeof rest);
        }
}

/* Replace the right-hand side `steps` by the solution. */
static void substitute(int32_t count, const int32_t *firsts, Block **matrix, Vector *steps)
{
    for (int32_t i = 0; i < count; i++) {
        for (int32_t j = firsts[i]; j < i; j++)
            EACH(c, FREEDOMS) EACH(r, FREEDOMS) steps[i][r] -= matrix[i][j][r][c] * steps[j][c];
        EACH(r, FREEDOMS) {
            EACH(c, r) steps[i][r] -= matrix[i][i][r][c] * steps[i][c];
            steps[i][r] *= matrix[i][i][r][r];
        }
    }
    for (int32_t i = count - 1; i >= 0; i--) {
        for (int c = FREEDOMS - 1; c >= 0; c--) {
            for (int r = c + 1; r < FREEDOMS; r++) steps[i][c] -= matrix[i][i][r][c] * steps[i][r];
            steps[i][c] *= matrix[i][i][c][c];
        }
        for (int32_t j = firsts[i]; j < i; j++)
            EACH(r, FREEDOMS) EACH(c, FREEDOMS) steps[j][c] -= matrix[i][j][r][c] * steps[i][r];
    }
}

/* Turn by the Cayley transform, which needs no sine. */
static inline void move(const Body from, const Vector step, mask moves, Body to)
{
    const lanes half = step[TURN] / 2, scale = 2 / (1 + half * half);
    const lanes c = scale - 1, s = scale * half;
    const Body moved = {from[X] + step[X], from[Y] + step[Y], from[Z] + step[Z],
                        c * from[COS] - s * from[SIN], s * from[COS] + c * from[SIN]};
    EACH(k, NUMBERS) to[k] = choose(moves, moved[k], from[k]);
}

/* Optimise each of the `starts` (start_count, count, NUMBERS) in place, and write its loss.
 * A link's first body is the lower. `masses` scale the damping. Returns 0 without memory. */
int32_t run_marquardt(int32_t start_count, int32_t count, float (*starts)[count][NUMBERS],
                      float *losses, const float (*masses)[FREEDOMS], const int32_t *firsts,
                      int32_t link_count, const Link *links, const Row *rows,
                      const Settings *settings)
{
    size_t size = 0;
    for (int32_t i = 0; i < count; i++) size += i + 1 - firsts[i];
    Block *blocks = ALLOCATE(Block, size), *matrix[count];
    Sums *sums = ALLOCATE(Sums, link_count), *tried = ALLOCATE(Sums, link_count);
    _Alignas(64) Body bodies[count], trial[count];
    _Alignas(64) Vector steps[count];
    if (!blocks || !sums || !tried) return free(blocks), free(sums), free(tried), 0;
    for (int32_t i = 0, used = 0; i < count; used += i + 1 - firsts[i], i++)
        matrix[i] = blocks + used - firsts[i];
    memset(bodies, 0, sizeof bodies), memset(steps, 0, sizeof steps);
    memset(sums, 0, link_count * sizeof(Sums));

    lanes loss = {0}, damping = {0}, iterations = {0}, width = {0};
    mask owners = (mask){0} - 1, is_done = owners;
    for (int32_t next = 0, finished = 0;;) {
        for (int lane = 0; lane < LANES; lane++) {
            if (!is_done[lane]) continue;
            const float last_loss = loss[lane];
            loss[lane] = INFINITY, iterations[lane] = 0;
            if (width[lane] > settings->width) {
                width[lane] = settings->width;
                continue;
            }
            if (owners[lane] >= 0) {
                for (int32_t i = 0; i < count; i++)
                    EACH(k, NUMBERS) starts[owners[lane]][i][k] = bodies[i][k][lane];
                losses[owners[lane]] = last_loss, finished++;
            }
            owners[lane] = next < start_count ? next++ : -1;
            for (int32_t i = 0; i < count && owners[lane] >= 0; i++)
                EACH(k, NUMBERS) bodies[i][k][lane] = starts[owners[lane]][i][k];
            damping[lane] = settings->damping, width[lane] = settings->first_width;
        }
        if (finished == start_count) break;

        for (int32_t i = 0; i < count; i++) move(bodies[i], steps[i], ~is_done, trial[i]);
        lanes new_loss = {0};
        for (int32_t n = 0; n < link_count; n++)
            new_loss += linearise(&links[n], rows, trial, width, &tried[n]);
        const mask is_better = new_loss < loss;
        const lanes change = new_loss - loss, least = settings->tolerance * new_loss;
        iterations += 1;
        is_done = (change < least) & (change > -least) | (iterations >= settings->max_iterations);
        loss = choose(is_better, new_loss, loss);
        damping = at_least(choose(is_better, damping / 3, damping * 4), (lanes){0} + 1e-5f);

        memset(blocks, 0, size * sizeof(Block)), memset(steps, 0, sizeof steps);
        for (int32_t i = 0; i < count; i++) {
            EACH(k, NUMBERS) bodies[i][k] = choose(is_better, trial[i][k], bodies[i][k]);
            EACH(k, FREEDOMS) matrix[i][i][k][k] = damping * masses[i][k];
        }
        for (int32_t n = 0; n < link_count; n++) {
            const int32_t i = links[n].first, j = links[n].second;
            lanes *kept = (lanes *)&sums[n], *fresh = (lanes *)&tried[n];
            for (size_t k = 0; k < sizeof(Sums) / sizeof(lanes); k++)
                kept[k] = choose(is_better, fresh[k], kept[k]);
            assemble(&sums[n], matrix[i][i], matrix[j][j], matrix[j][i], steps[i], steps[j]);
        }
        factorise(count, firsts, matrix);
        substitute(count, firsts, matrix, steps);
    }
    return free(blocks), free(sums), free(tried), 1;
}
