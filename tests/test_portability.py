"""T-MESH makes no call that macOS or a newer Python lacks, and its locks fit its bounds."""

import ast
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.sources import MODULES
from tmesh.support.extras import EXTRAS

ROOT = Path(__file__).parents[1]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
GROUPS = {"": PROJECT["dependencies"], **PROJECT["optional-dependencies"]}
SOURCES = list(MODULES.values())

#: Names of the standard library that Python lacks on macOS.
LINUX_ONLY = re.compile(
    r"sched_[gs]et\w+|waitid|fdatasync|pipe2|posix_fa\w+|epoll|eventfd|memfd_create|pidfd_\w+"
    r"|prlimit|sigtimedwait|sigwaitinfo|[gs]etxattr|O_(TMPFILE|PATH|DIRECT|NOATIME)|CLOCK_BOOTTIME"
    r"|SO_(BINDTODEVICE|PEERCRED|PASSCRED)|SOCK_(NONBLOCK|CLOEXEC)|AF_(PACKET|NETLINK)|MSG_MORE"
)

#: The most positional arguments that Python 3.15 takes without an error or a warning.
MAX_POSITIONAL = {"sqlite3.connect": 1, "re.split": 2, "re.sub": 3, "re.subn": 3}

VERSION = (ROOT / ".python-version").read_text(encoding="utf-8").strip()


def test_no_call_gives_by_position_what_newer_pythons_take_by_keyword():
    names = re.compile("|".join(map(re.escape, MAX_POSITIONAL)))
    calls = [
        f"{path.relative_to(ROOT)}:{node.lineno}"
        for path in (*SOURCES, *ROOT.glob("examples/**/*.py"))
        if not path.is_symlink() and names.search(text := path.read_text(encoding="utf-8"))
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Call)
        and len(node.args) > MAX_POSITIONAL.get(ast.unparse(node.func), len(node.args))
    ]
    assert calls == []


def test_the_pages_admit_the_pythons_that_make_admits():
    assert PROJECT["requires-python"] == f">={VERSION}"
    for page in "README.md", "docs/tutorial.md":
        assert f"Python {VERSION}," in (ROOT / page).read_text(encoding="utf-8"), page


@pytest.mark.parametrize("limit", ["VERSION=3.1", "PYTHON=missing"])
def test_make_refuses_another_python_before_it_installs_anything(limit, tmp_path):
    folder = tmp_path / "venv"
    command = ["make", "-s", "setup", f"PYTHON={sys.executable}", f"VENV={folder}", limit]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode
    assert done.stdout.startswith("tmesh: the hardware's tools need Python")
    assert not folder.exists()


def test_each_use_of_a_linux_only_name_has_a_guard():
    unguarded = [
        f"{path.relative_to(ROOT)}: {node.attr}"
        for path in SOURCES
        if LINUX_ONLY.search(text := path.read_text(encoding="utf-8"))
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Attribute)
        and LINUX_ONLY.fullmatch(node.attr)
        and f'hasattr({ast.unparse(node.value)}, "{node.attr}")' not in text
    ]
    assert unguarded == []


def test_a_device_opens_without_fork_and_the_modules_of_unix():
    program = """
import os, sys, serial
del os.fork, os.register_at_fork
sys.modules.update(fcntl=None, pwd=None, resource=None)
import numpy, tmesh, tmesh.core.devices.link
device = tmesh.open_core("model", "ecpix5-tensor")
device.evolve_pairs(numpy.eye(4), [numpy.eye(2) / 2] * 2, [(0, 1)])
"""
    subprocess.run([sys.executable, "-c", program], check=True)


def test_each_dependency_has_a_lower_bound_that_admits_its_pin():
    locks = "".join(path.read_text(encoding="utf-8") for path in ROOT.glob("requirements/*.lock"))
    pins = re.findall(r"^([\w.-]+)==(\S+)", locks, re.MULTILINE)
    for requirement in (Requirement(line) for group in GROUPS.values() for line in group):
        if (name := canonicalize_name(requirement.name)) != "tmesh":
            assert {bound.operator for bound in requirement.specifier} & {">=", "=="}, name
            versions = [version for package, version in pins if canonicalize_name(package) == name]
            assert all(map(requirement.specifier.contains, versions)), name


def test_each_hint_names_an_extra_that_installs_the_module():
    for module, extra in EXTRAS.items():
        names = [canonicalize_name(Requirement(line).name) for line in GROUPS[extra]]
        assert any(name.endswith(canonicalize_name(module)) for name in names), module


def test_one_module_writes_all_install_commands():
    files = [path.name for path in SOURCES if "pip install" in path.read_text(encoding="utf-8")]
    assert files == ["extras.py"]
