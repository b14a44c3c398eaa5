"""The histories that `tmesh measure ledger` writes are valid."""

from tmesh_lab.experiments.merge_speed import measure_merges


def test_the_merge_accepts_each_transfer_of_the_measured_history():
    """The measurement itself asserts that. The longer history crosses between the teams."""
    short, long = measure_merges([400, 1600])
    assert short["memory, MB"] < long["memory, MB"]
