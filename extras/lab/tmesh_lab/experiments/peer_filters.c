// Robust rotation averaging in plain C: a triangle filter, a spanning tree, and reweighted least
// squares. Theia gets the first two as its start. There is no search, and the bits are not fixed.

#include <math.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define CLOSURE 1.22        // a triangle closes within this multiple of the tolerance, as in T-MESH
#define PRIOR_TRUST 0.1     // the trust in a link without triangles
#define PRIOR_TRIANGLES 0.3 // the weight of that prior
#define MIN_TRUST 0.08      // the filter drops links with less trust
#define TRUST_PASSES 3
#define SOLVER_STEPS 6
#define DAMPING 1e-10 // the links fix the frames only up to a common rotation

typedef struct { double w, x, y, z; } Quaternion;

// A link (i, j) has i < j, and a rotation q with Ri = q Rj.
typedef struct {
    int32_t agents, links;
    const int32_t (*pairs)[2];
    const Quaternion *rotations;
    double tolerance; // in radians
} Mesh;

typedef struct { int32_t agent, link; } Neighbour;

// An agent's neighbours begin at its entry of `starts`, and those with higher numbers at `higher`.
typedef struct { int32_t *starts, *higher; Neighbour *neighbours; } Adjacency;

typedef struct { int32_t sides[3]; bool closes; } Triangle;
typedef struct { double distance; int32_t agent; } Visit;
typedef struct { Visit *visits; int32_t size; } Heap;

static Quaternion multiply(Quaternion a, Quaternion b) {
    return (Quaternion){a.w * b.w - a.x * b.x - a.y * b.y - a.z * b.z,
                        a.w * b.x + a.x * b.w + a.y * b.z - a.z * b.y,
                        a.w * b.y - a.x * b.z + a.y * b.w + a.z * b.x,
                        a.w * b.z + a.x * b.y - a.y * b.x + a.z * b.w};
}

static Quaternion invert(Quaternion q) { return (Quaternion){q.w, -q.x, -q.y, -q.z}; }

static double square(double x) { return x * x; }

static Adjacency list_neighbours(const Mesh *mesh) {
    const size_t bytes = (mesh->agents + 1) * sizeof(int32_t);
    Adjacency graph = {calloc(1, bytes), malloc(bytes), calloc(mesh->links, 2 * sizeof(Neighbour))};
    for (int32_t link = 0; link < mesh->links; link++)
        for (int end = 0; end < 2; end++) graph.starts[mesh->pairs[link][end]]++;
    for (int32_t i = 0; i < mesh->agents; i++) graph.starts[i + 1] += graph.starts[i];
    for (int end = 0; end < 2; end++) { // each list fills from its back
        for (int32_t link = 0; link < mesh->links; link++) {
            const int32_t *pair = mesh->pairs[link];
            graph.neighbours[--graph.starts[pair[end]]] = (Neighbour){pair[1 - end], link};
        }
        if (end == 0) memcpy(graph.higher, graph.starts, bytes);
    }
    return graph;
}

static Triangle *list_triangles(const Mesh *mesh, Adjacency graph, size_t *count) {
    const Quaternion *q = mesh->rotations;
    const double min_cosine = cos(CLOSURE * mesh->tolerance / 2);
    size_t capacity = 4 * (size_t)mesh->links;
    Triangle *triangles = malloc(capacity * sizeof *triangles);
    Neighbour *lower = malloc(mesh->agents * sizeof *lower); // each agent's last visited neighbour
    memset(lower, -1, mesh->agents * sizeof *lower);
    *count = 0;
    for (int32_t i = 0; i < mesh->agents; i++) {
        for (int32_t a = graph.higher[i]; a < graph.starts[i + 1]; a++)
            lower[graph.neighbours[a].agent] = (Neighbour){i, graph.neighbours[a].link};
        for (int32_t a = graph.higher[i]; a < graph.starts[i + 1]; a++) {
            const int32_t j = graph.neighbours[a].agent, ij = graph.neighbours[a].link;
            for (int32_t b = graph.higher[j]; b < graph.starts[j + 1]; b++) {
                const int32_t k = graph.neighbours[b].agent, jk = graph.neighbours[b].link;
                if (lower[k].agent != i) continue;
                const int32_t ik = lower[k].link;
                const Quaternion cycle = multiply(multiply(q[ij], q[jk]), invert(q[ik]));
                if (*count == capacity) {
                    capacity *= 2;
                    triangles = realloc(triangles, capacity * sizeof *triangles);
                }
                triangles[(*count)++] = (Triangle){{ij, jk, ik}, fabs(cycle.w) > min_cosine};
            }
        }
    }
    free(lower);
    return triangles;
}

