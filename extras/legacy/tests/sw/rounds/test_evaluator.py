"""Updates and audits of agents on a device."""

import tmesh
from tmesh_legacy.rounds.agent import Compute, Work
from tmesh_legacy.rounds.evaluator import Evaluator


def test_equal_works_are_computed_once_and_their_opinions_are_counted() -> None:
    """An audit also takes the claimed opinion."""
    first, second = Work(100, (200, 300), 1), Work(0, (), 1)
    with tmesh.open_device("model") as device:
        evaluator = Evaluator(device)
        results = evaluator.results(
            [
                Compute(b"a", (first, second)),
                Compute(b"b", (first,)),
                Compute(b"c", (first, second), (200, 1)),
            ]
        )
    assert results == [[200, 0], [200], [True, False]]
    spent = evaluator.spent
    assert (spent.updates, spent.audits, spent.opinions) == (2, 2, (3 + 1) + (4 + 2))
