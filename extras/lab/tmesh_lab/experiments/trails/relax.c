/* The C peer of RELAX: sweeps over range rows, as one would write them for speed.
 * It computes in float32 with approximate reciprocals and roots, and neither rounds nor clips. */

#include "lanes.h"

enum { X, Y, Z, BIAS, TURN, FREEDOMS };

typedef struct { lanes x, y, z, bias, cos, sin; } Body;
/* The widths of the two losses come as their inverse squares. */
typedef struct { float step, momentum, row_narrowness, link_narrowness; } Sweep;

/* Add the forces of one link to its bodies, and return its mean loss. */
static inline lanes pull(const Link *link, const Row *rows, const Sweep *sweep, const Body *bodies,
                         lanes (*forces)[FREEDOMS])
{
    const Body *p = &bodies[link->first], *q = &bodies[link->second];
    const lanes c = p->cos * q->cos + p->sin * q->sin, s = p->cos * q->sin - p->sin * q->cos;
    const lanes east = q->x - p->x, north = q->y - p->y, tz = q->z - p->z;
    const lanes tx = p->cos * east + p->sin * north, ty = p->cos * north - p->sin * east;
    const lanes bias = p->bias + q->bias, zero = {0};
    lanes fx = zero, fy = zero, fz = zero, torque = zero, stretch = zero, loss = zero;
    for (const Row *row = rows + link->begin; row < rows + link->end; row++) {
        const lanes bx = c * row->b[0] - s * row->b[1], by = s * row->b[0] + c * row->b[1];
        const lanes dx = bx + tx - row->a[0], dy = by + ty - row->a[1];
        const lanes dz = tz + (row->b[2] - row->a[2]);
        const lanes square = dx * dx + (dy * dy + (dz * dz + 1e-6f)), inverse = INVERT_ROOT(square);
        const lanes residual = square * inverse + (bias - row->range);
        const lanes weighted = residual * row->weight, cost = weighted * residual;
        const lanes damping = INVERT(cost * sweep->row_narrowness + 1);
        const lanes force = weighted * damping, along = force * inverse;
        loss += cost * damping, stretch += force;
        fx += along * dx, fy += along * dy, fz += along * dz;
        torque += along * (bx * dy - by * dx);
    }
    loss *= 1.0f / (link->end - link->begin);
    /* Ranges that are too long get half the width. */
    const lanes scaled = choose(stretch < 0, 4 * loss, loss) * sweep->link_narrowness + 1;
    const lanes trust = INVERT(scaled * scaled);
    fx *= trust, fy *= trust, fz *= trust, torque *= trust, stretch *= trust;
    const lanes gx = p->cos * fx - p->sin * fy, gy = p->sin * fx + p->cos * fy;
    lanes *first = forces[link->first], *second = forces[link->second];
    first[X] += gx, first[Y] += gy, first[Z] += fz, first[BIAS] -= stretch;
    second[X] -= gx, second[Y] -= gy, second[Z] -= fz, second[BIAS] -= stretch;
    first[TURN] += torque + tx * fy - ty * fx, second[TURN] -= torque;
    return loss;
}

static inline void move(Body *body, lanes *speed, const lanes *force, const float *mobility,
                        const Sweep *sweep)
{
    for (int k = 0; k < FREEDOMS; k++)
        speed[k] = sweep->momentum * speed[k] + sweep->step * mobility[k] * force[k];
    const lanes one = (lanes){0} + 1;
    speed[TURN] = choose(speed[TURN] > one, one, choose(speed[TURN] < -one, -one, speed[TURN]));
    body->x += speed[X], body->y += speed[Y], body->z += speed[Z], body->bias += speed[BIAS];
    const lanes c = body->cos - speed[TURN] * body->sin, s = body->sin + speed[TURN] * body->cos;
    const lanes square = c * c + s * s, guess = INVERT_ROOT(square);
    /* One Newton step: an error of this root would stretch the whole trail. */
    const lanes inverse = guess * (1.5f - 0.5f * square * guess * guess);
    body->cos = c * inverse, body->sin = s * inverse;
}

/* Relax `vectors` sets of `count` bodies in place, and write the last loss of each link. */
void run_relax(int32_t vectors, int32_t count, Body *bodies, const float (*mobilities)[FREEDOMS],
               int32_t link_count, const Link *links, const Row *rows, int32_t sweep_count,
               const Sweep *sweeps, lanes *losses)
{
    _Alignas(64) lanes speeds[count][FREEDOMS], forces[count][FREEDOMS];
    _Alignas(64) Body own[count];
    for (int32_t vector = 0; vector < vectors; vector++, bodies += count, losses += link_count) {
        memcpy(own, bodies, sizeof own);
        memset(speeds, 0, sizeof speeds);
        for (const Sweep *next = sweeps; next < sweeps + sweep_count; next++) {
            const Sweep sweep = *next;
            memset(forces, 0, sizeof forces);
            for (int32_t link = 0; link < link_count; link++)
                losses[link] = pull(&links[link], rows, &sweep, own, forces);
            for (int32_t body = 0; body < count; body++)
                move(&own[body], speeds[body], forces[body], mobilities[body], &sweep);
        }
        memcpy(bodies, own, sizeof own);
    }
}
