"""Run an `Adversary` class that was written for the first release as a `Byzantine` agent.

A scenario names each Byzantine behaviour by a string, so that worker processes can load it. The
string `tmesh_legacy.first_release.adapter:/module/Class` stands for the old class `module:Class`.
"""

import dataclasses
import pkgutil
from typing import Any, ClassVar

import numpy as np

from tmesh.support.deprecation import warn_deprecated
from tmesh_legacy.first_release.adversaries import Adversary, View
from tmesh_legacy.rounds.adversaries import Byzantine
from tmesh_legacy.rounds.agent.stage import Stage
from tmesh_legacy.rounds.agent.statement import Statement

#: Kinds that are gone, each with the kind of today that attacks most like it.
_REPLACED = {
    "delay": "slow",
    "hide-lock": "double-spend",
    "invalid": "loud",
    "late": "abstain",
    "minority": "hold",
    "phase": "hold",
}


def translate_kind(name: str) -> str:
    """Translate the name of a first-release Byzantine behaviour to a name that scenarios can load.

    A removed behaviour maps to the most similar current one, and an `Adversary` subclass to its
    wrapper in this module. Both cases give a deprecation warning. Other names are unchanged.
    """
    if name in _REPLACED:
        warn_deprecated(f"the adversary {name}", f"{_REPLACED[name]} runs in its place")
        return _REPLACED[name]
    if name in Byzantine.kinds or _find_old_class(name) is None:
        return name
    advice = (
        "its `votes` and `held` are ignored; subclass tmesh_legacy.rounds.adversaries.Byzantine"
    )
    warn_deprecated(f"the base class of the adversary {name}", advice)
    return f"{__name__}:/{name.replace(':', '/')}"


def _find_old_class(name: str) -> type[Adversary] | None:
    try:
        kind = pkgutil.resolve_name(name) if ":" in name else Adversary.kinds.get(name)
    except Exception:  # the scenario loads the name again, and reports the reason
        return None
    return kind if isinstance(kind, type) and issubclass(kind, Adversary) else None


class _Adapter(Byzantine):
    """A Byzantine agent that signs the opinions chosen by a first-release `Adversary`."""

    old_class: ClassVar[type[Adversary]]

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._old = self.old_class()
        self._rng = np.random.default_rng(self.plot.rng.getrandbits(64))
        self._first_z: dict[bytes, float] = {}
        self._is_mute = False

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count > 0

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        z = self._old.statements(self._build_view(statement, stage))[0, 2]
        self._is_mute = bool(np.isnan(z)) or not self._old.authentic
        if self._is_mute:
            return statement
        units = round(float(np.clip(z, -1, 1)) * self.rules.one)
        opinions = statement.opinions._replace(z=(units, *statement.opinions.z[1:]))
        return dataclasses.replace(statement, opinions=opinions)

    def _silent(self) -> bool:
        return self._is_mute

    def _build_view(self, statement: Statement, stage: Stage) -> View:
        """Build the `View` from which a first-release `Adversary` chooses its lie for `statement`.

        A view needs the opinions of all agents, but the statement cites only some. The other agents
        are given the mean of the cited opinions.
        """
        agents, one = len(self._context.genesis.keys), self.rules.one
        cited = stage.history.cited(statement) or [statement]
        heard = {other.author: other.opinions.z[0] / one for other in cited}
        states = np.zeros((agents, 3))
        states[:, 2] = np.mean(list(heard.values()))
        states[list(heard), 2] = list(heard.values())
        first_z = self._first_z.setdefault(statement.place.decision, states[self.me, 2])
        return View(
            senders=np.array([self.me]),
            receivers=np.array([cited[-1].author]),
            honest=np.array([[0, 0, statement.opinions.z[0] / one]]),
            first=np.array([[0, 0, first_z]]),
            states=states,
            lying=np.array([self.fellow(agent) for agent in range(agents)]),
            camps=np.array([1.0 if self.wanted(statement) else -1.0]),
            swarms=np.zeros(agents, dtype=np.int64),
            round=statement.round - 1,
            coin=np.array([np.nan]),
            rng=self._rng,
        )


def __getattr__(name: str) -> type[Byzantine]:
    """Create the Byzantine agent class that wraps a first-release `Adversary` (PEP 562).

    `name` selects the adversary: `/module/Class` by its import path, or `/key` by its key in the
    registry `Adversary.kinds`. Raises `AttributeError` if there is no such adversary.
    """
    old_class = _find_old_class(name[1:].replace("/", ":")) if name[:1] == "/" else None
    if old_class is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    # With the user's module, the key of a campaign's run covers the user's file.
    members = {"old_class": old_class, "__module__": old_class.__module__}
    return type(old_class.__name__, (_Adapter,), members)
