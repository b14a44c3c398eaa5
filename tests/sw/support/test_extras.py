"""The command that installs a missing extra."""

import json
import sys
from pathlib import Path

import pytest

from tmesh.cli.entry import guarded
from tmesh.support import extras

WHEEL, REPOSITORY = "https://example.org/tmesh-1-py3-none-any.whl", "https://example.org/tmesh.git"
FOLDER = Path(__file__).parent.as_uri()
FALLBACK = "'.[plot]' in a checkout of T-MESH"
ORIGINS = {
    "wheel": ({"url": WHEEL}, f"'tmesh[plot] @ {WHEEL}'"),
    "folder": ({"url": FOLDER}, f"'tmesh[plot] @ {FOLDER}'"),
    "git": (
        {"url": REPOSITORY, "vcs_info": {"vcs": "git", "commit_id": "abc"}, "subdirectory": "a"},
        f"'tmesh[plot] @ git+{REPOSITORY}@abc#subdirectory=a'",
    ),
    "deleted": ({"url": f"{FOLDER}/deleted.whl"}, FALLBACK),
    "malformed": ([], FALLBACK),
    "unrecorded": (None, FALLBACK),
}


@pytest.mark.parametrize(("origin", "arguments"), ORIGINS.values(), ids=ORIGINS)
def test_the_hint_names_the_source_of_the_installation(
    origin: object, arguments: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    record = tmp_path / "tmesh-1.dist-info"
    record.mkdir()
    (record / "METADATA").write_text("Name: tmesh")
    if origin is not None:
        (record / "direct_url.json").write_text(json.dumps(origin))
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(extras, "__file__", str(tmp_path / "tmesh" / "extras.py"))
    assert extras.suggest_install("plot").endswith(f"pip install {arguments}")


@pytest.mark.parametrize(
    ("pip", "has_module", "installer"),
    [
        ("/my env/bin/pip", True, "pip install"),
        ("/usr/bin/pip", True, "'/my env/bin/python' -m pip install"),
        (None, False, "uv pip install --python '/my env/bin/python'"),
    ],
)
def test_the_hint_installs_into_the_running_python(pip, has_module, installer, monkeypatch):
    monkeypatch.setattr(sys, "executable", "/my env/bin/python")
    monkeypatch.setattr("shutil.which", lambda _: pip)
    monkeypatch.setattr("importlib.util.find_spec", lambda _: object() if has_module else None)
    assert extras.suggest_install("plot") == f"{installer} -e '{Path(__file__).parents[3]}[plot]'"


@pytest.mark.parametrize(
    ("module", "remedy"),
    [("cyclonedds.core", "[ros]"), ("qutip", "[dev]"), ("_lzma", "this build of Python lacks")],
)
def test_a_missing_module_is_no_bug(module, remedy, capsys):
    def fail():
        raise ModuleNotFoundError(name=module)

    assert guarded(fail) == 2
    assert remedy in capsys.readouterr().err
