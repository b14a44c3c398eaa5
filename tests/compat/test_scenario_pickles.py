"""A scenario and its result that the release 0.5.0 pickled still load, and work."""

import gzip
import pickle
from pathlib import Path

import pytest

import tmesh
from tmesh.cli.report.run_summary import format_run

PATH = Path(__file__).parent / "pickles" / "frames_run.pickle.gz"


# The pickle names the readers' classes by their old paths.
def test_a_pickled_scenario_runs_again_and_gives_its_pickled_result():
    scenario, released = pickle.loads(gzip.decompress(PATH.read_bytes()))
    assert scenario == tmesh.Scenario(
        agents=5, device="model", topology={"kind": "complete"}, question={"kind": "frames"}
    )
    result = tmesh.run(scenario)
    ours, theirs = result.to_dict(), released.to_dict()
    for key in ("error", "worst_error"):  # LAPACK aligns the frames, with the processor's last bits
        assert ours["answers"][0].pop(key) == pytest.approx(theirs["answers"][0].pop(key))
    assert ours == theirs
    *rows, search = format_run(result).splitlines()  # the release did not record the search
    assert rows == format_run(released).splitlines()
    assert search.endswith("1  of 1 fusion needed a search for frames")
