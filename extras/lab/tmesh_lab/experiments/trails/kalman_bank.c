/* A bank of 32 extended Kalman filters in float32, as one would write it for speed.
 * A filter has a dense covariance of its active robots alone, and updates its lower half by blocks.
 * The steps for single robots work on several filters at once, one in each lane of a vector. */

#include <math.h>

#include "lanes.h"

enum { X, Y, Z, YAW, AXES };
enum { HORIZONTAL, VERTICAL, HEADING, LEVELS };
enum { FILTERS = 32 };

/* A pass over a covariance applies `RANK` measurements, to 4 rows and `WIDE` vectors at a time. */
enum { RANK = 16, WIDE = 2, STRIP = WIDE * LANES };

/* As in kalman.py: a batch shares its linearisation, and so many σ halve a weight. */
enum { BATCH = 128, HALF_WEIGHT_SIGMAS = 3 };

/* An edge's innovations are clipped, in σ, and smoothed. A greater mean is too short or long. */
static const float CLIP = 4, SMOOTHING = 0.1f, MAX_INNOVATION = 1.5f, MAX_LONG = 0.25f;
static const float LEVEL_SIGMAS = 4;

typedef float quad __attribute__((vector_size(AXES * sizeof(float)), aligned(4)));
/* A robot in several filters. Whether it is `active`, and whether a filter `counts` for its levels,
 * is 1 or 0. `swing` is the slope of its last step's x and y in the yaw. */
typedef struct { lanes active, pose[AXES], covariance[AXES][AXES], swing[2], counts; } Robot;
typedef struct { float metres, range_share, slip, idle_slip, swerve; } Noise;
/* A range has its ends in ascending order. A coordinate has the same robot at both. */
typedef struct { int first, second, axis; float metres, deviation; } Measurement;
/* A linearised measurement has `slope` at its first robot, and `other` × `slope` at its second. */
typedef struct { quad slope; int first, second; float other, innovation, noise; } Equation;
/* The active robots of one filter. Row 4 i + a of the covariance belongs to axis a of robot i. */
typedef struct { int count, strips, stride; quad *poses; float *covariance; } Filter;

#define EACH(k, count) _Pragma("GCC unroll 4") for (int k = 0; k < (count); k++)
#define BLOCK(filter, i, axis, j) \
    (((quad *)((filter)->covariance + (AXES * (i) + (axis)) * (filter)->stride))[j])
#define VECTOR(filter, i, axis, j) (((lanes *)&BLOCK(filter, i, axis, 0))[j])
#define GAIN(gains, k, i) (((quad *)(gains)[(i) / (STRIP / AXES)][k])[(i) % (STRIP / AXES)])
/* The factor by which a robust weight widens the `variance` of an innovation, less one. */
#define EXCESS(innovation, variance) \
    CUBE((innovation) * (innovation) / (HALF_WEIGHT_SIGMAS * HALF_WEIGHT_SIGMAS * (variance)))
#define CUBE(x) ((x) * (x) * (x))

static const lanes ZERO = {0};

/* No measurement depends on a yaw. */
static inline float dot(quad a, quad b) { return a *= b, a[X] + a[Y] + a[Z]; }
static inline lanes mark(mask condition) { return choose(condition, ZERO + 1, ZERO); }

/* GCC would load a vector again for each of its products. */
static inline lanes keep_in_register(lanes x)
{
#ifdef __x86_64__
    __asm__("" : "+v"(x));
#endif
    return x;
}

static inline lanes invert_root(lanes square)
{
    const lanes guess = INVERT_ROOT(square += 1e-18f);
    return guess * (1.5f - 0.5f * square * guess * guess);
}

static inline lanes root(lanes square) { return square * invert_root(square); }

