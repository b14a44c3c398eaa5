"""Edge lists and traces, as people, libraries and public collections write them."""

import gzip
import io

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy.io import mmwrite

from tests.public_data import find_data
from tmesh.formats import EdgeOptions, read_edges
from tmesh.simulation.network import Mesh
from tmesh.simulation.swarm import Scenario
from tmesh.support.errors import InvalidInput

RING = [(0, 1), (1, 2), (2, 3), (3, 4), (4, 0)]
NAMES = ["uav1", "uav2", "uav9", "uav10", "uav11"]


def format_ring(head, row, ids=range(5)):
    """Write a row for each link of the ring. `k` counts the rows from 0, and `n` from 1."""
    rows = (row.format(ids[a], ids[b], k=k, n=k + 1) for k, (a, b) in enumerate(RING))
    return head + "".join(f"{line}\n" for line in rows)


def collect_links(pairs):
    return {frozenset(pair) for pair in np.asarray(pairs).tolist()}


@pytest.fixture
def read(tmp_path):
    def read_content(content, agents=5, **options):
        (path := tmp_path / "links").write_bytes(getattr(content, "encode", lambda: content)())
        return read_edges(path, EdgeOptions(agents, **options))

    return read_content


RINGS = {
    "no header": format_ring("", "{},{}"),
    "spaces below a comment": format_ring("# a ring\n", "{} {}"),
    "comments after rows": format_ring("", "{},{} # measured, twice"),
    "tabs that align": format_ring("", "{},\t{}\t# measured"),
    "a comment with a known word": format_ring("# time passes\n", "{},{}"),
    "an end named like an index": format_ring("index,next\n", "{},{}"),
    "an end named like a time": format_ring("t,u\n", "{},{}"),
    "counting from one": format_ring("", "{},{}", range(1, 6)),
    "names below the header of pandas": format_ring("0,1\n", "{},{}", NAMES),
    "counting from one below the header of pandas": format_ring("0,1\n", "{},{}", range(1, 6)),
    "spaces and tabs": format_ring("", "{} {}").replace("2 3", "2\t3"),
    "names": format_ring("", "{} {}", NAMES),
    "single letters": format_ring("", "{},{}", "abcde"),
    "names below an unknown header": format_ring("Von;Nach\n", "{};{}", NAMES),
    "long serial numbers": format_ring("", "{},{}", range(2**60, 2**60 + 5)),
    "title without a header": format_ring("Ring of day 2\n\n", "{},{}"),
    "title and header": format_ring("Ring, day 2\na,b\n", "{},{}"),
    "weights": format_ring("source,target,weight\n", "{},{},2"),
    "weights first": format_ring("weight,to,from\n", "2,{1},{0}"),
    "weights without a header": format_ring("", "{},{},0.{n}"),
    "ids of links": format_ring("id,i,j\n", "{k},{},{}"),
    "id and neighbour": format_ring("id,neighbour\n", "{},{}"),
    "gzip and a byte-order mark": gzip.compress(
        format_ring("i\tj\r\n", "{}\t{}\r").encode("utf-8-sig")
    ),
    "two files joined": format_ring("a,b\n", "{},{}") + "a,b\n",
    "an invalid link": format_ring("i,j,valid\n", "{},{},1") + "3,44,0\n",
    "R": format_ring('"from" "to"\n', '"{n}" {} {}'),
    "SNAP": format_ring(
        "# Directed graph: ring.txt\n# Nodes: 5 Edges: 6\n# FromNodeId\tToNodeId\n7\t7\n",
        "{}\t{}",
        [7, 30, 200, 1412, 3352],
    ),
    "SNAP, signed": format_ring("# FromNodeId\tToNodeId\tSign\n", "{}\t{}\t-1"),
    "SNAP, CSV": format_ring("id,node_1,node_2\n", "{k},{},{}"),
    "KONECT": format_ring("% sym unweighted\n% 5 5 5\n", "{}\t{} ", range(1, 6)),
    "KONECT, weighted": format_ring("% asym positive\n", "{} {} {n}", range(1, 6)),
    "Gephi": format_ring(
        "Source,Target,Type,Id,Label,Timestamp,Weight\n", "{},{},Undirected,{k},,,1.0"
    ),
}


