"""A command prints its caller's own text as the caller gave it, and quotes only a stranger's."""

import json

import pytest

from tests.sw.cli.test_node import call
from tmesh.cli import main
from tmesh.node.testnet import folders, running

DECOMPOSED = "cafe\u0301"


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    homes = folders(tmp_path_factory.mktemp("swarm"), 1, 7468)
    with running(homes):
        yield homes[0]


@pytest.mark.parametrize(
    "label",
    ["abort mission", "commit pay", "2.5", "inconclusive", "to: pad", f"abort {DECOMPOSED}"],
)
def test_decide_quotes_a_label_only_for_other_callers(home, label, capsys):
    assert call("node", "decide", home, label, f"{label}=0.9", "other=0.1") == f"{label}\n"
    assert call("node", "decide", home, label, f"{label}=0.1", "other=0.9") == f"{label}\n"
    for evidence in ["other"], ["--abstain"]:
        assert call("node", "decide", home, label, *evidence).startswith('"')
    assert main(["node", "decide", str(home), label, "--kind", "transaction", f"{label}=1"]) == 1
    assert capsys.readouterr().out.startswith('"')


@pytest.mark.parametrize("label", ["abort mission", DECOMPOSED])
def test_a_single_label_comes_back_as_it_was_given(home, label):
    assert call("node", "decide", home, f"single {label}", label) == f"{label}\n"
    ticks = call("node", "track", home, f"stream {label}", label, "--ticks", 5)
    assert f": {label}\n" in ticks


@pytest.mark.parametrize("name", ["abort mission", f"pay: {DECOMPOSED}"])
def test_decide_quotes_a_name_only_for_a_rival(home, name, capsys):
    command = "node", "decide", home, f"coin {name}", "--kind", "transaction"
    assert call(*command, f"{name}=0.9") == f"commit {name}\n"
    assert json.loads(call(*command, f"{name}=0.9", "--json"))["value"]["name"] == name
    assert main([*map(str, command), "rival=0.9"]) == 1
    assert capsys.readouterr().out.startswith('commit "')
