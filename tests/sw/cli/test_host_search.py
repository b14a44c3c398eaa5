"""Each summary tells whether the host searched for frames."""

import itertools
import json
import re
from unittest import mock

import pytest

from tmesh.cli.main import main
from tmesh.fusion.density.hypotheses import selection


@pytest.mark.parametrize(
    ("command", "searches"),
    [
        ("gossip", False),
        ("gossip --set agents=7 --set byzantine={deceive=1}", True),
        ("teams --set agents=30 --set partitions=[] --set byzantine={deceive=2}", True),
    ],
)
def test_a_run_counts_the_searches_of_its_host(command, searches, capsys):
    with mock.patch.object(selection, "attempt_poses", wraps=selection.attempt_poses) as search:
        assert main(["run", *command.split(), "--device=model"]) == 0
    text = capsys.readouterr().out
    assert search.called == searches
    assert re.search(rf"on the host +{search.call_count}  of \d+ fusions? needed a search", text)
    assert " 0 on its host" not in text


@pytest.mark.parametrize(
    ("options", "false_links", "searched"),
    [
        ("", 1, False),
        ("", 2, True),
        ("--resilience=1", 2, True),
    ],
)
def test_fuse_tells_whether_the_host_searched(options, false_links, searched, tmp_path, capsys):
    rows = ["source,target,qw,qx,qy,qz"]
    for number, (i, j) in enumerate(itertools.combinations(range(7), 2)):
        rows.append(f"{i},{j},0.8,0.6,0,0" if number < false_links else f"{i},{j},1,0,0,0")
    table, output = tmp_path / "links.csv", tmp_path / "result.json"
    table.write_text("\n".join(rows), encoding="utf-8")
    assert main(["fuse", str(table), "--one-sided", f"--json={output}", *options.split()]) == 0
    assert json.loads(output.read_bytes())["results"][0]["searched"] == searched
    assert re.search(
        f"host's search +{'ran' if searched else 'not needed'}", capsys.readouterr().out
    )
