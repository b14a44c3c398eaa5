"""The command that installs a missing extra."""

import json
from pathlib import Path

import pytest
from tmesh import extras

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
    assert extras.suggest_install("plot") == f"pip install {arguments}"
