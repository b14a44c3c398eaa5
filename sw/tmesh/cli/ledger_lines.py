"""Formats the JSON of the ledger's replies as lines. It loads nothing heavy, to start quickly."""

import functools
import math
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Self

from tmesh.node.layout import SWARM
from tmesh.node.ledger.requests import SHORT_ID_BYTES
from tmesh.node.member_names import MemberNames
from tmesh.support.text import escape_invisibles, format_json

#: A name that cannot pass for another part of a line.
_PLAIN_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_./-]*")


class KeyLabels:
    """Formats transfers. A member goes by its place in `keys`, and any other owner by its key.

    All keys are hexadecimal digits.
    """

    def __init__(self, keys: Iterable[str]) -> None:
        self._agents = {key: agent for agent, key in enumerate(keys)}

    @classmethod
    def of_folder(cls, folder: Path) -> Self:
        """Use the present swarm file of a node's folder."""
        try:
            status = (folder / SWARM).stat()
        except OSError:
            return cls(_read_keys(folder, None))
        return cls(_read_keys(folder, (status.st_ino, status.st_mtime_ns, status.st_size)))

    def name_key(self, key: str) -> str:
        """Name an owner or an issuer."""
        return f"agent {self._agents[key]}" if key in self._agents else key or "nobody"

    def format_amount(self, coin: Mapping[str, Any]) -> str:
        """Format the amount of an output or a holding, with its asset's name and issuer."""
        return f"{coin['amount']} {quote_name(coin['asset'])} of {self.name_key(coin['issuer'])}"

    def format_team(self, team: str) -> str:
        """Return the words that name a team, or nothing in a swarm without teams."""
        return f" in {quote_name(team)}" if team else ""

    def format_transfer(self, transfer: Mapping[str, Any]) -> str:
        """List a transfer's outputs and its memo."""
        parts = list(map(self.format_output, transfer["outputs"]))
        memo = [f"memo {format_json(transfer['memo'])}"] if transfer["memo"] else []
        return "; ".join((parts or ["no outputs"]) + memo)

    def format_result(self, result: Mapping[str, Any]) -> str:
        """Format a verdict on one line, whose first word is that verdict."""
        transfer = result["transfer"]
        short_id = shorten_id(bytes.fromhex(result["id"]))
        line = f"{result['verdict']} {short_id} at height {result['height']}"
        if transfer is not None:
            line += self.format_team(transfer["team"])
        if result.get("cause") is not None:
            line += f" ({result['cause']})"
        if transfer is not None:
            line += f": {self.format_transfer(transfer)}"
        if "remaining" in result:  # rounding up would promise too much
            line += f"; the term ends in {math.floor(10 * result['remaining']) / 10} s"
        return line

    def format_pad(self, pad: Mapping[str, Any]) -> str:
        """Format a pad and its holder on one line."""
        name = f"{quote_name(pad['name'])} of {self.name_key(pad['issuer'])}"
        state = "free"
        if pad["holder"] is not None:
            state = f"held by {self.name_key(pad['holder'])}, free in {pad['free_in']:.1f} s"
        return f"{name}{self.format_team(pad['team'])}, term {pad['term']} s: {state}"

    def format_row(self, row: Mapping[str, Any]) -> str:
        """Format a row of a history on one line. It starts with its cursor and its direction."""
        word, other = ("from", row["payer"]) if row["direction"] == "in" else ("to", row["payee"])
        party = "" if other is None else f" {word} {self.name_key(other)}"
        short_id = shorten_id(bytes.fromhex(row["id"]))
        commit = f"{short_id} at height {row['height']}{self.format_team(row['team'])}"
        memo = f"; memo {format_json(row['memo'])}" if row["memo"] else ""
        return (
            f"{row['cursor']} {row['direction']} {self.format_amount(row)}{party}; {commit}{memo}"
        )

    def format_output(self, output: Mapping[str, Any]) -> str:
        """Format an amount with its owner and its team."""
        owner = self.name_key(output["owner"])
        return f"{self.format_amount(output)} to {owner}{self.format_team(output['team'])}"


def print_verdict(result: Mapping[str, Any], labels: KeyLabels, as_json: bool) -> None:
    """Print a commit or another verdict on one line."""
    print(format_json(result) if as_json else labels.format_result(result), flush=True)


def print_row(row: Mapping[str, Any], labels: KeyLabels, as_json: bool) -> None:
    """Print a row of a history on one line."""
    print(format_json(row) if as_json else labels.format_row(row), flush=True)


@functools.lru_cache(maxsize=1)
def _read_keys(folder: Path, edition: object) -> list[str]:
    """Read the members' keys once for each `edition` of the swarm file, which `amend` replaces."""
    return [key.hex() for key in MemberNames(folder, verifies=False).keys]


def quote_name(name: str) -> str:
    """Quote a name that anybody may have chosen, unless it is one plain word."""
    return name if _PLAIN_NAME.fullmatch(name) else escape_invisibles(format_json(name))


def shorten_id(transfer_id: bytes) -> str:
    """Return the start of a transfer's id, as lines show it."""
    return transfer_id[:SHORT_ID_BYTES].hex()
