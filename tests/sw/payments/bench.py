"""One member's keeper without an agent. The test signs the blocks with the keys of all members."""

import itertools
import weakref

from tests.sw.consensus.sections.harness import open_core
from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import bits
from tmesh.consensus.wire.vote_keys import VoteKeys
from tmesh.fusion import KINDS, Value, collapse, encode_evidence
from tmesh.fusion.blocks.agenda import Agenda
from tmesh.fusion.blocks.header import BlockHeader
from tmesh.fusion.blocks.kind import LedgerBlock
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Output, Transfer
from tmesh.payments.keeper import Keeper
from tmesh.payments.notices import SlotApplied
from tmesh.payments.roster import SwarmRoster

SIGNERS = [Signer.simulated(number, 0) for number in range(174)]
KEYS = [signer.public for signer in SIGNERS]
SECRETS = {signer.public: signer.secret for signer in SIGNERS}
ISSUER, ALICE, BOB = KEYS[:3]

#: A chain of three teams, and a fourth beside the first.
TEAMS = {"a": [0, 1, 2, 3], "b": [3, 4, 5, 6], "c": [6, 7, 8, 9], "d": [2, 10, 11, 12]}

VOID = Value.from_answer(KINDS["block"], LedgerBlock(), backed=False)


def make_genesis(keys=KEYS[:4], teams=None, *, previous=b"", scheme=None, ledger=True):
    secrets = [SECRETS[key] for key in keys]
    tables = [{"prefix": prefix, "agents": agents} for prefix, agents in (teams or {}).items()]
    rules = SectionRules(teams=tables, ledger=ledger, arithmetic=5, aggregate=scheme is not None)
    members = KeySet.of([Signer(agent, secret) for agent, secret in enumerate(secrets)])
    votes = scheme and VoteKeys.derive(secrets, scheme)
    faults = (len(keys) - 1) // 3
    return Genesis(members, faults, previous=previous, sections=rules, vote_keys=votes)


GENESIS = make_genesis()
TEAM_GENESIS = make_genesis(KEYS[:13], TEAMS)
SECOND_GENESIS = make_genesis(ledger=2)
SECOND_TEAM_GENESIS = make_genesis(KEYS[:13], TEAMS, ledger=2)


def certify(genesis, slot, value, voters=None, form=Form.COMMIT):
    """Have the `voters` sign a value, by default the first quorum of the slot's team."""
    team = genesis.find_deciders(slot.resource)
    topic = Topic(form, 1)
    signed = {}
    for agent in voters or list(bits(team.members))[: team.quorum]:
        signer = genesis.signer(agent, SECRETS[genesis.keys[agent]])
        signed[agent] = sign_item(signer, slot, topic, value.digest).signature
    return SlotCertificate.assemble(slot, topic, value, signed, genesis.keys.votes)


def make_block(parent, verdicts, entries=(), marks=0, version=1):
    """Return a backed block with any verdicts and marks, as only a captured team could."""
    agenda = Agenda(tuple(entries))
    header = BlockHeader(parent, tuple(verdicts), agenda.root, len(entries), marks, version)
    kind = KINDS[VERSIONS[version].kind]
    return Value.from_answer(kind, LedgerBlock(header, agenda), backed=True)


def credit(amount, owner=ALICE, team=""):
    return Output(ISSUER, "credit", amount, owner, team)


class Bench:
    """The keeper of the member with the key `me`. Its methods concern the first of its teams."""

    def __init__(self, *geneses, me=ISSUER, follows_all=True):
        self.roster = SwarmRoster(geneses or [GENESIS])
        self.store = LedgerFile(None, me)
        weakref.finalize(self, self.store.close)
        self.signer = self.roster.genesis.find_signer(SECRETS[me])
        self._options = {"follows_all": follows_all, "signer": self.signer}
        self.keeper = Keeper(self.roster, me, self.store, **self._options)
        self.team = self.keeper.teams[0]
        self.notices = []
        self._nonces = itertools.count()

    @property
    def replica(self):
        return self.keeper.replicas[self.team]

    @property
    def state(self):
        return self.replica.state

    def restart(self):
        self.keeper = Keeper(self.roster, self.keeper.key, self.store, **self._options)
        self.advance()

    def sign(self, coins=(), outputs=(), keys=(ALICE,), receipts=(), **fields):
        """Sign a new transfer of this team with the `keys`."""
        fields = {"nonce": next(self._nonces), "team": self.team} | fields
        transfer = Transfer([coin.id for coin in coins], outputs, **fields)
        encoded = [receipt.encoded for receipt in receipts]
        return transfer.sign(self.roster.swarm_id, [SECRETS[key] for key in keys], encoded)

    def advance(self):
        """Apply all certified slots, and return their verdicts."""
        results = []
        while notices := self.keeper.advance(None):
            self.notices += notices
            applied = (notice for notice in notices if isinstance(notice, SlotApplied))
            results += [result for notice in applied for result in notice.results]
        return results

    def apply(self, value):
        """Certify a value in the next slot, and return its verdicts."""
        self.keeper.add_certificate(certify(self.roster.genesis, self.state.slot, value))
        return self.advance()

    def decide(self, entries=(), beliefs=None, vouches=False):
        """Fuse a block that lists `entries`, in which four witnesses have equal `beliefs`."""
        entries = tuple(entries)
        if vouches:
            self.replica.choose_candidates(entries)
        evidence = self.replica.build_evidence(beliefs or [1] * len(self.replica.list_valid()))
        report = encode_evidence(evidence._replace(entries=entries), 0)
        device = open_core("model", "ecpix5-tensor")
        return self.apply(collapse(dict.fromkeys(range(4), report), 4, 1, device).verdict)

    def judge(self, *entries, beliefs=None):
        """List entries in one block, and return their verdicts from the next."""
        self.decide(entries)
        return self.decide(beliefs=beliefs)

    def commit(self, entry):
        (result,) = self.judge(entry)
        assert result.cause is None
        return result.receipt

    def issue(self, *outputs):
        """Create outputs, and return their receipt."""
        return self.commit(self.sign([], outputs, [ISSUER]))

    def issue_coins(self, *outputs):
        return self.issue(*outputs).transfer.list_coins()

    def hear(self, message, source):
        """Hand the keeper a message, and return its replies."""
        replies = list(filter(None, self.keeper.receive(message, source)))
        self.advance()
        return replies
