"""`tmesh.glue` finds the true frames from sections, and names each input that it leaves out."""

import dataclasses
import itertools
import json
from unittest import mock

import numpy as np
import pytest

import tmesh
from tmesh.cli.report.glued_summary import list_omissions
from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.sections import Slot, SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.consensus.teams.glued_frames import GluedFrames
from tmesh.consensus.wire.keys import KeySet
from tmesh.fusion import KINDS, Value
from tmesh.fusion.frame_mesh import Alignment
from tmesh.node.members import Swarm

from .sections import SignedSwarm, measure_error, sign_certificate

#: Four teams in a row, of which each shares three agents with the next.
CHAIN = SignedSwarm([range(first, first + 8) for first in (0, 5, 10, 15)])


def glue(certificates, swarm=CHAIN, **options):
    return tmesh.glue(certificates, swarm.genesis, **options)


def test_the_sections_of_a_chain_give_the_true_frames_against_the_lowest_agent():
    certificates = CHAIN.certify_all()
    glued = glue(certificates)
    assert (glued.backed, glued.granted.all(), glued.omitted, glued.rejected) == (
        True,
        True,
        {},
        {},
    )
    assert glued.frames.approx_equal(CHAIN.truth * CHAIN.truth[0].inv(), 0.1, degrees=True).all()
    assert glued.sections == {each.slot: each.verdict.digest for each in certificates}
    assert glued.operations["mac"] > 0
    assert not any(glued.host_operations.values())


def test_the_digest_ignores_order_repeats_signers_and_the_form_of_certificates():
    certificates = CHAIN.certify_all()
    digests = {glue(order).digest for order in itertools.permutations(certificates)}
    first, topic = certificates[0], Topic(Form.COMMIT, 7)
    signers = [CHAIN.genesis.signer(agent, CHAIN.signers[agent].secret) for agent in range(2, 8)]
    votes = {s.author: sign_item(s, first.slot, topic, first.verdict.digest)[-1] for s in signers}
    again = SlotCertificate.assemble(first.slot, topic, first.verdict, votes)
    files = [each.to_labelled(CHAIN.genesis).encoded for each in [again, *certificates]]
    assert digests == {glue(files).digest}
    assert glue([each.encoded for each in certificates]).digest in digests
    assert glue(certificates[:3]).digest not in digests


def test_a_round_keeps_its_digest_when_its_swarm_changes_its_rules():
    older, certificates = CHAIN.genesis, CHAIN.certify_all()
    rules = SectionRules(arithmetic=5, teams=CHAIN.teams)
    newer = Genesis(older.keys, 0, previous=older.id, sections=rules)
    swarm = mock.Mock(Swarm, geneses=[older, newer])
    assert tmesh.glue(certificates, swarm).digest == glue(certificates).digest


def test_a_missing_team_gives_two_parts_that_are_right_in_themselves():
    glued = glue(CHAIN.certify(team) for team in (0, 2, 3))
    assert glued.parts.tolist() == [1] * 8 + [-1] * 2 + [0] * 13
    assert glued.reasons[[0, 8, 10]].tolist() == ["disconnected", "uncertified", ""]
    assert glued.omitted == {"1/": "missing"}
    for part in (range(8), range(10, 23)):
        assert measure_error(glued.local_frames, CHAIN.truth, part) < 0.1
    assert not glued.frames[:10].magnitude().any()


@pytest.mark.parametrize("teams", [0, 1])
def test_one_team_is_a_part_and_none_gives_no_frames(teams):
    glued = glue(CHAIN.certify_all()[:teams])
    assert (glued.granted.sum(), glued.backed) == (8 * teams, teams > 0)


def test_each_forged_foreign_or_damaged_certificate_is_named_and_changes_no_bit():
    true = CHAIN.certify_all()
    false = CHAIN.certify(1, turned=[5, 6, 7]).verdict
    table = dict.fromkeys(range(7000), (32767, 0, 0, 0))
    padded = Value.from_answer(KINDS["frames"], Alignment(table), backed=True)
    bad = {
        dataclasses.replace(true[1], verdict=false): "forged",
        dataclasses.replace(true[1], slot=Slot("1/frames", 9)): "forged",
        dataclasses.replace(true[1], topic=Topic(Form.ATTEST, 1)): "only a lock",
        SignedSwarm([range(8)], seed=1).certify(0): "of another swarm",
        CHAIN.sign(Slot("frames"), false): "no team",
        CHAIN.sign(Slot("1/pad"), tmesh.fuse(["east"]).verdict): "holds no frames",
        true[1].to_labelled(CHAIN.genesis).encoded[:-9]: "no certificate",
        CHAIN.sign(Slot("1/frames"), padded): "over 65,536 bytes",
        b"": "no certificate",
    }
    glued = glue([*bad, *true])
    assert glued.digest == glue(true).digest
    assert list(glued.rejected) == list(range(len(bad)))
    for words, reason in zip(bad.values(), glued.rejected.values(), strict=True):
        assert words in reason


