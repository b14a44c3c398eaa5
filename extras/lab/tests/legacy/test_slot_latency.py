"""`tmesh measure live` times swarms of real nodes."""

import json
from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh_lab.experiments.live import DELAY, LiveCase


@pytest.mark.long
def test_live_measures_honest_and_byzantine_swarms(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cases = (LiveCase(nodes=4, loss=0.1), LiveCase(nodes=4, byzantine="loud", rounds=True))
    monkeypatch.setattr("tmesh_lab.legacy.experiments.slot_latency.CASES", cases)
    assert main(["live", "--decisions", "2", "--json", str(tmp_path / "live.json")]) == 0
    lossy, loud, *_ = json.loads((tmp_path / "live.json").read_text())
    assert (lossy["excluded"], loud["excluded"]) == (0, 1)
    for latencies in (lossy, loud):
        # Three messages in a row are the least for a certificate.
        assert min(latencies["seconds"]) > 3 * DELAY
        assert latencies["kb_sent"] > 1