/* Move a robot by its odometry, and predict its own covariance. */
static void predict_robot(Robot *robot, const double *move, float seconds, const Noise *noise)
{
    const float ahead = move[X], left = move[Y], up = move[Z], turn = move[YAW];
    lanes cos = ZERO, sin = ZERO, (*own)[AXES] = robot->covariance;
    for (int lane = 0; lane < LANES; lane++)
        cos[lane] = cosf(robot->pose[YAW][lane]), sin[lane] = sinf(robot->pose[YAW][lane]);
    const lanes east = cos * ahead - sin * left, north = sin * ahead + cos * left;
    robot->pose[X] += east, robot->pose[Y] += north, robot->pose[Z] += up, robot->pose[YAW] += turn;
    robot->swing[X] = -north, robot->swing[Y] = east;
    EACH(a, 2) EACH(b, AXES) own[a][b] += robot->swing[a] * own[YAW][b];
    EACH(a, 2) EACH(b, AXES) own[b][a] += robot->swing[a] * own[b][YAW];
    const float metres = sqrtf(ahead * ahead + left * left + up * up);
    EACH(a, YAW) own[a][a] += noise->slip * metres + noise->idle_slip * seconds;
    own[YAW][YAW] += noise->swerve * (fabsf(turn) + metres / 10);
}

/* Return the distance between two robots, and the direction from `other` to `own`. */
static inline lanes measure_ray(const Robot *own, const Robot *other, lanes slope[YAW])
{
    lanes square = ZERO;
    EACH(a, YAW) slope[a] = own->pose[a] - other->pose[a], square += slope[a] * slope[a];
    const lanes inverse = invert_root(square);
    EACH(a, YAW) slope[a] *= inverse;
    return square * inverse;
}

/* Let a filter count for a robot unless the edges among it and the active robots refute it.
 * One edge that is too short does, and so do many that are too long. */
static void check_innovations(int count, Robot *robots, int ranges, const Measurement *range,
                              lanes (*means)[count], const Noise *noise)
{
    lanes shorts[count], longs[count], all_shorts = ZERO, all_longs = ZERO, slope[YAW];
    memset(shorts, 0, sizeof shorts), memset(longs, 0, sizeof longs);
    for (; ranges--; range++) {
        const int i = range->first, j = range->second;
        const lanes length = measure_ray(&robots[i], &robots[j], slope);
        lanes sigmas = (range->metres - length) / (range->deviation + noise->range_share * length);
        sigmas = choose(sigmas > CLIP, ZERO + CLIP, choose(sigmas < -CLIP, ZERO - CLIP, sigmas));
        const lanes mean = means[i][j] += SMOOTHING * (sigmas - means[i][j]);
        const lanes is_short = mark(mean < -MAX_INNOVATION), a = robots[i].active;
        const lanes excess = mark(mean > MAX_INNOVATION) - MAX_LONG, b = robots[j].active;
        all_shorts += is_short * a * b, all_longs += excess * a * b;
        shorts[i] += is_short * (1 - a) * b, longs[i] += excess * (1 - a) * b;
        shorts[j] += is_short * (1 - b) * a, longs[j] += excess * (1 - b) * a;
    }
    for (int i = 0; i < count; i++)
        robots[i].counts = mark((all_shorts + shorts[i] == 0) & (all_longs + longs[i] <= 0));
}

static inline Equation linearise(const Filter *filter, const Measurement *measured, float share)
{
    static const quad UNITS[] = {{1, 0, 0, 0}, {0, 1, 0, 0}, {0, 0, 1, 0}};
    const int i = measured->first, j = measured->second;
    quad slope = UNITS[measured->axis], cross = {0};
    float predicted = filter->poses[i][measured->axis], deviation = measured->deviation, other = 0;
    if (i != j) {
        const quad ray = filter->poses[i] - filter->poses[j];
        predicted = sqrtf(dot(ray, ray) + 1e-18f), deviation += share * predicted;
        slope = ray / predicted, other = -1;
    }
    EACH(a, YAW) {
        const quad second = 2 * BLOCK(filter, j, a, i) - BLOCK(filter, j, a, j);
        cross += slope[a] * (BLOCK(filter, i, a, i) + other * second);
    }
    const float innovation = measured->metres - predicted, noise = deviation * deviation;
    const float total = dot(slope, cross) + noise;
    return (Equation){slope, i, j, other, innovation, noise + total * EXCESS(innovation, total)};
}

/* Copy the columns of robot i's position from the covariance's lower half into its rows. */
static inline void complete_rows(const Filter *filter, int i)
{
    for (int j = i + 1; j < filter->count; j++) {
        quad own[AXES];
        EACH(b, AXES) own[b] = BLOCK(filter, j, b, i);
        EACH(a, YAW) BLOCK(filter, i, a, j) = (quad){own[X][a], own[Y][a], own[Z][a], own[YAW][a]};
    }
}