def test_two_rounds_are_refused_until_one_is_chosen():
    first, second = CHAIN.certify_all(), CHAIN.certify_all(number=1)
    with pytest.raises(tmesh.InvalidInput, match="2 rounds, such as 'frames' #0, 'frames' #1"):
        glue(first[:2] + second[2:])
    glued = glue(first + second, number=1)
    assert glued.digest == glue(second).digest != glue(first).digest
    assert glued.rejected[3] == "'3/frames' is of another round"
    assert not glue(first, resource="other").backed


@pytest.mark.parametrize("kind", ["frames", "choice"])
def test_two_values_of_one_slot_drop_their_team(kind):
    true, other = CHAIN.certify_all(), CHAIN.certify(3, turned=[22])
    if kind == "choice":
        other = CHAIN.sign(other.slot, tmesh.fuse(["east"]).verdict)
    glued = glue([*true, other])
    assert (glued.omitted, glued.digest) == ({"3/": "captured"}, glue(true[:3]).digest)


def test_an_unbacked_section_is_left_out():
    glued = glue([*CHAIN.certify_all()[:3], CHAIN.certify(3, backed=False)])
    assert (glued.omitted, glued.granted.sum()) == ({"3/": "unbacked"}, 18)


def test_the_frames_that_a_team_gives_to_outsiders_do_not_count():
    padded = CHAIN.certify(0, agents=range(23), turned=range(8, 23))
    glued = glue([padded, *CHAIN.certify_all()[1:3]])
    assert glued.granted.tolist() == [True] * 18 + [False] * 5
    assert measure_error(glued.frames, CHAIN.truth, range(18)) < 0.1


def test_an_overlap_outvotes_one_frame_and_two_teams_that_disagree_give_none():
    glued = glue([CHAIN.certify(0, turned=[5]), *CHAIN.certify_all()[1:]])
    assert (glued.reasons[5], glued.granted.sum()) == ("disputed", 22)
    assert measure_error(glued.frames, CHAIN.truth, np.flatnonzero(glued.granted)) < 0.1


@pytest.mark.parametrize("turned", [range(6), [2, 3, 4, 4, 5, 5, 5]])
def test_a_section_with_over_f_contradictions_gives_no_frame_by_itself(turned):
    swarm = SignedSwarm([range(12), range(2, 14), range(2, 16)])
    false = swarm.certify(0, turned=turned)
    glued = glue([false, *swarm.certify_all()[1:]], swarm)
    assert glued.reasons.tolist() == ["disputed"] * 2 + [""] * 14
    assert measure_error(glued.frames, swarm.truth, range(2, 16)) < 0.1


@pytest.mark.parametrize(("others", "backed"), [(4, False), (30, True)])
def test_a_ring_of_teams_that_does_not_close_costs_only_its_own_backing(others, backed):
    ring = [[agent % 20 for agent in range(first, first + 8)] for first in range(0, 20, 5)]
    swarm = SignedSwarm([*ring, range(20, 20 + others)])
    glued = glue([swarm.certify(0, turned=range(4)), *swarm.certify_all()[1:]], swarm)
    assert glued.backed == backed


def test_one_shared_agent_joins_no_teams():
    swarm = SignedSwarm([range(6), range(5, 9)])
    assert glue(swarm.certify_all(), swarm).parts.tolist() == [0] * 6 + [1] * 3


@pytest.mark.parametrize("step", [3, 6])
def test_with_resilience_no_captured_team_turns_outsiders_within_a_part(step):
    swarm = SignedSwarm([range(first, first + 9) for first in range(0, 6 * step, step)])
    for team in range(6):
        members = swarm.teams[team].agents
        certificates = swarm.certify_all()
        certificates[team] = swarm.certify(team, turned=members[4:])
        glued = glue(certificates, swarm, resilience=1)
        outsiders = np.setdiff1d(range(len(swarm.truth)), members)
        assert (glued.parts[outsiders] >= 0).all()
        for part in set(glued.parts[outsiders]):
            agents = outsiders[glued.parts[outsiders] == part]
            assert measure_error(glued.local_frames, swarm.truth, agents) < 0.1


