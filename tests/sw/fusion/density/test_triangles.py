"""The sheaf check on triangles, against NetworkX and SciPy."""

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from tests.sw.fusion.builders import make_links, open_core, scatter, turn
from tmesh.fusion.density.cycles.triangles import check_triangles
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.sheaf.recipe import RECIPE

#: The variance that stands for a tolerance of 8°.
TURNING = np.radians(8) ** 2 / RECIPE.link_limit


def check(graph, errors=None):
    links = make_links(sorted(graph.edges), scatter(len(graph)), errors, turning=TURNING)
    return check_triangles(links, open_core("ecpix5-tensor"))


def test_a_triangle_closes_unless_it_has_a_false_link():
    graph = nx.gnp_random_graph(30, 0.4, seed=1)
    pairs, rng = sorted(graph.edges), np.random.default_rng(0)
    false = rng.choice(len(pairs), 20, replace=False).tolist()
    triangles = check(
        graph, {link: turn(0.5 + n / 4, "xyz"[n % 3]) for n, link in enumerate(false)}
    )
    true = nx.restricted_view(graph, [], [pairs[link] for link in false])
    assert triangles.total.tolist() == [len(nx.common_neighbors(graph, *ends)) for ends in pairs]
    closed = [len(nx.common_neighbors(true, *ends)) * true.has_edge(*ends) for ends in pairs]
    assert triangles.closed.tolist() == closed
    assert triangles.trust[false].max() < 0.1 < 0.5 < triangles.trust[np.array(closed) > 1].min()


@pytest.mark.parametrize(("gap", "closed"), [(9.7, 1), (9.9, 0)])
def test_a_triangle_may_stay_open_by_the_root_of_one_and_a_half_tolerances(gap, closed):
    assert check(nx.cycle_graph(3), {0: turn(np.radians(gap))}).closed.tolist() == 3 * [closed]


def test_a_link_is_judged_by_a_limited_number_of_triangles():
    assert set(check(nx.complete_graph(50)).total) == {THRESHOLDS.max_triangles}


@pytest.mark.parametrize("degrees", [1, 3])
def test_the_triangles_measure_the_noise_of_a_link(degrees):
    vectors = np.random.default_rng(0).normal(0, degrees / np.sqrt(3), (435, 3))
    errors = RigidTransform.from_rotation(Rotation.from_rotvec(vectors, degrees=True))
    noise = check(nx.complete_graph(30), dict(enumerate(errors))).noise
    assert np.degrees(np.sqrt(noise)) == pytest.approx(degrees, rel=0.1)
