"""Files in TOML and JSON, as editors save them and people type their keys."""

import json

import pytest

from tmesh.node.home import Home
from tmesh.node.members import Member, Swarm
from tmesh.simulation.studies.study import Study
from tmesh.simulation.swarm import Scenario
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import as_toml

CARD = Member.of(bytes(32), "10.0.0.1:7400")
SWARM = Swarm.of([CARD])

#: A file's name, its text, a reader of one value, and that value.
FILES = [
    ("base.toml", "agents = 5\nseconds = 5.0\n", lambda path: Scenario.load(path).agents, 5),
    ("study.toml", "seeds = 3\nvary.noise = [0]\n", lambda path: Study.load(path).seeds, 3),
    ("node.toml", '# é\nlisten = "a:1"\n', lambda path: Home(path.parent).settings.listen, "a:1"),
    ("member.json", CARD.model_dump_json(indent=2), Member.load, CARD),
    ("swarm.json", SWARM.model_dump_json(indent=2), lambda path: Swarm.load(path).members, (CARD,)),
]


@pytest.mark.parametrize(("encoding", "newline"), [("utf-8-sig", "\r\n"), ("utf-8", "\r")])
@pytest.mark.parametrize("file", FILES, ids=lambda file: file[0])
def test_a_byte_order_mark_changes_nothing(tmp_path, file, encoding, newline):
    name, text, read_value, expected = file
    (tmp_path / name).write_text(text, encoding=encoding, newline=newline)
    assert read_value(tmp_path / name) == expected


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("file", FILES, ids=lambda file: file[0])
def test_another_encoding_is_refused_with_the_way_to_save_it(tmp_path, file, encoding):
    name, text, read_value, _ = file
    (tmp_path / name).write_text(text, encoding=encoding)
    with pytest.raises(InvalidInput, match=f"{name}: line .* not UTF-8; save the file in UTF-8"):
        read_value(tmp_path / name)


def test_a_dotted_key_in_quotes_means_the_same_as_without(tmp_path):
    keys = {"topology.kind": '"ring"', "channel.loss": 0.5, "question.then.file": '"a.csv"'}
    rest = 'topology.hops = 2\n[question]\nkind = "point"\nthen.kind = "point"\n'
    text = "".join(f'"{key}" = {value}\n' for key, value in keys.items()) + rest
    (tmp_path / "base.toml").write_text(text)
    scenario = Scenario.load(tmp_path / "base.toml")
    assert (scenario.topology.kind, scenario.topology.hops) == ("ring", 2)
    assert (scenario.channel.loss, scenario.question.then.file) == (0.5, str(tmp_path / "a.csv"))


def test_a_swarm_file_takes_a_dotted_key(tmp_path):
    values = json.loads(SWARM.model_dump_json())
    del values["sections"]["window"]
    (tmp_path / "swarm.json").write_text(json.dumps({"sections.window": 7.0, **values}))
    assert Swarm.load(tmp_path / "swarm.json").sections.window == 7


REFUSALS = {
    "'rules.k': another key sets this value too": b'"rules.k" = 2\nrules.k = 3',
    "'agents.x.y': another key sets this value too": b'agents = 5\n"agents.x.y" = 2',
    r"not TOML: .* line 2, .*'agents =\\xa05'": "\nagents =\N{NO-BREAK SPACE}5".encode(),
    "line 2: byte 0xe9 is not UTF-8": "\n# é".encode("cp1252"),
}


@pytest.mark.parametrize("message", REFUSALS)
def test_a_bad_file_is_refused_with_its_cause(tmp_path, message):
    (tmp_path / "base.toml").write_bytes(REFUSALS[message])
    with pytest.raises(InvalidInput, match=f"base.toml: {message}"):
        Scenario.load(tmp_path / "base.toml")


def test_written_settings_are_read_back_with_any_text(tmp_path):
    where = {"🚁 pad.x": 'a"\\\n\x7f\u202e'}
    scenario = Scenario(edges=str(tmp_path / "links.csv"), edges_where=where)
    (tmp_path / "again.toml").write_text(as_toml(scenario), encoding="utf-8")
    assert Scenario.load(tmp_path / "again.toml").edges_where == where