#: Three teams in a row, of which each shares six agents with the next.
CORRIDOR = SignedSwarm([range(first, first + 16) for first in (0, 10, 20)])


def glue_with_liars(swarm, liars, **options):
    """Let the `liars` have turned frames in the first team, and true ones in all others."""
    others = [swarm.certify(team) for team in range(1, len(swarm.teams))]
    return glue([swarm.certify(0, turned=liars), *others], swarm, **options)


@pytest.mark.parametrize("liars", [range(10, 12), range(10, 14)])
def test_a_contested_overlap_without_a_triangle_links_no_teams(liars):
    glued = glue_with_liars(CORRIDOR, liars)
    assert glued.contested == (("0/", "1/"),)
    assert glued.parts.tolist() == [1] * 10 + [0] * 26
    assert measure_error(glued.frames, CORRIDOR.truth, range(10, 36)) < 0.1
    assert GluedFrames.from_dict(json.loads(json.dumps(glued.to_dict()))).contested == (
        ("0/", "1/"),
    )


def test_one_outlier_contests_no_overlap():
    glued = glue_with_liars(CORRIDOR, [10])
    assert (glued.contested, glued.parts.max()) == ((), 0)


@pytest.mark.parametrize(("liars", "contested"), [(2, ()), (4, (("0/", "1/"),))])
def test_a_triangle_of_teams_confirms_only_a_true_majority(liars, contested):
    swarm = SignedSwarm([range(16), range(10, 26), [*range(4), *range(22, 30)]])
    glued = glue_with_liars(swarm, range(10, 10 + liars))
    honest = np.setdiff1d(np.flatnonzero(glued.granted), range(10, 10 + liars))
    assert glued.contested == contested
    assert (glued.backed, glued.parts.max()) == (True, 0)
    assert {0, 14, 29} <= set(honest)
    assert measure_error(glued.frames, swarm.truth, honest) < 0.1


def test_liars_cannot_confirm_their_own_overlap_through_a_third_team():
    swarm = SignedSwarm([range(16), range(10, 26), [12, 13, *range(20, 30)]])
    glued = glue_with_liars(swarm, range(10, 14))
    assert glued.contested == (("0/", "1/"), ("0/", "2/"))
    assert glued.parts.tolist() == [1] * 10 + [0] * 20


def test_liars_that_hold_an_overlap_alone_turn_no_firm_one():
    swarm = SignedSwarm([range(16), range(6, 26), [14, 15, *range(20, 34)]])
    glued = glue_with_liars(swarm, range(12, 16))
    assert (glued.contested, glued.backed) == ((), False)
    assert measure_error(glued.frames, swarm.truth, np.flatnonzero(glued.granted)) < 0.1


@pytest.mark.parametrize("liars", [range(15, 19), range(14, 19)], ids=["minority", "tie"])
def test_liars_of_a_contested_overlap_do_not_link_two_other_teams_either(liars):
    swarm = SignedSwarm([range(19), range(9, 29), [17, 18, *range(23, 37)]])
    glued = glue_with_liars(swarm, liars)
    assert glued.contested == (("0/", "1/"), ("0/", "2/"))
    assert glued.parts.tolist() == [1] * 9 + [0] * 28


@pytest.mark.parametrize(("liars", "is_linked"), [(2, True), (4, True), (5, False)])
def test_more_agreeing_agents_than_a_team_tolerates_liars_are_never_contested(liars, is_linked):
    swarm = SignedSwarm([range(24), range(12, 48)])  # they tolerate 7 and 11
    glued = glue_with_liars(swarm, range(12, 12 + liars))
    assert (glued.contested == (), glued.parts.max() == 0) == (is_linked, is_linked)
    assert measure_error(glued.frames, swarm.truth, np.flatnonzero(glued.granted)) < 0.1


def test_the_liars_that_a_team_tolerates_are_those_of_the_genesis():
    swarm = SignedSwarm([range(24), range(12, 36)])
    teams = [swarm.teams[0], swarm.teams[1].model_copy(update={"faults": 6})]
    swarm.genesis = Genesis(swarm.genesis.keys, 0, sections=SectionRules(teams=teams))
    assert glue_with_liars(swarm, range(12, 17)).contested == ()


def test_two_contested_overlaps_do_not_confirm_each_other():
    right = [[12, 13, 14, 15, 16, *range(20, 36)], [12, 13, 17, 18, 19, *range(30, 46)]]
    swarm = SignedSwarm([range(20), *right])
    glued = glue_with_liars(swarm, [12, 13, 14, 17])
    assert glued.contested == (("0/", "1/"), ("0/", "2/"))
    assert glued.parts.tolist() == [1] * 12 + [0] * 34