@pytest.mark.parametrize("form", RINGS)
def test_every_form_gives_the_ring(read, form):
    links = read(RINGS[form])
    assert (links.to_array().tolist(), links.delivery) == ([list(pair) for pair in RING], None)


@pytest.mark.parametrize(("end", "cause"), [("3", "ends at cell 1"), ("3,4\0\0", "holds a NUL")])
def test_a_torn_list_is_refused(read, end, cause):
    with pytest.raises(InvalidInput, match=f"line 7: .* {cause}"):
        read(format_ring("a,b\n", "{},{}") + end)


WRITERS = {
    "networkx": nx.write_edgelist,
    "networkx, commas": lambda graph, file: nx.write_edgelist(graph, file, delimiter=","),
    "networkx, bare": lambda graph, file: nx.write_edgelist(graph, file, data=False),
    "networkx, weighted": nx.write_weighted_edgelist,
    "pandas": lambda graph, file: nx.to_pandas_edgelist(graph).to_csv(file),
    "pandas, from an array": lambda graph, file: pd.DataFrame(graph.edges).to_csv(file),
    "NumPy": lambda graph, file: np.savetxt(file, list(graph.edges), header="i j"),
    "Matrix Market": lambda graph, file: mmwrite(file, nx.laplacian_matrix(graph)),
}


@pytest.mark.parametrize("writer", WRITERS)
def test_a_graph_that_a_library_wrote_is_read_whole(read, writer):
    graph, file = nx.karate_club_graph(), io.BytesIO()
    nx.set_edge_attributes(graph, "a, b", "remark")
    WRITERS[writer](graph, file)
    links = read(file.getvalue(), agents=34)
    assert (collect_links(links.pairs), links.times) == (collect_links(graph.edges), None)


TRACES = {
    "no header": format_ring("", "{k}0,{},{}"),
    "columns in another order": format_ring("j,time,i\n", "{1},{k}0,{0}"),
    "an unknown name for the time": format_ring("step,i,j\n", "{k}0,{},{}"),
    "unknown names": format_ring("when,a,b\n", "{k}0,{},{}"),
    "equal names": format_ring("time,agent,agent\n", "{k}0,{},{}"),
    "decimal commas": format_ring("t;i;j\n", "{k}0,0;{};{}"),
    "milliseconds": format_ring("time_ms,i,j\n", "{k}0000,{},{}"),
    "Unix times": format_ring("time,i,j\n", "17000000{k}0,{},{}"),
    "Unix nanoseconds": format_ring("stamp_ns,i,j\n", "17000000{k}0000000000,{},{}"),
    "dates": format_ring("time,i,j\n", "2024-01-31 12:00:{k}0+01:00,{},{}"),
    "dates with points": format_ring("", "31.01.2024 12:00:{k}0;{};{}"),
    "day first": format_ring("time,i,j\n", "31/01/2024 12:00:{k}0,{},{}"),
    "month first": format_ring("", "1/31/2024 1:00:{k}0 PM,{},{}"),
    "names of months": format_ring("time,i,j\n", "31 Jan 2024 12:00:{k}0,{},{}"),
    "a row of units": format_ring("time,i,j\n[ms],-,-\n", "{k}0000,{},{}"),
    "marks between thousands": format_ring("time;i;j\n", "1.700.000.0{k}0;{};{}"),
    "times of day": format_ring("time,i,j\n", "9:15:{k}0,{},{}"),
    "SocioPatterns": format_ring("", "312{k}0 {} {}", range(1558, 1563)),
    "SocioPatterns, classes": format_ring("", "312{k}0\t{}\t{}\t3B\t3A", range(1558, 1563)),
    "SocioPatterns, CSV": format_ring(",contact_time,day,id1,id2\n", "{k},{k}0,1,{},{}"),
    "Copenhagen": format_ring("# timestamp,user_a,user_b,rssi\n", "{k}0,{},{},-80"),
    "SNAP": format_ring("", "{} {} 10820409{k}0", range(1, 6)),
    "SNAP, rated": format_ring("", "{},{},4,12892419{k}0.5", range(1, 6)),
    "KONECT": format_ring("% sym positive\n", "{} {} 1\t{k}0", range(1, 6)),
}


