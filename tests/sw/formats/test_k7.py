"""K7 traces of radio links."""

import networkx as nx
import pytest

from tests.public_data import find_data
from tmesh.formats import EdgeOptions, read_edges
from tmesh.support.errors import InvalidInput

TRACE = """\
{"node_count": 3, "channels": [11, 26]}
datetime,src,dst,channel,mean_rssi,pdr,tx_count
2020-01-01T10:00:00.0,a,b,26,-70.1,1.0,100
2020-01-01T10:00:01.0,a,c,26,-88.0,0.5,100
2020-01-01T10:30:00.0,a,c,11,-60.0,1.0,100
2020-01-01T11:00:00.0,a,b,26,-71.5,0.5,100
2020-01-01T11:00:05.0,b,a,26,-72.0,0.9,100
"""


def read_delivery(path, channel):
    """Return the share of delivered frames, by the names of sender and receiver."""
    survey = read_edges(path, EdgeOptions(where=(("channel", str(channel)),)))
    return {(survey.names[a], survey.names[b]): share for (a, b), share in survey.delivery.items()}


def test_a_missing_row_is_a_lost_burst(tmp_path):
    (path := tmp_path / "small.k7").write_text(TRACE)
    assert read_delivery(path, 26) == {("a", "b"): 0.75, ("a", "c"): 0.25, ("b", "a"): 0.9}


def test_a_share_in_percent_is_refused_with_its_line(tmp_path):
    (path := tmp_path / "small.k7").write_text(TRACE.replace("-88.0,0.5", "-88.0,50"))
    with pytest.raises(InvalidInput, match="line 4: '50' is no share"):
        read_delivery(path, 26)


@pytest.mark.slow
def test_the_well_connected_radios_of_grenoble_are_those_of_its_description():
    trace = find_data("grenoble-radio/grenoble.k7.gz")
    shares = read_delivery(trace, 26)
    good = nx.Graph((a, b) for a, b in shares if min(shares[a, b], shares.get((b, a), 0)) >= 0.5)
    graph = good.subgraph(max(nx.connected_components(good), key=len))
    assert (len(graph), nx.diameter(graph), nx.is_biconnected(graph)) == (41, 8, True)
