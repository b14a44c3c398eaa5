"""The cache of builds makes each product once, and never offers half of one."""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import pytest

from tmesh.support.builds import cached_build
from tmesh.support.errors import FileError, ToolError

#: Builds ``core.so`` in a cache, and ends once a file exists.
GATED_BUILD = """
import sys, time
from pathlib import Path
from tmesh.support.builds import cached_build

def make(folder):
    (folder / "product").write_text("half")
    print("building", flush=True)
    while not Path(sys.argv[2]).exists():
        time.sleep(0.01)
    (folder / "product").write_text("whole")
    return folder / "product"

print(cached_build("core.so", "inputs", make, Path(sys.argv[1])).read_text())
"""


def start_build(cache: Path, gate: Path) -> subprocess.Popen[str]:
    command = [sys.executable, "-c", GATED_BUILD, str(cache), str(gate)]
    return subprocess.Popen(command, stdout=subprocess.PIPE, text=True)


def make_file(folder: Path) -> Path:
    assert list(folder.iterdir()) == []
    (folder / "object").write_text("not needed")
    (folder / "product").write_text("built")
    return folder / "product"


def list_entries(cache: Path) -> list[Path]:
    return [path for path in cache.iterdir() if path.suffix != ".lock"]


def test_only_other_inputs_are_built_again(tmp_path, monkeypatch):
    monkeypatch.setenv("TMESH_CACHE", str(tmp_path))
    make = mock.Mock(wraps=make_file)
    first = cached_build("core.so", ("a", "bc"), make)
    assert (first.suffix, first.read_text(), list_entries(tmp_path)) == (".so", "built", [first])
    assert cached_build("core.so", ("a", "bc"), make) == first
    assert make.call_count == 1
    assert cached_build("core.so", ("ab", "c"), make) != first
    assert make.call_count == 2


def test_the_whole_folder_can_be_the_product(tmp_path):
    built = cached_build("build", 1, lambda folder: make_file(folder).parent, tmp_path / "new")
    assert sorted(path.name for path in built.iterdir()) == ["object", "product"]
    assert list_entries(tmp_path / "new") == [built]


@pytest.mark.parametrize(
    ("error", "reported"),
    [(KeyboardInterrupt(), KeyboardInterrupt), (OSError(5, "a reason"), FileError)],
)
def test_an_interrupted_build_leaves_nothing(tmp_path, error, reported):
    def make(folder):
        make_file(folder)
        raise error

    with pytest.raises(reported, match=r"^$|core-\w+\.so: a reason"):
        cached_build("core.so", 1, make, tmp_path)
    assert list_entries(tmp_path) == []


def test_a_missing_input_is_named(tmp_path):
    source = tmp_path / "core.v"
    with pytest.raises(FileError, match=r"core\.v: No such file"):
        cached_build("core.so", 1, lambda folder: source.copy_into(folder), tmp_path / "cache")


def test_the_files_of_a_failed_tool_stay_until_the_next_build(tmp_path):
    def make(folder):
        raise ToolError(str(make_file(folder)))

    with pytest.raises(ToolError) as caught:
        cached_build("core.so", 1, make, tmp_path)
    assert Path(str(caught.value)).exists()
    built = cached_build("core.so", 1, make_file, tmp_path)
    assert list_entries(tmp_path) == [built]


@pytest.mark.parametrize("inputs", ["inputs", "other inputs"])
def test_the_next_build_removes_the_files_of_a_killed_one(tmp_path, inputs):
    with start_build(tmp_path, tmp_path / "never") as killed:
        assert killed.stdout.readline() == "building\n"
        killed.kill()
    assert [path.suffix for path in list_entries(tmp_path)] == [".building"]
    built = cached_build("core.so", inputs, make_file, tmp_path)
    assert (built.read_text(), list_entries(tmp_path)) == ("built", [built])


def test_an_equal_build_waits_and_another_one_spares_the_running_one(tmp_path):
    cache, gate = tmp_path / "cache", tmp_path / "gate"
    with start_build(cache, gate) as first, ThreadPoolExecutor() as pool:
        try:
            assert first.stdout.readline() == "building\n"
            second = pool.submit(cached_build, "core.so", "inputs", make_file, cache)
            other = cached_build("core.so", "other inputs", make_file, cache)
            assert [path.read_text() for path in cache.glob("*.building/product")] == ["half"]
            assert not second.done()
        finally:
            gate.touch()
        assert first.stdout.read() == "whole\n"
        assert second.result().read_text() == "whole"
    assert sorted(list_entries(cache)) == sorted([other, second.result()])
