"""Simulated ledgers keep their sums through splits, liars and kills, and a fork is pruned.

The audit reads the agents' certificates with the parsers of the tests, and uses no code of T-MESH.
"""

from collections import Counter

import pytest

import tmesh
from tests.sw.payments import formats
from tmesh.simulation.studies.variation import vary_scenario
from tmesh.simulation.swarm.unused import find_unused_settings
from tmesh.support.errors import InvalidInput

STORY = tmesh.Scenario.shipped("ledger").varied(device="model")

SHORT = vary_scenario(STORY, {"payments.duration": 1, "partitions": [], "byzantine": {}}, [])


def vary(base=SHORT, /, **changes):
    return vary_scenario(base, {k.replace("__", "."): value for k, value in changes.items()}, [])


def read_commits(result, certificates):
    """Return the committed transfers by id, and the teams with two values for a slot."""
    members = formats.parse_genesis(result.roster.genesis.encoded)
    slots = [formats.verify_certificate(members, encoded) for encoded in certificates]
    values = Counter((team, number) for team, number, _ in {slot[:3] for slot in slots})
    blocks = {(slot.team, slot.digest): slot for slot in slots if slot.header}
    commits = {}
    for block in blocks.values():
        parent = blocks.get((block.team, block.header.parent.digest))
        judged = parent.entries if parent else []
        verdicts = zip(judged, block.header.verdicts, strict=True)
        committed = [entry for entry, verdict in verdicts if verdict == formats.COMMIT]
        for body, _ in [*committed, *(block.entries[index] for index in block.header.marks)]:
            commits[formats.sha256(body)] = formats.parse_transfer(body)
    return commits, {team for (team, _), count in values.items() if count > 1}


def sum_assets(outputs):
    sums = Counter()
    for output in outputs:
        sums[output.issuer, output.asset] += output.amount
    return sums


def audit(result):
    """Assert that the run has ended, no asset's sum has changed, and no output is spent twice."""
    assert result.is_at_rest
    commits, forked = read_commits(result, set().union(*result.certificates.values()))
    assert not forked
    spends = Counter(name for transfer in commits.values() for name in transfer.inputs)
    made = {
        transfer.id + bytes([place]): output
        for transfer in commits.values()
        for place, output in enumerate(transfer.outputs)
    }
    assert set(spends.values()) == {1}
    assert spends.keys() <= made.keys()
    issued = [
        out for transfer in commits.values() if not transfer.inputs for out in transfer.outputs
    ]
    assert sum_assets(made[name] for name in made.keys() - spends.keys()) == sum_assets(issued)
    told = {request.entry.id for request in result.requests if request.cause is None}
    assert told == {name for name, transfer in commits.items() if transfer.inputs}
    assert result.history.sound == commits.keys()
    assert not result.history.captured
    assert set(result.digests.values()) <= {result.history.digest}
    return commits


def list_causes(result, purpose):
    return [request.cause for request in result.select(purpose)]


@pytest.fixture(scope="module")
def story():
    return tmesh.run(STORY)


def test_each_honest_agent_ends_with_all_commits_and_one_digest(story):
    commits = audit(story)
    assert story.digests.keys() == set(range(STORY.agents)) - story.liars.keys()
    assert read_commits(story, story.certificates[0]) == (commits, set())
    assert set(list_causes(story, "payment")) == {None}


def test_both_sides_commit_during_the_split_and_the_team_across_it_waits(story):
    [split] = STORY.partitions
    teams = {
        request.transfer.team
        for request in story.requests
        if request.cause is None and split.start < request.asked_at < request.decided_at < split.end
    }
    assert teams == {"west", "east"}
    assert {
        team for team, count in story.count_commits(split.start, split.end).items() if count
    } == teams


def test_a_lease_commits_only_if_its_pad_is_free_although_liars_say_the_opposite(story):
    leases = story.select("lease")
    assert {lease.cause for lease in leases if lease.is_free} <= {None, "rival", "spent-input"}
    assert any(lease.cause is None for lease in leases)
    assert {lease.cause for lease in leases if not lease.is_free} >= {"disbelieved"}
    assert all(lease.is_free for lease in leases if lease.cause is None)


