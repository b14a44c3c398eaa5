"""Yosys from its wheel: on one component, in a separate process, or as a command."""

import argparse
import importlib.util
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from tmesh.support.errors import NotSupported, ToolError
from tmesh.support.extras import suggest_install

_RUN = """
import sys
from pyosys import libyosys
libyosys.run_pass(f"script {sys.argv[1]}", libyosys.Design())
"""


def run(rtlil: str, *commands: str) -> str:
    """Run Yosys `commands` on RTLIL text, and return the file that they write to ``{out}``.

    Raises ``RuntimeError`` with Yosys's last lines when it fails.
    """
    with tempfile.TemporaryDirectory() as folder:
        source, out = Path(folder, "top.il"), Path(folder, "out")
        source.write_text(rtlil, encoding="utf-8")
        script = Path(folder, "script.ys")
        script.write_text(
            "\n".join([f"read_rtlil {source}", *(c.format(out=out) for c in commands)])
        )
        # A separate process, because Yosys prints, and its crash must not end this one.
        command = [sys.executable, "-c", _RUN, str(script)]
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode != 0:
            last = "\n".join((done.stdout + done.stderr).strip().splitlines()[-3:])
            raise ToolError(f"Yosys failed: {last}")
        return out.read_text(encoding="utf-8")


def find_pyosys() -> Path:
    """Return the folder of Yosys's wheel, without loading it. Raises `NotSupported` if absent."""
    package = importlib.util.find_spec("pyosys")
    if package is None or package.origin is None:
        raise NotSupported(f"Yosys is missing: {suggest_install('hw')}")
    return Path(package.origin).parent


def abc(command: str, seconds: int) -> str:
    """Run `command` in ABC, which comes with Yosys, and return its output.

    Raises ``subprocess.TimeoutExpired`` after `seconds` of processor time, so a busy machine
    changes nothing.
    """
    program = str(Path(find_pyosys(), "yosys-abc"))
    limited = ["sh", "-c", f'ulimit -S -t {seconds}; exec "$0" -c "$1"', program, command]
    done = subprocess.run(limited, capture_output=True, text=True)
    if done.returncode == -signal.SIGXCPU:
        raise subprocess.TimeoutExpired(limited, seconds, done.stdout, done.stderr)
    return done.stdout + done.stderr


def main() -> None:
    """Run a Yosys script and log it, as Amaranth's build plans expect of the yosys command."""
    from pyosys import libyosys

    parser = argparse.ArgumentParser(description=main.__doc__)
    parser.add_argument("-q", action="store_true", help="print nothing; so it is in any case")
    parser.add_argument("-l", dest="log", default="yosys.log")
    parser.add_argument("script")
    arguments = parser.parse_args()
    libyosys.run_pass(f"tee -q -o {arguments.log} script {arguments.script}", libyosys.Design())


if __name__ == "__main__":
    main()
