"""A swarm of 0.13.0 (c0e38198) that left *rounds* by a vote, while one member was off.

The README of tests/released/c0e38198-moved describes the record.
"""

import shutil

import pytest

from tests.compat.checks.nodes import move_to_free_ports, run_nodes
from tests.compat.checks.records import RELEASED, enter_release, read_record
from tests.compat.checks.swarms import check_file, check_slots
from tests.sw.node.swarms import decide_all
from tests.waiting import run_patiently
from tmesh.node.handover.migration import migrate_folder
from tmesh.node.home import Home

(MOVED,) = read_record(RELEASED, "c0e38198-moved/expected")


@pytest.fixture
def moved(tmp_path, monkeypatch):
    enter_release("c0e38198-moved", tmp_path, monkeypatch)
    return move_to_free_ports()


@pytest.mark.parametrize("file", MOVED["verified"])
def test_certificates_from_before_and_after_the_move_verify(file, moved):
    check_file(file, moved[0] / "swarm.json", MOVED["verified"][file])


def test_each_moved_node_has_its_certificates_without_help_from_others(moved):
    async def check_node(folder):
        async with run_nodes([folder]) as (node,):
            assert node.status()["swarm"] == MOVED["swarm"]
            await check_slots(node, folder, MOVED["verified"])

    for folder in moved[:3]:
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder))


@pytest.mark.slow
@pytest.mark.parametrize("source", ["peers", "copy"])
def test_the_member_that_was_off_follows_the_vote_and_completes_a_quorum(source, moved):
    """It migrates at first, and then gets the swarm file from its peers or from its user."""
    *others, was_off = moved

    async def work():
        async with run_nodes(others[:2]) as nodes:
            if source == "peers":
                async with run_nodes([was_off]) as (node,):
                    await node.wait()
            else:
                migrate_folder(Home(was_off))
                shutil.copy(others[0] / "swarm.json", was_off)
            async with run_nodes([was_off]) as (node,):
                assert node.status()["swarm"] == MOVED["swarm"]
                await check_slots(node, was_off, MOVED["verified"])
                certificates = await decide_all([node, *nodes], "pad", "north")
                assert {certificate.label for certificate in certificates} == {"north"}

    run_patiently(work())
