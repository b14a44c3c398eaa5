"""The queues of an agent for its neighbours."""

from tmesh_legacy.rounds.agent.draw import Draw
from tmesh_legacy.rounds.agent.opinion import Opinions
from tmesh_legacy.rounds.agent.spread import Spread
from tmesh_legacy.rounds.agent.statement import Place, Statement

#: Agent 0 hears 1 and 2; agent 1 also hears 3.
DRAWN = Draw(0b1111, (0b0110, 0b1001, 0b0001, 0b0010))


def statement(author: int, z: int = 0) -> Statement:
    """Any statement of an author."""
    return Statement(Place(bytes(32), 1, 0), author, 0, 0, b"", Opinions.opening((z,)))


def test_neighbours_get_the_citations_whose_authors_they_do_not_hear() -> None:
    spread = Spread(0, DRAWN)
    cited = [statement(author) for author in range(1, 4)]
    mine = [statement(0, z) for z in range(2)]
    for own in mine:
        spread.add_own(own, cited)
    one, two, three = cited
    assert spread.take() == [
        (1, [two, mine[0], two, mine[1]], {}),
        (2, [one, three, mine[0], one, three, mine[1]], {}),
    ]
    assert spread.take() == []
