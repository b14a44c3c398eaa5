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
    ",belief\n0,0.9\n1,0.25\n2,1\n",
    "No.,Belief (%)\n1,90\n2,25\n3,100\n",
    "agent\tCOMMIT [%]\na\t90%\nb\t25 %\nc\t100\n",
    "agent,abort_percent\n0,10\n1,75\n2,0\n",
    "agent,commit\n,%\n0,90\n1,25\n2,100\n",
    "Vote of day 2,\n,\nagent,belief\na,90%\nb,25%\nc,100%\n,\n",
    "Belief of each agent\nid,name,robot\n2,3,4\nagent,belief\n0,0.9\n1,0.25\n2,1\n",
    "sep=;\nCommit, day 2\nagent;P(commit)\n0;0,9\n1;0,25\n2;1\n",
    "Belief,\n,\nagent,Belief in %\n0,90\n1,25\n2,100\n",
    "% agent,belief\n2,1\n1,0.25\n0,0.9\n",
    "agent,battery,belief\n0,0.5,0.9\n1,0.7,0.25\n2,0.1,1\n",
    "agent,P(abort)\n0,0.1\n1,0.75\n2,0\n",
    "agent,abort (0-1)\n0,0.1\n1,0.75\n2,0\n",
    "agent,abort,commit\n0,0.1,0.9\n1,0.75,0.25\n2,0,1\n",
    "belief,abort,commit\n90%,0.1,0.9\n25%,0.75,0.25\n100%,0,1\n",
    "notCommit,commit\n0.1,0.9\n0.75,0.25\n0,1\n",
    "committee,p_commit\n0.1,0.9\n0.75,0.25\n0,1\n",
    "battery,abort,commit\n0.5,0.1,0.9\n0.5,0.75,0.25\n0.5,0,1\n",
    "agent,commit,abort,w1,w2\n0,90,10,0.2,0.8\n1,25,75,0.2,0.8\n2,100,0,0.2,0.8\n",
    "% abort\n10%\n75%\n0%\n",
    "% abort,% commit\n10,90\n75,25\n0,100\n",
    "# p_abort p_commit\n0.1 0.9\n0.75 0.25\n0 1\n",
    "# day 2\nagent,belief\n#3,1\n# checked, twice\n#1,0.9\n#2,0.25\n",
    '[{"agent": "b", "abort": 0.75}, {"agent": "a", "abort": 0.1}, {"agent": "c", "abort": 0}]',
]

REFUSALS = {
    "line 2: 'FALSE' in column 'commit'": "agent,commit,weight\n0,FALSE,1\n1,TRUE,1\n2,TRUE,1\n",
    "line 3: '25' in column 'belief' is no probability": "agent,belief\n0,0.9\n1,25\n2,1\n",
    "line 2: .* sum to 1.8": "abort,commit\n0.9,0.9\n0,1\n0,1\n",
    "line 3: the columns 'belief', 'commit' disagree": "belief,commit\n0.9,0.9\n0,1\n0,0\n",
    "line 1: .* may be fractions or percentages": "belief (%)\n0.9\n0.25\n1\n",
    "line 3: the file has rows for 2 agents": "agent,belief\n0,0.9\n1,0.2\n",
    "line 3: the ids 'A', 'a' differ only in case": "agent,belief\nA,0.9\na,0.2\nb,1\n",
    "line 4: '#2,0' may be a comment or a row": "agent,belief\n0,1\n1,1\n#2,0\n3,1\n",
}


@pytest.mark.parametrize("text", FORMS)
def test_every_form_gives_the_same_beliefs(text):
    table = parse_commit_beliefs(Path("beliefs.csv"), text, agents=3)
    np.testing.assert_allclose(table.probabilities[:, 0], BELIEFS)


@pytest.mark.parametrize("message", REFUSALS)
def test_a_bad_table_is_refused_with_its_line(message):
    with pytest.raises(tmesh.InvalidInput, match=message):
        parse_commit_beliefs(Path("beliefs.csv"), REFUSALS[message], agents=3)


@pytest.mark.parametrize(
    "header",
    [
        *("risk", "failure", "go/no-go", "yes", "cannot commit", "no_commit", "belief in abort"),
        *(
            "belief (abort)",
            "commit (no)",
            "commit no. 2",
            "commit 1",
            "1-P(commit)",
            "% of no votes",
            "0.9",
        ),
        *("wait,land", "unsafe,safe", "0,1", "% of no votes,% of yes votes", "0.9,0.1"),
    ],
)
def test_a_table_without_the_title_of_a_side_is_refused(header):
    text = f"{header}\n" + ("0.9,0.1\n" if "," in header else "0.9\n") * 3
    with pytest.raises(tmesh.InvalidInput, match="title the column 'commit' or 'abort'"):
        parse_commit_beliefs(Path("beliefs.csv"), text, agents=3)


@pytest.mark.parametrize("text", ["agent,no commit\na, 0.9\n", "commit, never;agent\n0,9;a\n"])
def test_no_separator_cuts_a_side_out_of_a_longer_title(text):
    with pytest.raises(tmesh.InvalidInput, match="title the column 'commit' or 'abort'"):
        parse_commit_beliefs(Path("beliefs.csv"), text, agents=1)


@pytest.mark.parametrize(
    ("titles", "verdict"), [("abort,commit", "abort"), ("commit,abort", "commit")]
)
def test_a_scenario_follows_its_table(tmp_path, titles, verdict):
    path = tmp_path / "beliefs.csv"
    path.write_text(f"{titles}\n" + "0.9,0.1\n" * 4, "utf-8")
    scenario = tmesh.Scenario(
        agents=4, device="model", evidence=str(path), question={"kind": "transaction"}
    )
    assert tmesh.run(scenario).answers[0].value.verdict == verdict