// Finds the share of each link's triangles that close, weighted by the trust in their other links.
static void trust_links(const Mesh *mesh, Adjacency graph, double *trust) {
    size_t count;
    Triangle *triangles = list_triangles(mesh, graph, &count);
    double(*votes)[2] = malloc(mesh->links * sizeof *votes); // of open and of closed triangles
    for (int32_t link = 0; link < mesh->links; link++) trust[link] = 1;
    for (int pass = 0; pass < TRUST_PASSES; pass++) {
        memset(votes, 0, mesh->links * sizeof *votes);
        for (const Triangle *triangle = triangles; triangle < triangles + count; triangle++) {
            const int32_t *sides = triangle->sides;
            const double a = trust[sides[0]], b = trust[sides[1]], c = trust[sides[2]];
            votes[sides[0]][triangle->closes] += square(b * c);
            votes[sides[1]][triangle->closes] += square(a * c);
            votes[sides[2]][triangle->closes] += square(a * b);
        }
        for (int32_t link = 0; link < mesh->links; link++)
            trust[link] = (votes[link][true] + PRIOR_TRUST * PRIOR_TRIANGLES) /
                          (votes[link][true] + votes[link][false] + PRIOR_TRIANGLES);
    }
    free(votes);
    free(triangles);
}

static void push_visit(Heap *heap, Visit visit) {
    int32_t place = heap->size++;
    while (place && visit.distance < heap->visits[(place - 1) / 2].distance) {
        heap->visits[place] = heap->visits[(place - 1) / 2];
        place = (place - 1) / 2;
    }
    heap->visits[place] = visit;
}

static Visit pop_nearest(Heap *heap) {
    Visit *visits = heap->visits;
    const Visit nearest = visits[0], last = visits[--heap->size];
    int32_t place = 0;
    for (int32_t child = 1; child < heap->size; child = 2 * place + 1) {
        child += visits[child + 1].distance < visits[child].distance;
        if (last.distance <= visits[child].distance) break;
        visits[place] = visits[child];
        place = child;
    }
    visits[place] = last;
    return nearest;
}

static int32_t find_best_connected(const Mesh *mesh, Adjacency graph, const bool *kept) {
    int32_t best = 0, max_degree = 0;
    for (int32_t i = 0; i < mesh->agents; i++) {
        int32_t degree = 0;
        for (int32_t a = graph.starts[i]; a < graph.starts[i + 1]; a++)
            degree += kept[graph.neighbours[a].link];
        if (degree > max_degree) {
            max_degree = degree;
            best = i;
        }
    }
    return best;
}

// Chains the rotations along Dijkstra's shortest paths. A kept link has the length 1 / trust^6.
static void span_tree(const Mesh *mesh, Adjacency graph, const double *trust, const bool *kept,
                      Quaternion *frames) {
    double *distances = malloc(mesh->agents * sizeof *distances);
    for (int32_t i = 0; i < mesh->agents; i++) {
        distances[i] = INFINITY;
        frames[i] = (Quaternion){NAN, NAN, NAN, NAN};
    }
    const int32_t root = find_best_connected(mesh, graph, kept);
    distances[root] = 0;
    frames[root] = (Quaternion){1, 0, 0, 0};
    Heap heap = {malloc((mesh->links + 1) * sizeof(Visit)), 0};
    push_visit(&heap, (Visit){0, root});
    while (heap.size) {
        const Visit visit = pop_nearest(&heap);
        const int32_t i = visit.agent;
        if (visit.distance > distances[i]) continue;
        for (int32_t a = graph.starts[i]; a < graph.starts[i + 1]; a++) {
            const int32_t j = graph.neighbours[a].agent, link = graph.neighbours[a].link;
            const double distance = visit.distance + 1 / square(trust[link] * square(trust[link]));
            if (!kept[link] || distance >= distances[j]) continue;
            const Quaternion q = mesh->rotations[link];
            distances[j] = distance;
            frames[j] = multiply(j == mesh->pairs[link][0] ? q : invert(q), frames[i]);
            push_visit(&heap, (Visit){distance, j});
        }
    }
    free(heap.visits);
    free(distances);
}

