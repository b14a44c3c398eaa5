"""The short form of the exhaustive check of "Claims" and "Vouching", and its planted faults."""

import pytest

from .rule_checker import CASES, Case, search_case
from .violation import Violation

pytestmark = pytest.mark.slow

#: Two entries in an agenda suffice for two rivals, and for a marked entry beside a waiting one.
SHORT_AGENDA = 2

#: The payment with or without its child, its double spend, or neither; a lease of two, or none;
#: and the issue, or none. Each such set of commits has at least its state with an empty agenda.
SETS_OF_COMMITS = 4 * 3 * 2

SAFE = [Case(4, 1), Case(4, 2), Case(5, 1), Case(5, 2, ("threshold 2f + 1",))]

#: The last case of each change that must fail.
FAULTY = {case.faults: case for case, complaint in CASES.items() if complaint}


@pytest.mark.long_cases(case=SAFE[2:])
@pytest.mark.parametrize("case", SAFE, ids=Case.describe)
def test_no_reachable_block_mints_steals_or_commits_two_rivals(case):
    assert search_case(case._replace(agenda_size=SHORT_AGENDA)) > SETS_OF_COMMITS


@pytest.mark.long_cases(case=[case for case in FAULTY.values() if case.members > 4])
@pytest.mark.parametrize("case", FAULTY.values(), ids=Case.describe)
def test_the_search_finds_a_planted_fault(case):
    with pytest.raises(Violation, match=CASES[case]):
        search_case(case)
