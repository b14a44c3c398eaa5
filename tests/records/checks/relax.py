"""Checks that RELAX keeps the bits of stored calls."""

from typing import Any

import numpy as np

import tmesh
from tmesh_robots.relax import commands as operands
from tmesh_robots.relax.golden.relax import relax
from tmesh_robots.units import find_units


def read_relax(file: str) -> tuple[operands.RelaxCall, dict[str, Any]]:
    """Return a stored call, and the file's arrays, which include its results."""
    with np.load(file) as archive:
        stored = dict(archive)
    *tables, schedule = (stored[name] for name in ("BODY", "LINK", "ROW", "SWEEP"))
    arguments = operands.Framework(*tables), stored["start"], stored["silenced"], schedule
    noisy, seed = bool(stored["noisy"]), int(stored.get("seed", 0))
    exempt = stored.get("exempt", np.zeros(len(stored["LINK"]), np.bool_))
    return operands.RelaxCall(*arguments, noisy, seed, exempt), stored


def check_relax_reply(reply: operands.RelaxReply, stored: dict[str, Any]) -> None:
    for name in ("coordinates", "losses", "saturated"):
        np.testing.assert_array_equal(getattr(reply, name), stored[name])


def check_relax(file: str, config: tmesh.CoreConfig | None = None) -> None:
    """Run stored operands on the golden model and on `model`, and compare the results' bits."""
    call, stored = read_relax(file)
    *arguments, noisy, seed, exempt = call[:7]
    with tmesh.open_core("model", config) as device:
        fast = find_units(device).run_relax(*arguments, noisy=noisy, seed=seed, exempt=exempt)
    for reply in (relax(*arguments, noisy & ~exempt, seed), fast):
        check_relax_reply(reply, stored)
