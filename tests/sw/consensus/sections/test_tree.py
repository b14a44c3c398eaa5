"""How agent 1 picks its parent in the tree of votes, whose root is agent 0."""

import pytest

from tmesh.consensus.sections.items import Form
from tmesh.consensus.sections.notes import Aggregate, Tally
from tmesh.consensus.sections.tree import Tree

ROOT, ME = 0, 1


def make_tally(depth, *, parent=9, tree=0, signers=()):
    sums = tuple(Aggregate(bytes(32), some, bytes(96)) for some in signers)
    return Tally(tree, depth, parent, False, Form.ATTEST, sums)


def route(tree, depths):
    """Hear neighbours at these depths, and return the agent's parent and depth."""
    tree.heard |= {agent: make_tally(depth, tree=tree.number) for agent, depth in depths.items()}
    tree.choose_parent()
    return tree.parent, tree.depth


def test_the_root_has_depth_zero_and_never_a_parent():
    assert route(Tree(ROOT, ROOT), {2: 1}) == (None, 0)


def test_the_parent_is_the_nearest_then_the_busiest_then_the_lowest_neighbour():
    assert route(Tree(ME, ROOT), {2: 2, 3: 1, 4: 3}) == (3, 2)
    assert route(Tree(ME, ROOT), {2: 1, ROOT: 0}) == (ROOT, 1)
    assert route(Tree(ME, ROOT), {4: 2, 3: 2, 5: 2}) == (3, 3)
    tree = Tree(ME, ROOT)
    tree.heard = {3: make_tally(2, signers=[0b11]), 4: make_tally(2, signers=[0b1100, 0b10000])}
    assert route(tree, {}) == (4, 3)


@pytest.mark.parametrize(
    ("agent", "tally"),
    [
        (2, make_tally(None)),
        (2, make_tally(1, tree=1)),
        (2, make_tally(1, parent=ME)),
        (2, make_tally(0)),
        (ROOT, make_tally(1)),
        (7, make_tally(1)),
    ],
    ids=["no route", "other tree", "child", "false root", "root with a parent", "shunned"],
)
def test_an_unfit_neighbour_is_no_parent(agent, tally):
    tree = Tree(ME, ROOT)
    tree.shunned.add(7)
    tree.heard[agent] = tally
    assert route(tree, {}) == (None, None)


@pytest.mark.parametrize(
    ("depths", "place"),
    [
        ({3: 1}, (5, 4)),
        ({5: 2}, (5, 4)),
        ({5: 4, 3: 3}, (5, 5)),
        ({5: 4, 3: 2}, (3, 4)),
        ({5: None, 3: 6}, (3, 7)),
        ({5: None}, (None, None)),
    ],
)
def test_an_agent_leaves_only_a_parent_that_recedes_for_one_two_hops_nearer(depths, place):
    tree = Tree(ME, ROOT)
    assert route(tree, {5: 3}) == (5, 4)
    assert route(tree, depths) == place


def test_an_agent_leaves_a_tree_at_the_seventh_detour_and_starts_afresh_in_the_next():
    tree = Tree(ME, ROOT)
    for _ in range(2):
        assert route(tree, {ROOT: 0}) == (ROOT, 1)
        route(tree, {ROOT: None})
        assert route(tree, {ROOT: 0}) == (ROOT, 1)  # the same depth is no detour
        route(tree, {ROOT: None})
        places = [route(tree, {5: depth}) for depth in range(1, 8)]
        assert places == [(5, depth) for depth in range(2, 8)] + [(None, None)]
        assert route(tree, {ROOT: 0}) == (None, None)
        tree.begin(tree.number + 1, ROOT)
    assert tree.number == 2


def test_children_name_the_agent_as_parent_in_the_present_tree():
    tree, child = Tree(ME, ROOT), make_tally(2, parent=ME)
    tree.heard = {2: child, 3: make_tally(2), 4: make_tally(2, parent=ME, tree=1)}
    assert tree.children == {2: child}


def test_only_the_root_begins_with_a_depth():
    assert (Tree(ROOT, ROOT).depth, Tree(ME, ROOT).depth) == (0, None)
