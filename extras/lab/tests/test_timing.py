"""The report of routed designs, without routing any."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from tmesh_lab.legacy.experiments import timing


def _row(design: timing.TimedDesign, seeds: Sequence[int]) -> dict[str, Any]:
    """A row as `timing.measure` returns it."""
    figures = dict.fromkeys(("lut", "ff", "dsp", "bram"), 1_000)
    rates = {"mhz_min": 100.0, "mhz_median": 120.0, "interval": 2.0, "latency": 50}
    device = f"LFE5U-{design.device}"
    return {"design": design.name, "device": device, **figures, **rates, "seeds": len(seeds)}


def test_a_run_goes_on_where_another_ended(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Each routed design is written at once and not routed again. The table has all designs."""
    routed: list[str] = []

    def measure(design: timing.TimedDesign, seeds: Sequence[int]) -> dict[str, Any]:
        if len(routed) == 3:
            raise RuntimeError("out of time")
        routed.append(f"{design.name} {design.device}")
        return _row(design, seeds)

    monkeypatch.setattr(timing, "measure", measure)
    report, picture = tmp_path / "routed.json", tmp_path / "routed.svg"
    report.write_text("[]", encoding="utf-8")
    with pytest.raises(RuntimeError, match="out of time"):
        timing.update(report, picture, "", 1, missing=True)
    assert len(json.loads(report.read_text(encoding="utf-8"))) == 3

    before, routed[:] = set(routed), []
    monkeypatch.setattr(timing, "measure", lambda d, s: (routed.append(d.name), _row(d, s))[1])
    timing.update(report, picture, "", 1, missing=True)
    wanted = {f"{design.name} {design.device}" for design in timing.designs()}
    assert len(wanted) == len(list(timing.designs())) == 3 + len(routed)
    assert before <= wanted
    printed = capsys.readouterr().out
    assert printed.count("| 1 | 2 | 100 | 50.00 | 0.5 |") == len(wanted)
    first = picture.read_bytes()
    timing.update(report, picture, "", 1, missing=True)  # none is missing: the same picture
    timing.update(report, picture, "", 0, missing=False)
    assert picture.read_bytes() == first
    assert len(routed) == len(wanted) - 3


def test_a_design_is_behind_four_pins() -> None:
    """Its own ports are registers, or the pins would be in the clock rate."""
    ports = timing.FewPins(next(timing.designs()).component()).ports
    assert [len(port) for port in ports] == [1, 1, 1, 1]
