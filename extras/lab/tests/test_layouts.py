"""`tmesh measure asic --routed` lays out all designs of the manual, or the named ones."""

import pytest

from tmesh import InvalidInput
from tmesh_lab.experiments.layouts import JOBS, select_jobs


def test_a_block_selects_its_layouts_in_each_process():
    assert select_jobs([]) == list(JOBS)
    assert [job.process for job in select_jobs(["tensor-step interval=16"])] == ["sg13g2", "asap7"]
    with pytest.raises(InvalidInput, match="for 'cordic', run tmesh layout"):
        select_jobs(["cordic"])


def test_the_signed_off_blocks_have_the_margins_and_the_rule_check():
    jobs = select_jobs([], margins=True)
    assert [(job.margins, job.rule_check) for job in jobs] == [(True, True)] * 3
    assert not {job.name_folder() for job in jobs} & {job.name_folder() for job in JOBS}