/* Subtract the outer product of each gain, times its weight, from the covariance's lower half. */
static inline void shrink_covariance(const Filter *filter, int size, lanes (*gains)[size][WIDE],
                                     const float *weights)
{
    for (int i = 0; i < filter->count; i++) {
        float own[size][AXES];
        for (int k = 0; k < size; k++) *(quad *)own[k] = weights[k] * GAIN(gains, k, i);
        for (int s = 0; s <= i / (STRIP / AXES); s++) {
            lanes sums[AXES][WIDE], gain[WIDE];
            EACH(a, AXES) EACH(w, WIDE) sums[a][w] = VECTOR(filter, i, a, s * WIDE + w);
            for (int k = 0; k < size; k++) {
                EACH(w, WIDE) gain[w] = keep_in_register(gains[s][k][w]);
                EACH(a, AXES) EACH(w, WIDE) sums[a][w] -= own[k][a] * gain[w];
            }
            EACH(a, AXES) EACH(w, WIDE) VECTOR(filter, i, a, s * WIDE + w) = sums[a][w];
        }
    }
}

/* Apply some equations in turn, and add their corrections to the `shifts` of the poses.
 * The covariance P shrinks only later, so a gain P hᵀ loses its overlap with earlier ones. */
static void apply_equations(const Filter *filter, int size, const Equation *equations, quad *shifts)
{
    _Alignas(64) lanes gains[filter->strips][size][WIDE];
    float weights[size], overlaps[size];
    char is_complete[filter->count];
    memset(is_complete, 0, sizeof is_complete);
    for (int k = 0; k < size; k++) {
        if (!is_complete[equations[k].first]++) complete_rows(filter, equations[k].first);
        if (!is_complete[equations[k].second]++) complete_rows(filter, equations[k].second);
    }
    for (int k = 0; k < size; k++) {
        const int i = equations[k].first, j = equations[k].second;
        const float sign = equations[k].other;
        const quad slope = equations[k].slope, other = sign * slope;
        for (int l = 0; l < k; l++)
            overlaps[l] = weights[l] * dot(slope, GAIN(gains, l, i) + sign * GAIN(gains, l, j));
        for (int s = 0; s < filter->strips; s++) {
            lanes sums[WIDE] = {0};
            EACH(w, WIDE) EACH(a, YAW) sums[w] += slope[a] * VECTOR(filter, i, a, s * WIDE + w) +
                                                  other[a] * VECTOR(filter, j, a, s * WIDE + w);
            for (int l = 0; l < k; l++) EACH(w, WIDE) sums[w] -= overlaps[l] * gains[s][l][w];
            EACH(w, WIDE) gains[s][k][w] = sums[w];
        }
        const float variance = dot(slope, GAIN(gains, k, i) + sign * GAIN(gains, k, j));
        const float innovation = equations[k].innovation - dot(slope, shifts[i] + sign * shifts[j]);
        weights[k] = 1 / (variance + equations[k].noise);
        const float pull = weights[k] * innovation;
        for (int s = 0; s < filter->strips; s++)
            EACH(w, WIDE) ((lanes *)shifts)[s * WIDE + w] += pull * gains[s][k][w];
    }
    shrink_covariance(filter, size, gains, weights);
}

/* Correct a filter by those measurements whose ends both have a place in it. */
static void correct_filter(const Filter *filter, const int *places, int count,
                           const Measurement *measured, float share)
{
    Measurement batch[BATCH];
    Equation equations[BATCH];
    _Alignas(64) quad shifts[filter->strips * STRIP / AXES];
    for (const Measurement *end = measured + count; measured < end;) {
        int size = 0;
        for (; measured < end && size < BATCH; measured++) {
            const int i = places[measured->first], j = places[measured->second];
            batch[size] = *measured, batch[size].first = i, batch[size].second = j;
            size += (i | j) >= 0;
        }
        for (int k = 0; k < size; k++) equations[k] = linearise(filter, &batch[k], share);
        memset(shifts, 0, sizeof shifts);
        for (int k = 0; k < size; k += RANK)
            apply_equations(filter, size - k < RANK ? size - k : RANK, &equations[k], shifts);
        for (int i = 0; i < filter->count; i++) filter->poses[i] += shifts[i];
    }
}

