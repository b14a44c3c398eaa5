"""The picture of a merged history, and its layout."""

import dataclasses
import itertools
import math
import random

import pytest
from matplotlib.figure import Figure
from matplotlib.text import Text

from tests.sw.payments.merge_histories import RandomHistory
from tmesh.cli.report.history_layout import lay_out_history
from tmesh.cli.report.history_picture import draw_history, plot_history
from tmesh.payments import Output, Transfer
from tmesh.payments.history import CommittedTransfer, MergedHistory, merge_certificates
from tmesh.support.errors import InvalidInput

KEY = bytes(32)
CLASSES = ("sound", "pruned", "unfounded")


def merge_random(seed, **options):
    history = RandomHistory(seed, **options)
    return merge_certificates(history.list_certificates(), history.roster)


def call_sound(commits):
    """Return a history of some transfers, each with its height."""
    transfers = {t.id: CommittedTransfer(t, t.team, height, height) for t, height in commits}
    none = frozenset()
    return MergedHistory(frozenset(transfers), none, none, {}, none, transfers, 0, 0)


def pass_coins(count, teams):
    """Return a history in which each team's coin moves on to a random team in each block."""
    rng = random.Random(0)
    commits = []
    for number in range(count):
        output = Output(KEY, "credit", 1, KEY, f"t{rng.randrange(teams)}")
        if number < teams:
            transfer = Transfer([], [output], team=f"t{number}")
        else:
            (coin,) = commits[number - teams][0].list_coins()
            transfer = Transfer([coin.id], [output], team=coin.output.team)
        commits.append((transfer, number // teams))
    return call_sound(commits)


def plot(history, **options):
    axes = Figure().subplots()
    plot_history(axes, history, **options)
    return axes


def find_marks(axes, kind):
    lines = [line for line in axes.lines if line.get_label() == kind]
    return {tuple(point) for line in lines for point in line.get_xydata()}


def list_texts(axes):
    return [text.get_text() for text in axes.findobj(Text)]


@pytest.mark.parametrize("seed", range(12))
def test_parents_come_first_and_heights_keep_their_order_and_no_symbols_collide(seed):
    history = merge_random(seed)
    layout = lay_out_history(history, None, None)
    for name, x in layout.xs.items():
        assert all(layout.xs[parent] < x for parent in history.list_parents(name))
    for (first, early), (second, late) in itertools.permutations(history.transfers.items(), 2):
        if early.team == late.team not in history.captured and early.height < late.height:
            assert layout.xs[first] < layout.xs[second]
    assert len(set(layout.points.values())) == len(layout.points) >= len(history.transfers)
    lanes = {team: lane for lane in layout.lanes for team in lane.teams}
    for name, (_, team, _, _) in history.transfers.items():
        assert lanes[team].top < layout.points[name][1] < lanes[team].bottom


def test_a_parent_comes_first_even_if_its_child_has_the_lower_height():
    parent = Transfer([], [Output(KEY, "credit", 1)])
    child = Transfer([parent.list_coins()[0].id], [])
    layout = lay_out_history(call_sound([(child, 1), (parent, 2**64)]), None, None)
    assert layout.xs == {parent.id: 1, child.id: 2}


def test_each_class_has_its_symbols_and_a_captured_team_is_marked():
    history = merge_random(0, captured=["a"], loss=0.2, tricks=["mint", "malformed", "phantom"])
    axes = plot(history)
    for kind in CLASSES:
        assert len(find_marks(axes, kind)) == len(getattr(history, kind)) > 0
    assert [text for text in list_texts(axes) if "captured" in text] == ["a, captured"]


@pytest.mark.parametrize("count", [30, 900])
def test_until_hides_later_transfers_and_moves_nothing(count):
    history = pass_coins(count, 3)
    times = {name: 10 * place / count for place, name in enumerate(history.transfers)}
    options = {"times": times, "splits": [(2, math.inf)]}
    early, whole = plot(history, until=4.999, **options), plot(history, **options)
    assert (early.get_xlim(), early.get_ylim()) == (whole.get_xlim(), whole.get_ylim())
    assert find_marks(early, "sound") == {
        mark for mark in find_marks(whole, "sound") if mark[0] < 5
    }
    assert f"{count // 2} transfers: {count // 2} sound" in list_texts(early)
    assert [patch.get_x() + patch.get_width() for patch in early.patches] == [pytest.approx(4.999)]


def test_a_transfer_without_a_time_follows_its_parents():
    history = pass_coins(4, 1)
    names = list(history.transfers)
    layout = lay_out_history(history, None, {names[1]: 3.0, names[3]: 8.0})
    assert [layout.xs[name] for name in names] == [3, 3, 3, 8]


def test_an_ancestry_is_drawn_alone_even_in_a_large_history():
    history = pass_coins(900, 3)
    axes = plot(history, focus=list(history.transfers)[12])
    assert len(find_marks(axes, "sound")) == 5


def test_a_summary_keeps_a_lane_for_each_captured_team():
    history = dataclasses.replace(pass_coins(3000, 60), captured={"t59": "a fork in slot 3"})
    axes = plot(history)
    assert {"t59, captured", "mean of 37 other teams"} <= set(list_texts(axes))
    assert len(axes.get_children()) < 100


@pytest.mark.slow
@pytest.mark.parametrize("suffix", ["svg", "png", "pdf"])
def test_a_users_text_stays_text(tmp_path, suffix):
    text = "$\\x^$\x1b\n東"
    history = call_sound([(Transfer([], [Output(KEY, text, 1, team=text)], text, team=text), 1)])
    axes = plot(history)
    labels = [label for label in axes.findobj(Text) if "$" in label.get_text()]
    assert len(labels) == 3
    assert all(label.get_text().isprintable() and not label.get_parse_math() for label in labels)
    draw_history(history, tmp_path / f"history.{suffix}")


@pytest.mark.slow
@pytest.mark.parametrize(("count", "teams"), [(0, 1), (1, 1), (200, 1), (60, 60), (5000, 4)])
def test_any_size_gives_a_small_file(tmp_path, count, teams):
    history = pass_coins(count, teams)
    for times in (None, dict.fromkeys(history.transfers, 1.0)):
        draw_history(history, tmp_path / "history.svg", times=times)
        assert (tmp_path / "history.svg").stat().st_size < 500_000


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"focus": KEY}, "focus: the history has no transfer 00"),
        ({"times": {KEY: math.nan}}, "times: each must be a finite number"),
        ({"splits": [(1, 2)]}, "they need times"),
    ],
)
def test_bad_arguments_are_refused(options, error):
    with pytest.raises(InvalidInput, match=error):
        plot(pass_coins(3, 1), **options)
