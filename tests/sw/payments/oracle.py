"""Judges ledgers by the bytes that honest members sign, send and store.

It imports nothing of T-MESH. It checks each report, fusion and block as it appears, by the rules
in `oracle_ledger` and `oracle_fusion`. A transfer's memo tells it what honest judges believe.
"""

import enum
from collections import Counter, defaultdict

import cbor2

from . import formats
from .formats import ABORT, COMMIT, COMMIT_VOTE, UNDECIDED
from .oracle_fusion import check_fusion
from .oracle_ledger import Ledger, Spend, list_claims, prove_commit, state_claims
from .violation import Violation, require

PLAIN = "plain"
SURE = "sure"
DOUBTFUL = "doubtful"
HOPELESS = "hopeless"

#: The beliefs of honest judges by memo. They believe any other memo like `PLAIN`.
BELIEF_RANGES = {PLAIN: (1, 1), SURE: (0.55, 0.99), DOUBTFUL: (0.2, 0.8), HOPELESS: (0, 0.45)}

#: A transfer must commit if all honest members believe this much.
CONVINCED = 0.55

BELIEF_STEP = 2**-16
VERDICT_WORDS = {COMMIT: "commit", ABORT: "abort", UNDECIDED: "undecided"}

ITEM_RECORD = 18
CERTIFICATE_RECORD = 21
OPENING = 3
SIGNED_ENTRY = 4

#: The place of the certificate among the fields of an agent's message.
CERTIFICATE_FIELD = 9


class Judge(enum.Enum):
    """How a member's program states its beliefs."""

    NONE = "no judge"
    CAUTIOUS = "a judge"
    VOUCHING = "a judge that vouches"


def find_belief_range(judge, memo, spent):
    """Return the least and the greatest belief of an honest member in a valid transfer."""
    if judge is Judge.NONE:
        belief = int(all(output.owner for output in spent))
        return belief, belief
    return BELIEF_RANGES.get(memo, BELIEF_RANGES[PLAIN])