/* Predict the covariances between the active robots of one lane, and correct these robots. */
static void update_active(int count, Robot *robots, int lane, float *covariance, int coordinates,
                          int ranges, const Measurement *measured, float share)
{
    int places[count], active = 0;
    Robot *members[count];
    quad poses[count], swings[count];
    for (int i = 0; i < count; i++)
        places[i] = robots[i].active[lane] ? members[active] = &robots[i], active++ : -1;
    if (!active) return;
    /* An odd number of strips keeps a column from crowding a few sets of the cache. */
    const int strips = (AXES * active + STRIP - 1) / STRIP;
    const Filter filter = {active, strips, STRIP * (strips | 1), poses, covariance};
    for (int i = 0; i < active; i++) {
        const Robot *robot = members[i];
        swings[i] = (quad){robot->swing[X][lane], robot->swing[Y][lane]};
        EACH(a, AXES) poses[i][a] = robot->pose[a][lane];
        EACH(a, AXES) EACH(b, AXES) BLOCK(&filter, i, a, i)[b] = robot->covariance[a][b][lane];
        for (int j = 0; j < i; j++) {
            quad rows[AXES];
            EACH(a, AXES) rows[a] = BLOCK(&filter, i, a, j), rows[a] += rows[a][YAW] * swings[j];
            EACH(a, 2) rows[a] += swings[i][a] * rows[YAW];
            EACH(a, AXES) BLOCK(&filter, i, a, j) = rows[a];
        }
    }
    correct_filter(&filter, places, coordinates, measured, share);
    correct_filter(&filter, places, ranges, measured + coordinates, share);
    for (int i = 0; i < active; i++) {
        EACH(a, AXES) members[i]->pose[a][lane] = poses[i][a];
        EACH(a, AXES) EACH(b, AXES) members[i]->covariance[a][b][lane] = BLOCK(&filter, i, a, i)[b];
    }
}

/* Correct `own` where it is silent: by its coordinate, or by its range to an active `other`.
 * The other's variance adds to the noise, and their correlation is neglected. */
static inline void follow(Robot *own, const Robot *other, const Measurement *measured, float share)
{
    lanes slope[YAW] = {0}, cross[AXES] = {0}, variance = ZERO, weight = 1 - own->active;
    lanes predicted = own->pose[measured->axis], deviation = ZERO + measured->deviation;
    if (own == other) {
        EACH(a, YAW) slope[a] += (float)(a == measured->axis);
    } else {
        predicted = measure_ray(own, other, slope), deviation += share * predicted;
        EACH(a, YAW) EACH(b, YAW) variance += slope[a] * slope[b] * other->covariance[a][b];
        weight *= other->active;
    }
    EACH(a, AXES) EACH(b, YAW) cross[a] += own->covariance[a][b] * slope[b];
    EACH(a, YAW) variance += slope[a] * cross[a];
    variance += deviation * deviation;
    const lanes innovation = measured->metres - predicted;
    weight /= variance * (1 + EXCESS(innovation, variance));
    EACH(a, AXES) {
        const lanes gain = weight * cross[a];
        own->pose[a] += gain * innovation;
        EACH(b, a + 1) own->covariance[b][a] = own->covariance[a][b] -= gain * cross[b];
    }
}