@pytest.mark.parametrize("form", TRACES)
def test_every_form_gives_a_link_each_ten_seconds(read, form):
    expected = [[10 * row, *pair] for row, pair in enumerate(RING)]
    np.testing.assert_allclose(read(TRACES[form], seconds=600).to_array(), expected, atol=1e-6)


@settings(max_examples=60, derandomize=True, database=None)
@given(
    rows=st.lists(st.tuples(st.integers(0, 5), st.permutations(range(5))), max_size=6),
    start=st.sampled_from([0, 1, 0.5, 5000]),
    header=st.sampled_from(["", "time,i,j\n", "# t,a,b\n", "when,from,to\n", "x,y,z\n", "ring\n"]),
    style=st.sampled_from(["%g", "%.18e", "%.2f", " %+g"]),
)
def test_a_trace_between_commas_keeps_its_numbers(tmp_path_factory, rows, start, header, style):
    trace = [(start + time, *pair[:2]) for time, pair in [*rows, *enumerate(RING)]]
    with (path := tmp_path_factory.getbasetemp() / "trace.csv").open("w") as file:
        file.write(header)
        np.savetxt(file, trace, style, delimiter=",")
    np.testing.assert_array_equal(read_edges(path, EdgeOptions(5, 1e4)).to_array(), trace)


def test_the_user_names_columns_that_could_mean_two_things(read):
    text = "0 1 2\n1 2 3\n2 3 4\n3 4 0\n4 0 1\n"
    with pytest.raises(InvalidInput, match=r"line 1: .*'#2', '#3' .* or '#1', '#2' .*edges_header"):
        read(text)
    assert read(text, header=("source", "target", "time")).times.tolist() == [2, 3, 4, 0, 1]
    assert read(text, header=("unused", "source", "target")).to_array()[0].tolist() == [1, 2]


REFUSALS = {
    "line 1: .* may be seconds or a spreadsheet's days": format_ring("t,i,j\n", "45365.{k},{},{}"),
    "line 1: .* are too large for seconds": format_ring("t,i,j\n", "20000000000{k},{},{}"),
    "line 3: column 't_ms' mixes numbers with dates": "t_ms,i,j\n0,0,1\n0:00:05,1,2\n0,3,4\n",
    "line 4: '#N/A' in column 'i' names no agent": "i,j\n0,1\n1,2\n#N/A,3\n3,4\n4,0\n",
    "line 1: '#REF!' in column '#1' names no agent": "#REF!,1\n1,2\n2,3\n3,4\n4,0\n",
    "line 6: 'NA' in column '#3' names no agent": format_ring("", "{k}0,{},{}") + "50,1,NA\n",
    "line 6: '0.5' in column '#2' names no agent": RINGS["no header"] + "1,0.5\n",
    "line 6: '-1' in column '#2' names no agent": RINGS["no header"] + "1,-1\n",
    "line 6: .* 6 agents, not 5, so it has no place for '44'": RINGS["no header"] + "3,44\n",
    "line 1: the file names 3 agents, not 5; .* set agents = 3": "0,1\n1,2\n",
    "line 1: this row does not fit": "0\n" + RINGS["no header"],
    "line 6: this row ends at cell 1": RINGS["no header"] + "3\n",
    "line 1: no two of the columns 'source', 'weight'": "source,weight\n0,1\n",
    "line 2: '-1' in column 't' is no time": format_ring("t,i,j\n", "-{n},{},{}"),
    "line 2: the dates .* day or month": format_ring("t,i,j\n", "0{n}/02/2024,{},{}"),
    "line 2: '90' is no share": format_ring("i,j,pdr\n", "{},{},90"),
    "line 1: this graph is bipartite": "% bip unweighted\n1 1\n",
    "line 1: this matrix is dense": "%%MatrixMarket matrix array real general\n1 1\n0\n",
    "line 2: this is not the size of a square": "%%MatrixMarket matrix coordinate\n2 3 1\n1 3\n",
    "line 2: the file has 1 entries": "%%MatrixMarket matrix coordinate\n5 5 2\n1 3\n",
    "line 1: the file is empty": "# nothing\n",
}


