"""Translate the scenario keys of the first release into today's."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from tmesh.simulation.network import Channel
from tmesh.support import checks
from tmesh.support.deprecation import warn_deprecated
from tmesh.support.errors import InvalidInput
from tmesh_legacy.first_release.adapter import translate_kind
from tmesh_legacy.first_release.states_file import convert_states

#: Keys that moved into the table [rules] under the same name.
RULES = ("k", "amplify", "kappa", "epsilon", "beta")

#: The ratio of the two defaults for the first epoch: 600 beats now, and 40 rounds then.
BEATS_PER_ROUND = 15

_DEFAULT_AGENTS = 64

_BYZANTINE = "write the table [byzantine], such as stubborn = 6; this key replaces that table now"
_DRAWS = "agents draw their neighbours; see `k` in [rules]"
_COIN = "a leader signs the coin that breaks a tie; see `averaging` in [rules]"
_VOTES = "votes travel with the statements; see `beat` in [rules]"

#: Keys of removed mechanisms: the value that describes a run of today, and the successor.
REMOVED: dict[str, tuple[Any, str]] = {
    "coin": ("ideal", _COIN),
    "dephase": (True, "opinions are always dephased; for whole states see [question]"),
    "direction": (False, 'the swarm chooses up or down; use [question] with kind = "direction"'),
    "finality": (True, "every run ends in certificates; see `settled` in the result's history"),
    "late": ((), 'all outcomes are known at the start; use [question] with kind = "choice"'),
    "ledger": (True, "every run keeps its signed statements; see the result's `hypergraph`"),
    "mixing": (0, "a test decides when an agent amplifies; see `averaging` in [rules]"),
    "mode": ("pull", _DRAWS),
    "patience": (3.0, "use `patience` in [rules], which counts beats"),
    "pause": (1.0, "use `beat` in [rules]"),
    "spread": (3, _VOTES),
    "threshold": (0.25, _COIN),
    "trim": (0, "audits prove false statements; see `level` in [rules]"),
    "votes": (256, _VOTES),
}

#: All old keys, each with the advice of its warning.
ADVICE = {
    **dict.fromkeys(RULES, "write it into the table [rules], which it overrides now"),
    **dict.fromkeys(("faulty", "adversary"), _BYZANTINE),
    "timeout": f"use `epoch_beats` in [rules]; a round counts as {BEATS_PER_ROUND} beats",
    "rounds": f"use `seconds`; a round counts as {BEATS_PER_ROUND} beats",
    "states": "use `evidence`, a file with the probabilities of the outcomes",
    "folder": "write the folder into each path",
    **{key: f"it has no effect; {successor}" for key, (_, successor) in REMOVED.items()},
}


def translate_keys(values: dict[str, Any], folder: Path = Path()) -> dict[str, Any]:
    """Replace a scenario's old keys with today's, and warn about each old key.

    If both an old key and its successor are present, the old key wins. An old program can thus
    still override a setting of a scenario that uses today's keys. Paths in old keys are relative to
    `folder`. Raises `InvalidInput` if a value, or a file that it names, cannot be converted.
    """
    old = {key: value for key, value in values.items() if key in ADVICE}
    for key in old:
        warn_deprecated(f"the scenario key `{key}`", ADVICE[key])
    new = {key: value for key, value in values.items() if key not in old}
    rules = {key: old[key] for key in RULES if key in old}
    if "timeout" in old:
        rules["epoch_beats"] = _count_beats("timeout", old["timeout"])
    # The old keys come last, so that `scenario.varied(k=4)` overrides `k` in [rules].
    new["rules"] = {**_get_table(new, "rules"), **rules}
    if "rounds" in old:
        new["seconds"] = _count_beats("rounds", old["rounds"]) * _compute_beat(new)
    if "faulty" in old or "adversary" in old:
        new["byzantine"] = _translate_byzantine(old, _get_table(new, "byzantine"))
    if "folder" in old:
        folder = Path(_get_text(old, "folder")).absolute()
        if isinstance(new.get("edges"), str):
            new["edges"] = str(folder / new["edges"])
    if old.get("states") is not None:
        path = folder / _get_text(old, "states")
        new["evidence"] = str(convert_states(path, new.get("agents", _DEFAULT_AGENTS)))
    return new


def _translate_byzantine(old: Mapping[str, Any], present: Mapping[str, Any]) -> dict[str, Any]:
    """Convert the old scenario keys `faulty` and `adversary` to the table [byzantine].

    `faulty` is the number of Byzantine agents, and `adversary` is their behaviour. If `old` lacks
    one of these keys, its value comes from `present`, the scenario's existing [byzantine] table.
    """
    kind = next(iter(present), "stubborn")
    if "adversary" in old:
        kind = translate_kind(_get_text(old, "adversary"))
    sizes = (len(each) if isinstance(each, list | tuple) else each for each in present.values())
    count = old["faulty"] if "faulty" in old else sum(checks.integer("byzantine", n) for n in sizes)
    count = checks.integer("faulty", count, least=0)
    return {kind: count} if count or kind != "stubborn" else {}


def _count_beats(key: str, rounds: Any) -> int:
    """Convert an old scenario's time limit from rounds to beats, the agents' timer periods.

    The result is capped at 2²⁴, because old programs gave huge numbers to mean no limit.
    """
    return min(BEATS_PER_ROUND * checks.integer(key, rounds, least=1), 1 << 24)


def _compute_beat(values: Mapping[str, Any]) -> float:
    channel = values.get("channel", "ideal")
    if isinstance(channel, str | dict):
        channel = Channel.of(channel)
    if not isinstance(channel, Channel):
        raise InvalidInput(f"channel must be a name or a table, not {channel!r}")
    return checks.positive("rules: beat", values["rules"].get("beat", 4 * channel.mean))


def _get_table(values: Mapping[str, Any], key: str) -> Mapping[str, Any]:
    if not isinstance(table := values.get(key, {}), Mapping):
        raise InvalidInput(f"{key} must be a table, not {table!r}")
    return table


def _get_text(values: Mapping[str, Any], key: str) -> str:
    if not isinstance(text := values[key], str):
        raise InvalidInput(f"{key} must be text, not {text!r}")
    return text