def test_an_agent_that_is_alone_in_its_part_is_not_said_to_be_disputed():
    swarm = SignedSwarm([range(7), range(1, 11), range(5, 12)])
    glued = glue(swarm.certify_all(), swarm, resilience=2)
    assert glued.reasons.tolist() == ["disconnected"] + [""] * 10 + ["disconnected"]
    assert list(list_omissions(glued)) == ["for 2 agents, too few overlaps join the teams"]


def test_each_team_that_alone_joins_two_parts_is_named():
    certificates = CHAIN.certify_all()
    assert glue(certificates).cut_teams == ("1/", "2/")
    assert glue(certificates[1:]).cut_teams == ("2/",)
    assert glue(certificates, resilience=1).cut_teams == ()
    ring = SignedSwarm([range(8), range(5, 13), [*range(10, 16), 0, 1, 2]])
    assert glue(ring.certify_all(), ring).cut_teams == ()


def test_a_result_survives_json():
    glued = glue([b"", CHAIN.certify(0), CHAIN.certify(2)])
    copy = GluedFrames.from_dict(json.loads(json.dumps(glued.to_dict())))
    for field in ("digest", "sections", "omitted", "rejected", "backed"):
        assert getattr(copy, field) == getattr(glued, field)
    assert copy.frames.approx_equal(glued.frames).all()


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ({"certificates": b"bytes"}, "must be a list"),
        ({"certificates": ["a.cert"]}, r"certificates\[0\] must be a certificate"),
        ({"swarm": None}, "swarm must be"),
        ({"resilience": -1}, "resilience"),
        ({"tolerance_degrees": float("nan")}, "tolerance"),
    ],
)
def test_a_bad_argument_is_named(arguments, words):
    with pytest.raises(tmesh.InvalidInput, match=words):
        tmesh.glue(**{"certificates": [], "swarm": CHAIN.genesis} | arguments)


def test_tolerated_liars_in_an_overlap_cost_no_other_agent_its_frame():
    swarm = SignedSwarm([range(30), range(16, 46)])
    certificates = [swarm.certify(0), swarm.certify(1, turned=[21, 22, 23])]
    glued = glue(certificates, swarm)
    assert np.flatnonzero(~glued.granted).tolist() == [21, 22, 23]
    assert measure_error(glued.frames, swarm.truth, np.flatnonzero(glued.granted)) < 0.1


def certify_unchecked(team):
    certified = CHAIN.certify(team)
    answer = dataclasses.replace(certified.verdict.answer, unchecked=True)
    return CHAIN.sign(certified.slot, Value.from_answer(KINDS["frames"], answer, backed=False))


@pytest.mark.parametrize(
    ("unchecked", "is_backed"),
    [({0}, True), ({1, 2}, True), ({0, 3}, False), ({0, 1, 2, 3}, False)],
    ids=["5 of 23", "7 of 23", "10 of 23", "all"],
)
def test_unchecked_teams_are_glued_and_may_give_up_to_a_third_alone(unchecked, is_backed):
    glued = glue(certify_unchecked(n) if n in unchecked else CHAIN.certify(n) for n in range(4))
    assert (glued.granted.all(), glued.omitted) == (True, {})
    assert measure_error(glued.frames, CHAIN.truth, range(23)) < 0.1
    assert (glued.backed, glued.unchecked) == (is_backed, not is_backed)
    assert GluedFrames.from_dict(glued.to_dict()).backed == is_backed


def test_frames_that_new_members_may_have_inherited_with_other_numbers_are_rejected():
    swapped = [1, 0, *range(2, 23)]
    keys = KeySet([CHAIN.genesis.keys[agent] for agent in swapped])
    rules, older = CHAIN.genesis.sections, CHAIN.genesis
    newer = Genesis(keys, 0, previous=older.id, sections=rules)
    signers = [newer.signer(new, CHAIN.signers[old].secret) for new, old in enumerate(swapped)]
    finished = [
        sign_certificate(newer, signers, each.slot, each.verdict) for each in CHAIN.certify_all()
    ]
    glued = tmesh.glue(finished, mock.Mock(Swarm, geneses=[older, newer]))
    assert "agent numbers of earlier members" in glued.rejected[0]
    assert glued.omitted == {"0/": "missing"}  # the numbers of the other teams have not changed
    assert len(tmesh.glue(finished, newer).rejected) == 4
