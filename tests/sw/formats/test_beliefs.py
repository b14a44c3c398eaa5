"""A scenario's table of probabilities, in the forms in which people save it."""

from pathlib import Path

import numpy as np
import pytest

from tmesh.formats.evidence.beliefs import parse_beliefs
from tmesh.support.errors import InvalidInput

PLAIN = "0,1\n0.9,0.1\n0.25,0.75\n"

FORMS = {
    "no header, and a first row that looks like that of pandas": PLAIN,
    "header of pandas": f"0,1\n{PLAIN}",
    "header and index of pandas": ",0,1\n0,0,1\n1,0.9,0.1\n2,0.25,0.75\n",
    "outcomes named like ids": f"id,name\n{PLAIN}",
    "a title of another width": f"beliefs, east, then west\n{PLAIN}",
    "a title as wide as the header": f"Field test, day 2\n\neast,west\n{PLAIN}",
    "comments": f"# east,west\n{PLAIN}# 0.5,0.5\n",
    "semicolons": "east;west\n0;1\n0,9;0,1\n0,25;0,75\n",
    "spaces": PLAIN.replace(",", " "),
    "percent": "0%,100%\n90%,10%\n25%,75%\n",
    "ids in another order": "robot,0,1\nr10,0.25,0.75\nr1,0,1\nr2,0.9,0.1\n",
    "ids without a title": ",east,west\nc,0.25,0.75\na,0,1\nb,0.9,0.1\n",
    "ids under an unknown title": "Drohne;Ja;Nein\nc;0,25;0,75\na;0;1\nb;0,9;0,1\n",
    "an index that pandas has shuffled": ",0,1\n2,0.25,0.75\n0,0,1\n1,0.9,0.1\n",
    "ids without a header": "c,0.25,0.75\na,0,1\nb,0.9,0.1\n",
    "other columns": "volts,east,west,remark\n12,0,1,\n11,0.9,0.1,far\n12,0.25,0.75,\n",
}

REFUSALS = {
    "line 2: .* sum to 0.9": "0,1\n0.8,0.1\n1,0\n",
    "line 1: '#N/A' in column '#1' is no probability": f"#N/A,1\n{PLAIN}",
    "line 4: the file has rows for 4 agents, not 3; .* set agents = 4": f"1,0\n{PLAIN}",
    "line 1: 2 outcomes do not fit the columns 'a', 'b', 'c'": "a,b,c\n" + "1,0,0\n" * 3,
    "line 1: no rows follow the header": "east,west\n",
    "line 3: agent 'a' already has line 2": "agent,p,q\na,1,0\na,1,0\nb,1,0\n",
}


@pytest.mark.parametrize("form", FORMS)
def test_every_form_gives_the_same_probabilities(form):
    beliefs = parse_beliefs(Path("beliefs.csv"), FORMS[form], agents=3, outcomes=2)
    np.testing.assert_allclose(beliefs.probabilities, [[0, 1], [0.9, 0.1], [0.25, 0.75]])


def test_rounded_probabilities_are_scaled_to_a_sum_of_one():
    beliefs = parse_beliefs(Path("beliefs.csv"), "a,b,c\n" + "0.333,0.333,0.333\n" * 5, 5, 3)
    np.testing.assert_allclose(beliefs.probabilities, np.full((5, 3), 1 / 3))


@pytest.mark.parametrize("message", REFUSALS)
def test_a_bad_table_is_refused_with_its_line(message):
    with pytest.raises(InvalidInput, match=message):
        parse_beliefs(Path("beliefs.csv"), REFUSALS[message], agents=3, outcomes=2)