def test_exactly_one_transfer_of_each_double_spend_commits():
    result = tmesh.run(vary(payments__double_spends=6, payments__coins=3))
    audit(result)
    rivals = result.select("double spend")
    assert len(rivals) == 12
    assert Counter(rival.transfer.inputs for rival in rivals if rival.cause is None) == Counter(
        {rival.transfer.inputs for rival in rivals}
    )


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("follow", ["all", "own"])
def test_the_merge_names_the_captured_team_alone_and_prunes_its_fork(seed, follow):
    result = tmesh.run(vary(teams__captured=1, payments__follow=follow), seed=seed)
    assert result.is_at_rest
    commits, forked = read_commits(result, set().union(*result.certificates.values()))
    assert forked == set(result.captured) == result.history.captured.keys()
    spends = Counter(name for transfer in commits.values() for name in transfer.inputs)
    pruned = {name for name, each in commits.items() if any(spends[i] > 1 for i in each.inputs)}
    assert len(pruned) == 2
    for _ in commits:
        pruned |= {name for name, each in commits.items() if {i[:32] for i in each.inputs} & pruned}
    assert result.history.pruned == pruned
    assert result.history.sound == commits.keys() - pruned
    assert set(result.digests.values()) == ({result.history.digest} if follow == "all" else set())


def test_agents_that_follow_their_own_teams_spend_coins_of_others_without_their_blocks():
    scenario = vary(payments__follow="own", payments__crossing=1, payments__load=6)
    result = tmesh.run(scenario)
    commits = audit(result)
    assert any(commits[name[:32]].team != t.team for t in commits.values() for name in t.inputs)
    own, _ = read_commits(result, result.certificates[0])
    assert own == {name: each for name, each in commits.items() if each.team == "west"}


@pytest.mark.parametrize(
    "changes",
    [
        *({"byzantine": {kind: [1, 5, 9]}} for kind in ("mute", "garbage", "equivocate", "late")),
        {"kills": 30, "payments__duration": 2},
        {"channel": "802.11"},
        {"channel": "uav-mesh"},
        {"byzantine": {"late": [1, 5, 9]}, "kills": 10},
        {"rules": {}, "teams": None},
        {"rules": {}, "teams": {"cell_size": 3, "split_seconds": 0.5}},
    ],
    ids=str,
)
def test_all_payments_commit(changes):
    result = tmesh.run(vary(**changes))
    audit(result)
    assert set(list_causes(result, "payment")) == {None}


def test_the_load_is_fixed_for_each_team_and_a_share_of_it_crosses():
    changes = {"payments": {"duration": 0.25, "load": 160, "coins": 20, "crossing": 0.25}}
    result = tmesh.run(vary(**changes))
    audit(result)
    assert Counter(each.transfer.team for each in result.requests) == dict.fromkeys(
        ["west", "middle", "east"], 40
    )
    routes = [(each.transfer.team, each.transfer.outputs[0].team) for each in result.requests]
    assert 15 <= sum(source != target for source, target in routes) <= 45  # 30 ± 3 σ
    assert not {("west", "east"), ("east", "west")} & set(routes)


#: Four disjoint teams of four in a ring.
DISJOINT = vary(
    agents=16,
    rules={},
    teams={"disjoint": True, "cell_size": 4},
    payments={"duration": 1, "load": 3, "coins": 2, "follow": "own"},
)


def are_linked(result, first, second):
    teams = {team.prefix: set(team.agents) for team in result.roster.genesis.teams}
    return any(set(link) & teams[first] and set(link) & teams[second] for link in result.links)


@pytest.mark.parametrize("rules", [{}, {"ledger": True}, {"ledger": 2}], ids=str)
def test_the_ledger_of_a_scenario_has_version_2(rules):
    idle = vary(DISJOINT, payments={"duration": 0.1, "load": 0})
    assert tmesh.run(idle.varied(rules=rules)).roster.genesis.ledger_version == 2


@pytest.mark.parametrize(("agents", "follows_all"), [(32, True), (36, False)])
def test_an_agent_follows_all_of_at_most_eight_teams(agents, follows_all):
    idle = vary(DISJOINT, agents=agents, payments={"duration": 0.1, "load": 0})
    result = tmesh.run(idle)
    assert result.is_at_rest
    assert len(result.roster.teams) == agents // 4
    assert (len(set(result.certificates.values())) == 1) == follows_all


def test_among_disjoint_teams_a_neighbouring_one_has_a_link():
    result = tmesh.run(vary(DISJOINT, payments__crossing=1))
    audit(result)
    assert sorted(a for team in result.roster.genesis.teams for a in team.agents) == list(range(16))
    for payment in result.requests:
        assert payment.is_crossing
        assert are_linked(result, payment.transfer.team, payment.transfer.outputs[0].team)
        assert payment.asked_at < payment.spendable_at