// Marks the links that pass the filter, and finds first frames. An unreached agent gets NaN.
void filter_links(const Mesh *mesh, double *trust, bool *kept, Quaternion *frames) {
    const Adjacency graph = list_neighbours(mesh);
    trust_links(mesh, graph, trust);
    for (int32_t link = 0; link < mesh->links; link++) kept[link] = trust[link] > MIN_TRUST;
    span_tree(mesh, graph, trust, kept, frames);
    free(graph.starts);
    free(graph.higher);
    free(graph.neighbours);
}

// The loss narrows with each step. `misfit` is the squared residual, in units of the tolerance.
static double weigh_link(int step, double trust, double misfit) {
    switch (step) {
    case 0: return square(trust) / sqrt(1 + misfit / 25);
    case 1: return square(trust) / sqrt(0.25 + misfit);
    case 2: return square(trust) / (0.25 + misfit);
    case 3: return trust / (1 + square(misfit));
    default: return 1 / square(1 + square(misfit));
    }
}

// Solves by Gaussian elimination. `rows` has the upper triangle of a Laplacian, and three
// right-hand sides, which the solutions replace.
static void solve_laplacian(int32_t n, double rows[n][n + 3]) {
    for (int32_t i = 0; i < n; i++) {
        rows[i][i] = 1 / (rows[i][i] + DAMPING);
        for (int32_t j = i + 1; j < n; j++) {
            const double factor = rows[i][j] * rows[i][i];
            if (factor == 0) continue;
            for (int32_t k = j; k < n + 3; k++) rows[j][k] -= factor * rows[i][k];
        }
    }
    for (int32_t i = n - 1; i >= 0; i--)
        for (int32_t k = n; k < n + 3; k++) {
            double rest = rows[i][k];
            for (int32_t j = i + 1; j < n; j++) rest -= rows[i][j] * rows[j][k];
            rows[i][k] = rest * rows[i][i];
        }
}

// Runs `filter_links`, and refines its frames. The dense matrix suits a few hundred agents.
void find_frames(const Mesh *mesh, double *trust, bool *kept, Quaternion *frames) {
    filter_links(mesh, trust, kept, frames);
    const int32_t n = mesh->agents;
    double(*rows)[n + 3] = malloc(n * sizeof *rows);
    for (int step = 0; step < SOLVER_STEPS; step++) {
        memset(rows, 0, n * sizeof *rows);
        for (int32_t link = 0; link < mesh->links; link++) {
            const int32_t i = mesh->pairs[link][0], j = mesh->pairs[link][1];
            const Quaternion predicted = multiply(mesh->rotations[link], frames[j]);
            const Quaternion residual = multiply(invert(frames[i]), predicted);
            if (isnan(residual.w)) continue;
            const double misfit = 4 * (1 - square(residual.w)) / square(mesh->tolerance);
            const double weight = weigh_link(step, trust[link], misfit);
            const double axis[] = {residual.x, residual.y, residual.z};
            rows[i][i] += weight;
            rows[j][j] += weight;
            rows[i][j] -= weight;
            for (int k = 0; k < 3; k++) {
                rows[i][n + k] += copysign(weight, residual.w) * axis[k];
                rows[j][n + k] -= copysign(weight, residual.w) * axis[k];
            }
        }
        solve_laplacian(n, rows);
        for (int32_t i = 0; i < n; i++) {
            const double x = rows[i][n], y = rows[i][n + 1], z = rows[i][n + 2];
            const double w = 1 / sqrt(1 + x * x + y * y + z * z);
            frames[i] = multiply(frames[i], (Quaternion){w, w * x, w * y, w * z});
        }
    }
    free(rows);
}
