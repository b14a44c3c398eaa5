"""Random histories of teams, of which some are captured. Each notes the truth as it is made up."""

import copy
import dataclasses
import functools
import itertools
import random
from collections import defaultdict
from typing import NamedTuple

from tests.sw.payments.bench import KEYS, SECRETS, TEAMS, VOID, make_block, make_genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.consensus.wire.bitmasks import bits
from tmesh.fusion.blocks.agenda import Agenda
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.transactions.stages import ABORT, COMMIT, UNDECIDED
from tmesh.payments import Coin, Output, Receipt, SignedTransfer, Transfer
from tmesh.payments.roster import SwarmRoster, name_slot

ISSUERS = KEYS[20:22]
OWNERS = KEYS[22:26]
THIEF = KEYS[26]

#: A flaw that shows in the entry alone.
OBVIOUS = frozenset()

#: The tricks of a captured team that lie in no entry.
CHAIN_TRICKS = ("fork", "false parent", "older version")

#: The kinds of entries. A liar can list tricks in an honest team too, which then aborts them.
FAIR = ("issue", "pay", "pay", "pay", "pay", "burn")
TRICKS = (
    *("double spend", "replay", "stripped replay", "smear", "mint", "unsigned issue", "theft"),
    *("forgery", "phantom", "hidden theft", "foreign coin", "wrong place", "repeated input"),
    *("expired", "unknown team", "stateless", "malformed", "no receipt", "false receipt"),
)


@dataclasses.dataclass(frozen=True)
class Plan:
    """An entry, with all that its author knows about it."""

    kind: str
    entry: SignedTransfer
    transfer: Transfer | None
    coins: tuple = ()
    #: For each flaw: the ids of the parents that an auditor needs in order to see it.
    flaws: tuple = ()
    #: The blocks whose true receipts the entry holds, by the ids of their transfers.
    proved: dict = dataclasses.field(default_factory=dict)


class Commit(NamedTuple):
    plan: Plan
    team: str
    height: int
    slot: int
    is_marked: bool


class Block(NamedTuple):
    """A certificate. `listed` and `judged` are agendas, and `voters` are public keys."""

    certificate: SlotCertificate
    team: str
    slot: int
    ballot: tuple
    voters: frozenset
    listed: tuple
    judged: tuple
    commits: tuple
    #: The digest that it names as its parent's, or None if it is void.
    parent: bytes | None


@dataclasses.dataclass
class Branch:
    """One chain of blocks. Only a captured team has several."""

    team: str
    slot: int = 0
    tip: Tip = dataclasses.field(default_factory=Tip)
    agenda: tuple = ()
    #: The ids of the committed transfers, and of their inputs.
    used: frozenset = frozenset()


@functools.cache
def list_geneses(first_rule, second_rule):
    """Return a genesis, and a second one that replaces two members and renumbers all."""
    first = make_genesis(KEYS[:13], TEAMS, ledger=first_rule)
    members = [*KEYS[2:13], *KEYS[13:15]]
    return first, make_genesis(members, TEAMS, previous=first.id, ledger=second_rule)