def test_a_coin_reaches_a_distant_disjoint_team_and_is_spent_there():
    payments = {"duration": 2, "load": 6, "crossing": 0, "distant": 0.5, "follow": "own"}
    result = tmesh.run(vary(DISJOINT, payments=payments))
    commits = audit(result)
    distant = [payment for payment in result.requests if payment.is_crossing]
    for payment in distant:
        assert payment.is_distant
        assert not are_linked(result, payment.transfer.team, payment.transfer.outputs[0].team)
        assert payment.committed_at < payment.spendable_at
    spent = {name for transfer in commits.values() for name in transfer.inputs}
    assert spent & {payment.entry.id + bytes(1) for payment in distant}
    figures = result.measure_payments()
    assert figures["distant_latency"] > figures["latency"]


@pytest.mark.parametrize("teams", [{"disjoint": True, "cell_size": 4}, None])
@pytest.mark.parametrize("kind", ["mute", "evidence"])
def test_each_team_pays_beside_as_many_liars_as_it_tolerates(kind, teams):
    result = tmesh.run(vary(DISJOINT, teams=teams, payments__team_liars=kind))
    audit(result)
    assert set(list_causes(result, "payment")) == {None}
    assert set(result.liars.values()) == {kind}
    groups = [team.agents for team in result.roster.genesis.teams] or [range(16)]
    assert [len(result.liars.keys() & group) for group in groups] == ([1] * 4 if teams else [5])


def test_the_99th_percentile_lies_between_the_two_slowest_of_few_payments(story):
    *_, second, slowest = sorted(p.decided_at - p.asked_at for p in story.select("payment"))
    assert second < story.measure_payments()["latency_p99"] < slowest


def test_a_run_that_ends_in_a_split_says_so():
    split = {"start": 0, "end": 9, "groups": [list(range(6))]}
    result = tmesh.run(vary(partitions=[split], seconds=3))
    assert not result.is_at_rest
    assert len(set(result.digests.values())) == 2
    assert result.to_dict()["splits"] == [(0, result.seconds)]


def test_equal_seeds_give_equal_runs():
    first, second, other = (tmesh.run(SHORT, seed=seed).to_dict() for seed in (5, 5, 6))
    assert first == second != other


def test_the_rule_ledger_changes_no_verdict_of_a_question():
    scenario = tmesh.Scenario.shipped("transaction").varied(device="model")
    plain, with_rule = (tmesh.run(scenario.varied(rules=rules)) for rules in ({}, {"ledger": True}))
    assert plain.answers[0].certificate.verdict == with_rule.answers[0].certificate.verdict


@pytest.mark.parametrize(
    ("changes", "complaint"),
    [
        ({"question": {"kind": "frames"}}, "neither a .question."),
        ({"rules__ledger": False}, "needs it"),
        ({"payments__distant": 0.7}, "shares exceed 1"),
        ({"payments__team_liars": "shy"}, "shy"),
        (
            {"payments": None, "question": {"kind": "frames"}, "teams__disjoint": True},
            "frames need overlaps",
        ),
        ({"payments__follow": "some"}, "follow"),
        ({"teams__captured": 4}, "only 3 teams"),
    ],
)
def test_a_scenario_that_cannot_run_is_refused(changes, complaint):
    with pytest.raises(InvalidInput, match=complaint):
        tmesh.run(vary(**changes))


def test_a_table_with_the_name_of_the_old_key_ledger_is_refused():
    with pytest.raises(InvalidInput, match=r"is \[payments\]"):
        tmesh.Scenario(ledger={"load": 2})


def test_keys_without_effect_are_named():
    scenario = vary(majority=1, teams__spread=False)
    assert find_unused_settings(scenario).keys() == {"majority", "teams.spread"}


def test_the_payment_of_a_payer_that_is_cut_off_expires_while_its_team_goes_on():
    split = {"start": 0, "end": 2, "groups": [[0]]}
    payments = {"duration": 2, "load": 10, "coins": 5}
    result = tmesh.run(vary(agents=5, rules={}, teams=None, partitions=[split], payments=payments))
    audit(result)
    assert {(each.agent, each.cause) for each in result.requests if each.cause} == {(0, "expired")}