class Oracle:
    """Watches the honest members of a swarm. `judges` has the `Judge` of each, by its agent."""

    def __init__(self, genesis, judges):
        self.generations = [formats.parse_genesis(genesis)]
        self.judges = judges
        teams = self.members.teams
        #: By team and slot number: the ledger before the slot, and the slot's certificate.
        self.ledgers = {team: [Ledger(team)] for team in teams}
        self.certificates = {team: {} for team in teams}
        #: By slot: each section that an honest member has fused, as pairs of author and report.
        self.sections = defaultdict(list)
        self.features = set()
        self._encoded_certificates = set()
        self._entries_by_leaf = {}
        #: By slot and digest: the generations up to the first one that fused the value.
        self._origins = {}
        #: By slot: the digest that enough members have committed to for a certificate.
        self._decisions = {}
        #: The ids of the transfers that a block of version 1 has aborted with their group.
        self._grouped_out = set()
        self._forget_members()

    @property
    def members(self):
        return self.generations[-1]

    def see_genesis(self, genesis):
        """Note a handover, after which the agents' numbers mean the new members."""
        self.generations = [*self.generations, formats.parse_genesis(genesis)]
        self._forget_members()

    def _forget_members(self):
        self._reports = {}
        self._commit_votes = defaultdict(set)
        self._periods = {}
        self._checked_agendas = {}
        #: By agent and slot: the honest neighbours that it owes the certificate.
        self._left_out = defaultdict(dict)

    def see_restart(self, agent):
        self._left_out[agent].clear()

    def see_entries(self, entries):
        """Note entries that anybody has sent, since a report vouches only by their leaves."""
        self._entries_by_leaf.update((formats.compute_leaf(entry), entry) for entry in entries)

    # Reports and votes

    def see_record(self, agent, record):
        """Check a record that an honest member writes to its journal."""
        slot, body = parse_record(record)
        if record[0] == CERTIFICATE_RECORD:
            self.see_certificate(body)
        elif record[0] == ITEM_RECORD:
            ((form, epoch, content, _, _),) = cbor2.loads(body)
            if form == OPENING:
                require(content, "an honest member abstains")
                signed = self._reports.setdefault((slot, agent), content)
                require(signed == content, "an honest member signs two reports")
                self._check_report(agent, slot, formats.parse_report(content))
            elif form == COMMIT_VOTE:
                self._count_commit_vote(agent, slot, epoch, content)

    def _check_report(self, agent, slot, report):
        team, number = slot
        require(number < len(self.ledgers[team]), "Reports: a member skips a slot")
        ledger = self.ledgers[team][number]
        is_current = (report.version, report.tip) == (self.members.version, ledger.tip)
        require(is_current, "Reports: an honest question has a false version or tip")
        if slot not in self._checked_agendas:
            self._checked_agendas[slot] = ledger.check_agenda(self.generations)
        checked = self._checked_agendas[slot]
        for spend, claims, belief in zip(checked, report.claims, report.beliefs, strict=True):
            if isinstance(spend, Spend):
                require(claims, "Validity: an honest question leaves out a valid entry")
                least, most = self._find_beliefs(agent, spend)
                is_stated = least - BELIEF_STEP <= belief <= most + BELIEF_STEP
                require(is_stated, "Reports: a belief is not that of the member's judge")
            else:
                require(not claims, f"Validity: an honest question has an invalid entry: {spend}")
        true_claims = state_claims(checked, report.version)
        require(report.claims == true_claims, "Claims: an honest question has false claims")
        self._check_vouches(agent, ledger, checked, report.vouched)

    def _check_vouches(self, agent, ledger, checked, leaves):
        may_vouch = self.judges[agent] is not Judge.CAUTIOUS
        require(may_vouch or not leaves, "Vouching: a member vouches without its judge's consent")
        valid = (each.transfer for each in checked if isinstance(each, Spend))
        reserved = {claim for transfer in valid for claim in list_claims(transfer)}
        vouched = set()
        for leaf in leaves:
            require(leaf in self._entries_by_leaf, "Vouching: nobody has sent a vouched entry")
            spend = ledger.check_entry(self._entries_by_leaf[leaf], self.generations)
            require(isinstance(spend, Spend), f"Vouching: a vouched entry is invalid: {spend}")
            is_certain = self._find_beliefs(agent, spend) == (1, 1)
            require(is_certain, "Vouching: a member vouches with a belief below 1")
            claims = list_claims(spend.transfer)
            require(reserved.isdisjoint(claims), "Vouching: a member vouches against the agenda")
            require(vouched.isdisjoint(claims), "Vouching: a member vouches for two rivals")
            vouched.update(claims)

    def _find_beliefs(self, agent, spend):
        return find_belief_range(self.judges[agent], spend.transfer.memo, spend.spent)

    def _count_commit_vote(self, agent, slot, epoch, digest):
        """Count a value as decided once the liars could complete its certificate in secret."""
        voters = self._commit_votes[slot, epoch, digest]
        voters.add(agent)
        agents = self.members.teams[slot[0]]
        liars = [member for member in agents if member not in self.judges]
        if formats.is_quorum(len(voters) + len(liars), len(agents)):
            self._note_decision(slot, digest)

    def _note_decision(self, slot, digest):
        require(self._decisions.setdefault(slot, digest) == digest, "fork: a slot has two values")

    # Sections and certificates

    def see_fusion(self, agent, slot, reports, value):
        """Check the encoded `value` that an honest member has fused from `reports`, by author."""
        agents = list(self.members.teams[slot[0]])
        if sorted(reports.items()) not in self.sections[slot]:
            self.sections[slot].append(sorted(reports.items()))
            check_fusion(agents, reports, value)
        self._origins.setdefault((slot, formats.compute_digest(value)), self.generations)
        # A liar may be in the section by a fraud proof, and so without a report.
        missing = (self.judges.keys() & agents) - reports.keys() - {agent}
        neighbours = {other for other in missing if self.members.are_linked(agent, other)}
        self._left_out[agent].setdefault(slot, neighbours)

    def check_pushes(self, agent, records, messages):
        """Check the `messages` of a step that writes `records`. Each is a receiver with bytes."""
        for record in records:
            if record[0] != CERTIFICATE_RECORD:
                continue
            slot, certificate = parse_record(record)
            for neighbour in self._left_out[agent].pop(slot, ()):
                sent = (cbor2.loads(message) for to, message in messages if to == neighbour)
                is_pushed = any(fields[CERTIFICATE_FIELD] == certificate for fields in sent)
                require(is_pushed, "Pushed certificates: a neighbour that was left out gets none")
                self.features.add("pushed certificate")

    def see_certificate(self, encoded):
        """Check a certificate that an honest member holds, and apply all blocks without a gap."""
        if encoded in self._encoded_certificates:
            return
        self._encoded_certificates.add(encoded)
        certificate, members = self._verify_certificate(encoded)
        slot = certificate.team, certificate.number
        self._note_decision(slot, certificate.digest)
        origin = self._origins.get((slot, certificate.digest))
        require(origin, "no honest member has fused a certified value")
        if origin[-1] != members:
            self.features.add(f"inherited block of version {origin[-1].version}")
        certificates = self.certificates[certificate.team]
        certificates.setdefault(certificate.number, certificate)
        ledgers = self.ledgers[certificate.team]
        while following := certificates.get(len(ledgers) - 1):
            ledgers.append(self._apply_slot(ledgers[-1], following))

    def _verify_certificate(self, encoded):
        for members in reversed(self.generations):
            try:
                return formats.verify_certificate(members, encoded), members
            except ValueError:
                continue
        raise Violation("an honest member holds a false certificate")

    def _apply_slot(self, ledger, certificate):
        header = certificate.header
        if header is None:
            self.features.add("void slot")
            return ledger
        generations = self._origins[(certificate.team, certificate.number), certificate.digest]
        following = ledger.apply_block(header, certificate.entries, generations)
        if header.marks:
            self.features.add("marked entry")
        checked = ledger.check_agenda(generations)
        groups = state_claims(checked, 1)
        verdicts = zip(groups, header.verdicts, strict=True)
        winners = [group for group, verdict in verdicts if verdict == COMMIT]
        if header.version == 1:
            losers = (spend for spend, own in zip(checked, groups, strict=True) if own in winners)
            self._grouped_out.update(spend.transfer.id for spend in losers)
        elif any(winners.count(group) > 1 for group in winners):
            self.features.add("two commits beside a bridge")
        return following

    # Users

    def check_results(self, slot, results):
        """Check what a member tells its users of a slot: entries, verdicts' words and receipts."""
        team, number = slot
        ledger = self.ledgers[team][number]
        certificate = self.certificates[team][number]
        expected = []
        if header := certificate.header:
            for place, entry in enumerate(ledger.agenda):
                if place not in ledger.marks:
                    expected.append((entry, VERDICT_WORDS[header.verdicts[place]]))
            expected += [(certificate.entries[place], "commit") for place in header.marks]
        told = [(entry, word) for entry, word, _ in results]
        require(sorted(told) == sorted(expected), "a user is told false verdicts")
        for (body, _), word, receipt in results:
            proved = receipt and prove_commit(receipt, self.generations)
            is_proved = bool(proved) and proved.id == formats.sha256(body)
            require(is_proved == (word == "commit"), "a commit lacks a true receipt")

    def see_forwarded(self, agent, message):
        """Check a message that an honest member's keeper sends."""
        kind, *fields = cbor2.loads(message)
        if kind == SIGNED_ENTRY and fields[0] == agent:
            period = fields[1]
            require(period >= self._periods.get(agent, 0), "Signed forwarding: a number falls")
            self._periods[agent] = period

    def check_settled(self, entry):
        """Check that an honest user's entry has committed, unless the rules excuse that."""
        transfer = formats.parse_transfer(entry[0])
        spend = self.ledgers[transfer.team][-1].check_entry(entry, self.generations)
        if isinstance(spend, Spend) and transfer.id not in self._grouped_out:
            agents = self.judges.keys() & self.members.teams[transfer.team]
            least = min(self._find_beliefs(agent, spend)[0] for agent in agents)
            require(least < CONVINCED, "a believed, valid payment without a rival never commits")

    def check_supply(self):
        """Check that each spent output was made by some team, and spent by only one."""
        spends = Counter(name for ledgers in self.ledgers.values() for name in ledgers[-1].spent)
        require(spends.keys() <= self._list_made().keys(), "mint: no team has made an input")
        require(max(spends.values(), default=0) < 2, "double spend: two teams spend one output")
        for *_, ledger in self.ledgers.values():
            if any(name[:32] not in ledger.commits for name in ledger.spent):
                self.features.add("coin of another team spent")

    def check_wallet(self, agent, coins):
        """Check a member's `coins` in its own teams, by id, once the swarm has come to rest."""
        teams = [team for team, agents in self.members.teams.items() if agent in agents]
        owned = {
            name: output
            for name, output in self._list_made().items()
            if output.owner == self.members.keys[agent]
            and output.team in teams
            and name not in self.ledgers[output.team][-1].spent
        }
        held = {name: output for name, output in coins.items() if output[-1] in teams}
        require(owned.keys() <= held.keys(), "a coin has not arrived")
        require(owned == held, "a wallet holds a false coin")

    def _list_made(self):
        return {
            transfer.id + bytes([place]): output
            for ledgers in self.ledgers.values()
            for transfer in ledgers[-1].commits.values()
            for place, output in enumerate(transfer.outputs)
        }


def parse_record(record):
    """Return the slot of a journal's record, as its team and number, and the record's body."""
    resource, number, body = cbor2.loads(record[33:])
    return (resource.removesuffix(formats.LEDGER_SUFFIX).decode(), number), body
