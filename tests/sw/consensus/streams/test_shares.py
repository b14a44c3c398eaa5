"""A member's share of the streams that an agent relays."""

from tmesh.consensus.streams import StreamName
from tmesh.consensus.streams.shares import MAX_STREAMS, Claims


def count_admitted(claims, author, times):
    names = [StreamName.of(f"{author} {signed}", 10) for signed, _ in times]
    return sum(claims.renew(author, n, *at) != n for n, at in zip(names, times, strict=True))


def test_an_author_that_invents_streams_gets_few_in_a_second():
    admitted = count_admitted(Claims(), 1, [(n, n / 450) for n in range(4500)])
    assert 10 * MAX_STREAMS <= admitted <= 13 * MAX_STREAMS


def test_replays_of_old_openings_do_not_use_up_their_authors_share():
    claims = Claims()
    assert count_admitted(claims, 1, [(9000 + n, 0) for n in range(MAX_STREAMS)]) == MAX_STREAMS
    assert count_admitted(claims, 1, [(n, 0.5) for n in range(500)]) == 0
    assert count_admitted(claims, 1, [(9999, 0.5)]) == 1
