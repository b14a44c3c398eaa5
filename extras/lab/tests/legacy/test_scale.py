"""The report of the round model's growth."""

from types import SimpleNamespace

from tmesh_lab.legacy.experiments import scale


def test_the_table_divides_the_time_by_agents_and_rounds(monkeypatch, capsys):
    clock = iter([10.0, 11.5, 20.0, 26.0])
    monkeypatch.setattr(scale, "time", SimpleNamespace(process_time=lambda: next(clock)))
    monkeypatch.setattr(scale, "peak_memory", lambda: 250_000_000)
    scale.report((50, 400), rounds=3, seed=1)
    assert capsys.readouterr().out.splitlines()[2:] == [
        "| 50 | 3 | 1.5 | 10000 | 250 |",
        "| 400 | 3 | 6.0 | 5000 | 250 |",
    ]
