"""An implementation with any other constant in its stages fails a published vector."""

import json
from functools import partial
from unittest import mock

import pytest

from tests.sw.fusion.vectors import PATH
from tmesh import open_core, plan_interference
from tmesh.fusion import collapse
from tmesh.fusion.transactions import groups, stages

LSB = 2**-16


def resize_hyperedges(size):
    return {"HYPEREDGE_SIZE": size, "_PROJECTOR": plan_interference(size)}


def change_rounds(stage, rounds):
    return {stage: partial(getattr(stages, stage), rounds=rounds)}


def change_faults(change, check=stages.check_sheaf):
    return {"check_sheaf": lambda core, qubits, faults: check(core, qubits, faults + change)}


def collapse_without_count(means, entropies, beliefs, collapse=stages.collapse_mixtures):
    return collapse(means, entropies, means[:, None])


CHANGES = {
    "a higher threshold of conflicts": {"CONFLICT_WEIGHT": 3 / 4 - LSB},
    "a lower threshold of conflicts": {"CONFLICT_WEIGHT": 3 / 4 - 3 * LSB},
    "one more conflict for pruning": change_faults(-1),
    "one conflict less for pruning": change_faults(1),
    "15 rounds of gossip": change_rounds("gossip_in_pairs", 15),
    "17 rounds of gossip": change_rounds("gossip_in_pairs", 17),
    "7 rounds of interference": change_rounds("interfere_in_hyperedges", 7),
    "9 rounds of interference": change_rounds("interfere_in_hyperedges", 9),
    "hyperedges of three": resize_hyperedges(3),
    "hyperedges of five": resize_hyperedges(5),
    "another shuffle": {"draw_groups": lambda *sizes: groups.draw_groups(*sizes)[::-1]},
    # The entropies of neighbouring beliefs are 1,303 and 1,311 LSB, and ε lies between them.
    "a lower ε": {"ENTROPY_LIMIT": 1303 * LSB},
    "a higher ε": {"ENTROPY_LIMIT": 1312 * LSB},
    "no count of supporters": {"collapse_mixtures": collapse_without_count},
}


def passes_vectors():
    vectors = [own for name, own in json.loads(PATH.read_bytes()).items() if "transaction" in name]
    with open_core("model", "ecpix5-tensor") as device:
        for vector in vectors:
            reports = dict(enumerate(map(bytes.fromhex, vector["reports"])))
            value = collapse(reports, len(reports), vector["faults"], device).verdict
            if value.digest.hex() != vector["digest"]:
                return False
    return True


def test_the_stages_pass_the_vectors():
    assert passes_vectors()


@pytest.mark.parametrize("change", CHANGES)
def test_a_changed_constant_fails_a_vector(change):
    with mock.patch.multiple(stages, **CHANGES[change]):
        assert not passes_vectors()