/* Align each filter with the `full` one by its active robots, and raise `levels` to cover it. */
static void raise_levels(int count, const Robot *robots, const Robot *full, lanes (*levels)[LEVELS])
{
    lanes total = ZERO + 1e-9f, own[YAW] = {0}, centre[YAW] = {0};
    lanes cos = ZERO + 1e-5f, sin = ZERO, turn = ZERO; /* a lone robot fixes no rotation */
    for (int i = 0; i < count; i++) {
        total += robots[i].active;
        EACH(a, YAW) own[a] += robots[i].active * robots[i].pose[a];
        EACH(a, YAW) centre[a] += robots[i].active * full[i].pose[a][0];
    }
    EACH(a, YAW) own[a] /= total, centre[a] /= total;
    for (int i = 0; i < count; i++) {
        const lanes x = robots[i].pose[X] - own[X], u = full[i].pose[X][0] - centre[X];
        const lanes y = robots[i].pose[Y] - own[Y], v = full[i].pose[Y][0] - centre[Y];
        cos += robots[i].active * (x * u + y * v), sin += robots[i].active * (x * v - y * u);
    }
    for (int lane = 0; lane < LANES; lane++) {
        turn[lane] = atan2f(sin[lane], cos[lane]);
        cos[lane] = cosf(turn[lane]), sin[lane] = sinf(turn[lane]);
    }
    for (int i = 0; i < count; i++) {
        const lanes *pose = robots[i].pose, (*variances)[AXES] = robots[i].covariance;
        const lanes x = pose[X] - own[X], y = pose[Y] - own[Y], z = pose[Z] - own[Z];
        lanes off[] = {centre[X] + cos * x - sin * y, centre[Y] + sin * x + cos * y, centre[Z] + z,
                       pose[YAW] + turn};
        EACH(a, AXES) off[a] -= full[i].pose[a][0], off[a] *= off[a];
        const lanes bounds[] = {
            root(off[X] + off[Y]) + LEVEL_SIGMAS * root(variances[X][X] + variances[Y][Y]),
            root(off[Z]) + LEVEL_SIGMAS * root(variances[Z][Z]),
            root(off[YAW]) + LEVEL_SIGMAS * root(variances[YAW][YAW]),
        };
        EACH(k, LEVELS) {
            const mask is_higher = (robots[i].counts > 0) & (bounds[k] > levels[i][k]);
            levels[i][k] = choose(is_higher, bounds[k], levels[i][k]);
        }
    }
}

/* Run one epoch of kalman.py, and write each robot's pose and levels. Filter 0 is the full one.
 * Each filter has `capacity` floats of `covariances`, and a mean innovation for each pair.
 * Return 0, and change nothing, if a range ends at no robot. */
int advance_bank(int count, Robot (*robots)[count], lanes (*means)[count][count], int capacity,
                 float (*covariances)[capacity], const Noise *noise, float seconds,
                 const double (*moves)[AXES], int coordinates, const double (*coordinate)[4],
                 int ranges, const double (*range)[3], double (*results)[AXES + LEVELS])
{
    Measurement measured[coordinates + ranges + 1], *next = measured;
    for (int k = 0; k < coordinates; k++) {
        const double *row = coordinate[k];
        *next++ = (Measurement){row[0], row[0], row[1], row[2], row[3]};
    }
    for (int k = 0; k < ranges; k++) {
        const int i = range[k][0], j = range[k][1];
        if (i < 0 || j < 0 || i >= count || j >= count) return 0;
        *next++ = (Measurement){i < j ? i : j, i < j ? j : i, X, range[k][2], noise->metres};
    }
    lanes levels[count][LEVELS];
    memset(levels, 0, sizeof levels);
    for (int vector = 0; vector < FILTERS / LANES; vector++) {
        Robot *own = robots[vector];
        for (int i = 0; i < count; i++) predict_robot(&own[i], moves[i], seconds, noise);
        check_innovations(count, own, ranges, measured + coordinates, means[vector], noise);
        for (int lane = 0; lane < LANES; lane++)
            update_active(count, own, lane, covariances[vector * LANES + lane], coordinates, ranges,
                          measured, noise->range_share);
        for (const Measurement *m = measured; m < next; m++)
            follow(&own[m->first], &own[m->second], m, noise->range_share);
        for (const Measurement *m = measured + coordinates; m < next; m++)
            follow(&own[m->second], &own[m->first], m, noise->range_share);
        if (vector == 0) /* the full filter trusts the liars, so it sets no level */
            for (int i = 0; i < count; i++) own[i].counts[0] = 0;
        raise_levels(count, own, robots[0], levels);
    }
    for (int i = 0; i < count; i++) {
        EACH(a, AXES) results[i][a] = robots[0][i].pose[a][0];
        EACH(k, LEVELS) {
            float level = 0;
            for (int lane = 0; lane < LANES; lane++)
                level = levels[i][k][lane] > level ? levels[i][k][lane] : level;
            results[i][AXES + k] = level > 0 ? level : NAN;
        }
    }
    return 1;
}
