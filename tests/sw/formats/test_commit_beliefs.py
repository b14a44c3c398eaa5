"""A transaction's table of beliefs is read by its titles."""

from pathlib import Path

import numpy as np
import pytest

import tmesh
from tmesh.formats.evidence.commit_beliefs import parse_commit_beliefs

BELIEFS = [0.9, 0.25, 1]

FORMS = [
    "agent,belief\n0,0.9\n1,0.25\n2,1\n",
    "Robot;Belief;Remark\nc;1;far\na;0,9;\nb;0,25;\n",
    "belief\n0.9\n0.25\n1\n",
    "belief\n0,9\n0,25\n1\n",
    '"Belief"\n"0,9"\n"0,25"\n"1"\n',
    "0.9\n0.25\n1\n",
    ",belief\n0,0.9\n1,0.25\n2,1\n",
    "No.,Belief (%)\n1,90\n2,25\n3,100\n",
    "Vote of day 2,\n,\nagent,p\na,90%\nb,25%\nc,100%\n,\n",
    "agent,battery,belief\n0,0.5,0.9\n1,0.7,0.25\n2,0.1,1\n",
    "agent,P(abort)\n0,0.1\n1,0.75\n2,0\n",
    "agent,abort,commit\n0,0.1,0.9\n1,0.75,0.25\n2,0,1\n",
    "No;Yes\n10;90\n75;25\n0;100\n",
    "notCommit,commit\n0.1,0.9\n0.75,0.25\n0,1\n",
    "other,p_commit\n0.1,0.9\n0.75,0.25\n0,1\n",
    "battery,abort,commit\n0.5,0.1,0.9\n0.5,0.75,0.25\n0.5,0,1\n",
    "agent,belief (0=abort 1=commit)\n0,0.9\n1,0.25\n2,1\n",
    "agent,commit (yes/no)\n0,0.9\n1,0.25\n2,1\n",
    "agent,no objection\n0,0.9\n1,0.25\n2,1\n",
    "agent,abort/reject\n0,0.1\n1,0.75\n2,0\n",
    "no (abort),yes (commit)\n0.1,0.9\n0.75,0.25\n0,1\n",
    "pay,belief_cancel\n0.9,0.1\n0.25,0.75\n1,0\n",
    "agent,commit,abort,w1,w2\n0,90,10,0.2,0.8\n1,25,75,0.2,0.8\n2,100,0,0.2,0.8\n",
    "object present,absent\n0.9,0.1\n0.25,0.75\n1,0\n",
    "deny,allow\n0.1,0.9\n0.75,0.25\n0,1\n",
    "No Go,Go\n0.1,0.9\n0.75,0.25\n0,1\n",
    "fail,pass\n0.1,0.9\n0.75,0.25\n0,1\n",
    "land,wait\n0.9,0.1\n0.25,0.75\n1,0\n",
    "0.9,0.1\n0.25,0.75\n1,0\n",
]

REFUSALS = {
    "line 2: 'FALSE' in column 'commit'": "agent,commit,weight\n0,FALSE,1\n1,TRUE,1\n2,TRUE,1\n",
    "line 3: '25' in column 'belief' is no probability": "agent,belief\n0,0.9\n1,25\n2,1\n",
    "line 2: .* sum to 1.8": "abort,commit\n0.9,0.9\n0,1\n0,1\n",
    "line 1: it is unclear which": "belief 1,belief 2\n0.9,0.9\n0,1\n0,1\n",
    "line 1: .* both mean an abort": "abort,reject\n0.1,0.9\n0,1\n0,1\n",
    "line 3: the file has rows for 2 agents": "agent,belief\n0,0.9\n1,0.2\n",
}


@pytest.mark.parametrize("text", FORMS)
def test_every_form_gives_the_same_beliefs(text):
    table = parse_commit_beliefs(Path("beliefs.csv"), text, agents=3)
    np.testing.assert_allclose(table.probabilities[:, 0], BELIEFS)


@pytest.mark.parametrize("message", REFUSALS)
def test_a_bad_table_is_refused_with_its_line(message):
    with pytest.raises(tmesh.InvalidInput, match=message):
        parse_commit_beliefs(Path("beliefs.csv"), REFUSALS[message], agents=3)


def read_pair(titles):
    return parse_commit_beliefs(Path("beliefs.csv"), f"{titles}\n" + "0.9,0.1\n" * 3, agents=3)


@pytest.mark.parametrize(
    "titles",
    [
        *("P(abort),P(commit)", "reject offer,accept offer", "wait,go", "no-go,land"),
        *("doubt,belief", "other,Belief in commit (%)", "probability of abort,rest", "nein,YES"),
        *("abort (0-1),rest", "other,commit [0..1]", '"% of no votes",% of yes votes'),
        *("cancelled,rest", "other,approval", "other,committed", "rejections,rest"),
    ],
)
def test_clear_titles_swap_their_columns(titles):
    table = read_pair(titles)
    np.testing.assert_allclose(table.probabilities[:, 0], 0.1)
    assert not any("look swapped" in note for note in table.notes)


@pytest.mark.parametrize(
    "titles",
    [
        *("land,go around", "cancel order,keep order", "land,GoAround", "land,wait (go around)"),
        *("stay out,go in", "hold,go probe", "cancel 7,keep 7", "посадка,go вокруг"),
        *("cancelorder,keeporder", "chair,committee"),
    ],
)
def test_a_word_within_one_title_gives_only_a_note(titles):
    table = read_pair(titles)
    np.testing.assert_allclose(table.probabilities[:, 0], 0.9)
    assert any("look swapped" in note for note in table.notes)
    assert any(note.endswith("the belief in a commit") for note in table.notes)


def test_a_further_column_does_not_make_the_second_of_a_pair_the_commit():
    text = "agent,land,go around,battery\n" + "".join(f"{n},0.9,0.1,0.5\n" for n in range(3))
    table = parse_commit_beliefs(Path("beliefs.csv"), text, agents=3)
    np.testing.assert_allclose(table.probabilities[:, 0], 0.9)


@pytest.mark.parametrize(
    "titles", ["land,hover", "no problem,problem", "cancel order,abort", "accept offer,pass"]
)
def test_titles_that_do_not_look_swapped_keep_their_order(titles):
    table = read_pair(titles)
    np.testing.assert_allclose(table.probabilities[:, 0], 0.9)
    assert not any("look swapped" in note for note in table.notes)


@pytest.mark.parametrize(
    ("titles", "verdict"), [("abort,commit", "abort"), ("land,go around", "commit")]
)
def test_a_scenario_follows_its_table(tmp_path, titles, verdict):
    path = tmp_path / "beliefs.csv"
    path.write_text(f"{titles}\n" + "0.9,0.1\n" * 4, "utf-8")
    scenario = tmesh.Scenario(
        agents=4, device="model", evidence=str(path), question={"kind": "transaction"}
    )
    assert tmesh.run(scenario).answers[0].value.verdict == verdict