@pytest.mark.parametrize("message", REFUSALS)
def test_a_bad_edge_list_is_refused_with_its_line(read, message):
    with pytest.raises(InvalidInput, match=message):
        read(REFUSALS[message])


NOTES = {
    "columns not used: 'weight'": RINGS["weights"],
    "the agents count from 0 in the order of their ids: '1', '2'": RINGS["counting from one"],
    "rows that link an agent to itself are skipped, as line 4": RINGS["SNAP"],
    "the earliest time, 1700000000 s, is the start": TRACES["Unix times"],
    "the links first change at 10 s, when the run has ended": TRACES["no header"],
    "column 'step' is read as the time": TRACES["an unknown name for the time"],
    "each time has a single link": format_ring("", "{k},{},{}"),
}


@pytest.mark.parametrize("start", NOTES)
def test_each_assumption_leaves_a_note(read, start):
    assert any(note.startswith(start) for note in read(NOTES[start], seconds=5).notes)


@pytest.mark.parametrize(
    ("text", "delivery"),
    [
        ("source,target,source_tq,target_tq\n1,0,0.9,0.5\n", {(1, 0): 0.9, (0, 1): 0.5}),
        ("i,j,delivery (%)\n0,1,50\n", {(0, 1): 0.5, (1, 0): 0.5}),
        ("i,j,pdr\n0,1,0.5\n0,1,1\n1,0,25%\n0,2,1\n", {(0, 1): 0.75, (1, 0): 0.25, (0, 2): 1}),
    ],
)
def test_each_direction_has_its_delivery_and_a_link_needs_both(read, text, delivery):
    links = read(text, agents=None)
    assert (links.delivery, links.pairs.tolist()) == (delivery, [[0, 1]])


#: The figures are those of each folder's description.
PUBLIC_MESHES = [
    ("freifunk-leipzig/links.csv", {}, 87, 198, 13),
    ("grenoble-radio/grenoble.k7.gz", {"channel": 26}, 50, 187, None),
    ("pose-graphs/intel.csv", {}, 1228, 1483, 20),
    ("pose-graphs/mit.csv", {}, 808, 827, 4),
]


@pytest.mark.parametrize(("name", "where", "agents", "links", "max_degree"), PUBLIC_MESHES)
def test_a_public_table_is_a_mesh_as_it_is(name, where, agents, links, max_degree):
    edges = str(find_data(name))
    scenario = Scenario(agents=agents, edges=edges, edges_where=where, device="model")
    mesh = Mesh(scenario.topology, agents, np.random.default_rng(0), scenario.edges_given())
    degrees = list(map(len, mesh.neighbours))
    assert sum(degrees) == 2 * links
    assert max_degree in (None, max(degrees))


def test_a_first_row_that_may_be_the_header_of_pandas_gets_a_note(read):
    assert "header of pandas" in read("0,1\n0,2\n1,3\n", agents=4).notes[0]
    assert not read("0,1\n1,2\n2,3\n", agents=4).notes


def test_times_of_day_across_midnight_are_refused(read):
    with pytest.raises(InvalidInput, match="line 3: '00:00:01' may be on the next day"):
        read("time,i,j\n23:59:59,0,1\n00:00:01,1,2\n", agents=3)