class RandomHistory:
    """`blocks` has all that was certified, and `kept` the part that reaches the auditor."""

    def __init__(self, seed, *, steps=None, captured=None, loss=None, tricks=None):
        self.rng = rng = random.Random(seed)
        self.teams = list(TEAMS)[: rng.randint(2, len(TEAMS))]
        rules = [(2, 2), (True, True), (True, 2)][seed % 3]
        self.geneses = list_geneses(*rules)[: rng.choice([1, 2])]
        self.roster = SwarmRoster(self.geneses)
        count = rng.choice([0, 1, 1, 1, 1, 2, 2])
        self.captured = set(rng.sample(self.teams, count) if captured is None else captured)
        # Few kinds in one history, so that one offence does not cover for a missed one.
        self.tricks = tricks or rng.sample([*TRICKS, *CHAIN_TRICKS * 2], rng.choice([1, 1, 2, 5]))
        self.liars = {
            genesis.keys[agent]
            for genesis in self.geneses
            for team in sorted(self.captured)
            for agent in rng.sample(TEAMS[team], rng.choice([2, 3]))
        }
        self.blocks = []
        self.junk = []
        self._generation = 0
        self._branches = [Branch(team) for team in self.teams]
        self._coins = []
        self._plans = []
        self._receipts = {}
        self._makers = {}
        #: The plan of each listed entry.
        self.plans = {}
        self._votes = defaultdict(dict)
        steps = steps or rng.randint(15, 60)
        for step in range(steps):
            self._generation = len(self.geneses) * step // steps
            self._take_step(rng.choice(self._branches))
        loss = rng.choice([0, 0, 0.05, 0.2]) if loss is None else loss
        absent = rng.choice([*self.teams, *[None] * 8]) if loss else None
        self.kept = [b for b in self.blocks if b.team != absent and rng.random() >= loss]

    def list_certificates(self):
        return [block.certificate.encoded for block in self.kept] + self.junk

    # Blocks

    def _take_step(self, branch):
        rng = self.rng
        if branch.team in self.captured and "fork" in self.tricks and rng.random() < 0.2:
            self._branches.append(copy.copy(branch))
        if rng.random() < 0.1:
            self._certify(branch, VOID, (), (), (), None)
        else:
            self._add_block(branch)
        if rng.random() < 0.1:
            self._add_junk(branch)
        branch.slot += 1

    def _add_block(self, branch):
        rng, height = self.rng, branch.tip.height + 1
        version, parent = self.geneses[self._generation].ledger_version, branch.tip
        if branch.team in self.captured and rng.random() < 0.2:
            if "older version" in self.tricks:
                version = 1
            if "false parent" in self.tricks:
                parent = parent._replace(digest=rng.randbytes(32))
        plans = tuple(filter(None, (self._make_plan(branch) for _ in range(rng.randint(0, 4)))))
        verdicts = [self._judge(branch, plan, height, version) for plan in branch.agenda]
        marked = [
            version == 2
            and rng.random() < 0.5
            and self._judge(branch, plan, height, version) == COMMIT
            for plan in plans
        ]
        is_committed = [*(verdict == COMMIT for verdict in verdicts), *marked]
        places = dict(itertools.compress(enumerate(branch.agenda + plans), is_committed))
        commits = tuple(
            Commit(plan, branch.team, height, branch.slot, place >= len(verdicts))
            for place, plan in places.items()
        )
        listed, judged = (tuple(plan.entry for plan in each) for each in (plans, branch.agenda))
        marks = sum(is_marked << place for place, is_marked in enumerate(marked))
        value = make_block(parent, verdicts, listed, marks, version)
        certificate = self._certify(branch, value, listed, judged, commits, parent.digest)
        is_named = self.geneses[self._generation].ledger_version == 2
        for place, plan in places.items():
            if plan.transfer and plan.transfer.team == branch.team:
                generation = self._generation if is_named else None
                receipt = Receipt.build(certificate, Agenda(judged), place, generation)
                if self._receipts.setdefault(plan.entry.id, receipt) is receipt:
                    self._makers[plan.entry.id] = self.blocks[-1]
                    self._coins += plan.transfer.list_coins()
        self.plans |= {plan.entry: plan for plan in plans}
        self._plans += [plan for plan in branch.agenda if plan.kind in FAIR]
        branch.tip = Tip(height, value.digest, Agenda(listed).root, len(listed))
        branch.agenda = plans

    def _judge(self, branch, plan, height, version):
        if self.rng.random() < 0.1:
            return self.rng.choice([ABORT, UNDECIDED])
        claims = {plan.entry.id, *(coin.id for coin in plan.coins)}
        is_fair = plan.kind in FAIR and height <= plan.transfer.expiry and not claims & branch.used
        if version == 1 and any(
            self._receipts[name].generation is not None for name in plan.proved
        ):
            return ABORT  # such a block cannot read the receipt
        if is_fair or (branch.team in self.captured and plan.kind not in FAIR):
            branch.used |= claims
            return COMMIT
        return ABORT

    def _certify(self, branch, value, listed, judged, commits, parent):
        """Certify a value once or twice. An honest member signs only one value in each epoch."""
        genesis = self.geneses[self._generation]
        members = [genesis.keys[agent] for agent in bits(genesis.deciders[branch.team].members)]
        for _ in range(self.rng.choice([1, 1, 1, 2])):
            epoch = self.rng.choice([1, 1, 1, 2])
            while True:
                votes = self._votes[branch.team, branch.slot, self._generation, epoch]
                willing = [
                    key
                    for key in members
                    if key in self.liars or votes.get(key, value.digest) == value.digest
                ]
                if len(willing) >= 3:
                    break
                epoch += 1
            voters = frozenset(self.rng.sample(willing, 3))
            votes.update(dict.fromkeys(voters, value.digest))
            certificate = self._sign(branch, Topic(Form.COMMIT, epoch), value, voters)
            ballot = self._generation, epoch
            block = certificate, branch.team, branch.slot, ballot, voters, listed, judged, commits
            self.blocks.append(Block(*block, parent))
        return certificate

    def _sign(self, branch, topic, value, voters):
        genesis = self.geneses[self._generation]
        slot = name_slot(branch.team, branch.slot)
        signers = [genesis.find_signer(SECRETS[key]) for key in voters]
        signed = {s.author: sign_item(s, slot, topic, value.digest).signature for s in signers}
        return SlotCertificate.assemble(slot, topic, value, signed)

    def _add_junk(self, branch):
        """Try to frame a team with a second value for its slot, which is no certificate."""
        genesis = self.geneses[self._generation]
        value = make_block(Tip(self.rng.getrandbits(32)), [])
        members = [genesis.keys[agent] for agent in TEAMS[branch.team]]
        outsiders = [genesis.keys[agent] for agent in range(13) if agent not in TEAMS[branch.team]]
        commit = Topic(Form.COMMIT, 1)
        junk = [
            self._sign(branch, Topic(Form.ATTEST, 1), value, members),
            self._sign(branch, commit, value, members[:2]),
            self._sign(branch, commit, value, outsiders[:3]),
            dataclasses.replace(self.blocks[-1].certificate, verdict=value),
        ]
        self.junk.append(
            self.rng.choice([*(each.encoded for each in junk), self.rng.randbytes(40)])
        )

    # Entries

    def _make_plan(self, branch):
        """Return an entry of a random kind, or None if the history has no coins for that kind."""
        rng, team = self.rng, branch.team
        kind = rng.choice(self.tricks if rng.random() < 0.25 else FAIR)
        if kind in ("replay", "stripped replay", "smear"):
            return self._copy_plan(kind, team)
        if kind == "malformed":
            return Plan(kind, SignedTransfer(rng.randbytes(9), b""), None, flaws=(OBVIOUS,))
        own = [coin for coin in self._coins if coin.output.team == team]
        unspent = [coin for coin in own if coin.id not in branch.used]
        if kind in ("issue", "unsigned issue") or not unspent:
            return self._plan_issue(team, is_signed=kind != "unsigned issue")
        owned = [coin for coin in own if coin.output.owner]
        imports = [coin for coin in unspent if self._makers[coin.id[:-1]].team != team]
        choices = {
            "double spend": [coin for coin in own if coin.id in branch.used],
            "foreign coin": [coin for coin in self._coins if coin.output.team != team],
            **dict.fromkeys(("no receipt", "false receipt"), imports),
            **dict.fromkeys(("theft", "hidden theft", "forgery"), owned),
        }.get(kind, unspent[-6:])
        if not choices:
            return None
        coins = [rng.choice(choices)]
        if kind in ("pay", "fork", "double spend", "mint"):
            coins += rng.sample(unspent, min(len(unspent), rng.choice([0, 0, 1, 2])))
        return self._plan_spend(
            "pay" if kind in CHAIN_TRICKS else kind, branch, [*dict.fromkeys(coins)]
        )

    def _plan_issue(self, team, is_signed):
        issuer = self.rng.choice(ISSUERS)
        outputs = self._split(Output(issuer, "credit", self.rng.randint(1, 999)), team)
        transfer = Transfer([], outputs, nonce=self.rng.getrandbits(64), team=team)
        entry = transfer.sign(self.roster.swarm_id, [SECRETS[issuer if is_signed else THIEF]])
        if is_signed:
            return Plan("issue", entry, transfer)
        return Plan("unsigned issue", entry, transfer, flaws=(OBVIOUS,))

    def _plan_spend(self, kind, branch, coins):
        rng, team = self.rng, branch.team
        first = coins[0]
        keys = {coin.output.owner for coin in coins} - {b""}
        outputs = [output for coin in coins for output in self._split(coin.output, team)]
        fields = {"nonce": rng.getrandbits(64), "team": team}
        if rng.random() < 0.3:  # the last height at which the next block may still commit it
            fields["expiry"] = branch.tip.height + 2
        parents = frozenset(coin.id[:-1] for coin in coins)
        flaws = (parents,)
        phantom = Coin(rng.randbytes(32) + b"\0", first.output)
        match kind:
            case "pay" | "double spend" | "no receipt" | "false receipt":
                flaws = ()
            case "burn":
                outputs = outputs[1:]
                keys.add(first.output.issuer)
                flaws = ()
            case "mint":
                outputs.append(outputs[0])
            case "theft":
                keys = {THIEF}
            case "hidden theft":
                coins = [first, phantom]
                keys = {THIEF}
            case "phantom":
                coins = [first, phantom]
                outputs.append(outputs[0])
                flaws = ()
            case "wrong place":
                coins = [first._replace(id=first.id[:-1] + b"\x0f")]
            case "repeated input":
                coins = [first, first]
                outputs *= 2
                flaws = (OBVIOUS,)
            case "expired":
                fields["expiry"] = branch.tip.height + 1
                flaws = ()  # the oracle compares heights, since a replay can expire too
            case "unknown team":
                outputs[0] = outputs[0]._replace(team="nowhere")
                flaws = (OBVIOUS,)
            case "stateless":
                fields["team"] = "nowhere"
                flaws = (OBVIOUS,)
        transfer = Transfer([coin.id for coin in coins], outputs, **fields)
        makers = {parent: self._makers[parent] for parent in sorted(parents)}
        proved = {parent: block for parent, block in makers.items() if block.team != team}
        receipts = [self._receipts[parent] for parent in proved if kind != "no receipt"]
        if kind == "false receipt":
            receipts = [dataclasses.replace(receipt, epoch=99) for receipt in receipts]
        if kind in ("no receipt", "false receipt"):
            proved = {}
        foreign = [receipt.encoded for receipt in receipts]
        swarm_id = bytes(32) if kind == "forgery" else self.roster.swarm_id
        entry = transfer.sign(swarm_id, [SECRETS[key] for key in keys], foreign)
        return Plan(kind, entry, transfer, tuple(coins), flaws, proved)

    def _copy_plan(self, kind, team):
        """List an earlier entry again: one of this team, or one of another team as a smear."""
        plans = [plan for plan in self._plans if (plan.transfer.team != team) == (kind == "smear")]
        if not plans:
            return None
        plan = dataclasses.replace(self.rng.choice(plans), kind=kind)
        if kind != "stripped replay":
            return plan
        flaws = [frozenset([coin.id[:-1]]) for coin in plan.coins if coin.output.owner]
        amounts = [coin.output.amount for coin in plan.coins]
        if sum(amounts) != sum(output.amount for output in plan.transfer.outputs):
            flaws.append(frozenset(coin.id[:-1] for coin in plan.coins))
        entry = plan.transfer.sign(self.roster.swarm_id)
        return dataclasses.replace(plan, entry=entry, flaws=tuple(flaws), proved={})

    def _split(self, output, team):
        """Share an amount among one or two owners, who may be nobody or in another team."""
        share = self.rng.randint(0, output.amount)
        return [
            output._replace(
                amount=amount,
                owner=self.rng.choice([*OWNERS, *OWNERS, b""]),
                team=self.rng.choice([team, self.rng.choice(self.teams)]),
            )
            for amount in (share, output.amount - share)
            if amount
        ]
