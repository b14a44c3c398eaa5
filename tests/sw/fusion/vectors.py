"""Small evidence of each kind. Run as a module, it writes docs/fusion-vectors.json from it."""

import json
from pathlib import Path

from tests.samples import SAMPLES
from tmesh import Point, Transaction, open_core
from tmesh.fusion import collapse, encode_evidence

PATH = Path(__file__).parents[3] / "docs/fusion-vectors.json"


def state_close_vote(last_belief: int) -> list[Transaction]:
    return [Transaction("pad 3", p) for p in (0.875, 0.625, 0.25, 0.25, last_belief / 2**16)]


def state_beliefs(*beliefs: int) -> list[Transaction]:
    return [Transaction("pad 3", belief / 2**16) for belief in beliefs]


EVIDENCE = {
    "choice": ["a", {"a": 1, "b": 2}, "b", None],
    "point": [Point([i / 3, -i]) for i in range(4)],
    **{name: sample.state_evidence() for name, sample in SAMPLES.items() if name != "trail"},
    "barely undecided transaction": state_close_vote(38464),
    "barely committed transaction": state_close_vote(38465),
    "transaction barely without a conflict": state_beliefs(39322, 39322, 32773, 0),
    "transaction with a bare conflict": state_beliefs(39322, 39322, 32774, 0),
    "transaction one conflict short of pruning": state_beliefs(39322, 39322, 39322, 32768, 0),
    "transaction that less gossip would commit": state_beliefs(50635, 18431, 14285, 51432, 34733),
    "transaction that more gossip would commit": state_beliefs(55221, 12332, 27525, 40552, 33909),
    "transaction with only half in favour": state_beliefs(26214, 26214, 65536, 65536),
}


def compute_vectors() -> dict:
    device = open_core("model", "ecpix5-tensor")
    vectors = {}
    for name, evidence in EVIDENCE.items():
        reports = [encode_evidence(entry, author) for author, entry in enumerate(evidence)]
        verdict = collapse(dict(enumerate(reports)), len(reports), 1, device).verdict
        vectors[name] = {
            "faults": 1,
            "reports": [report.hex() for report in reports],
            "value": verdict.encoded.hex(),
            "digest": verdict.digest.hex(),
        }
    return vectors


if __name__ == "__main__":
    PATH.write_text(json.dumps(compute_vectors(), indent=1) + "\n", encoding="utf-8")
