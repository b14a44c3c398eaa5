"""A stand-in for OpenROAD, and the list of its commands, for the tests of `tmesh layout`."""

import os
import re
import shutil
from pathlib import Path

import pytest

BLOCK = "complex-multiplier width=3"
ODD_NAME = 'a [folder] with $odd "signs"'


def put_stand_in_on_path(folder, monkeypatch):
    pytest.importorskip("klayout", reason="`make layout` installs klayout")
    if not shutil.which("tclsh"):
        pytest.skip("tclsh is not on PATH")
    (folder / "openroad").symlink_to(Path(__file__).with_name("openroad_stand_in.tcl"))
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
    (folder / ODD_NAME).symlink_to(os.environ["PDK_ROOT"])
    monkeypatch.setenv("PDK_ROOT", str(folder / ODD_NAME))


def list_run_stages(capsys):
    return re.findall(r"^(\S+): done in", capsys.readouterr().out, re.MULTILINE)


def list_unknown_words(calls):
    """Return the commands and flags among the `calls`, each a list of words, that 26Q3 lacks."""
    lines = Path(__file__).with_name("openroad_26q3.txt").read_text().splitlines()
    known = {words[0]: words[1:] for words in map(str.split, lines) if words[0] != "#"}
    unknown = set()
    for command, *arguments in calls:
        if command not in known:
            unknown.add(command)
            continue
        flags = (word for word in arguments if re.fullmatch(r"-[a-z]\w*", word))
        unknown.update(f"{command} {flag}" for flag in flags if flag not in known[command])
    return sorted(unknown)
