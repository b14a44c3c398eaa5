"""Judges ledgers by the bytes that honest members sign and store. It imports nothing of T-MESH.

It replays each team's blocks by its own reading of the rules. A transfer's memo tells it what
honest members believe: all favour `SURE`, and all oppose `HOPELESS`.
"""

import contextlib
from collections import Counter, defaultdict

import cbor2

from . import formats
from .formats import ABORT, COMMIT, Tip

SURE, DOUBTFUL, HOPELESS = "sure", "doubtful", "hopeless"

ITEM_RECORD, CERTIFICATE_RECORD = 18, 21
OPENING = 3


class Violation(Exception):
    """A broken promise."""


class Invalid(Exception):
    """The reason for which a block must not commit an entry."""


def require(holds, complaint):
    if not holds:
        raise Violation(complaint)


def demand(holds, reason):
    if not holds:
        raise Invalid(reason)


class Book:
    """One team's ledger."""

    def __init__(self, members, team):
        self.members = members
        self.team = team
        self.tip = Tip()
        self.agenda = []
        self.outputs = {}
        self.spent = set()
        self.commits = {}
        self.imported = set()
        #: By the slot's number: the true tip and groups, and each entry's verdict.
        self.questions = {}
        self.verdicts = {}

    def apply(self, certificate):
        checked = self.note_question(certificate.number)
        if (header := certificate.header) is None:
            return
        require(header.parent == self.tip, "fork: a block does not continue the last one")
        groups = self.questions[certificate.number][1]
        taken = set()
        for transfer, group, verdict in zip(checked, groups, header.verdicts, strict=True):
            if verdict == COMMIT:
                require(group, f"{transfer}")
                self._commit(transfer)
            if not group or group in taken:
                require(verdict == ABORT, "an invalid entry or a later rival is not aborted")
            elif transfer.memo == SURE:
                require(verdict == COMMIT, "a transfer that all believe in is refused")
            elif transfer.memo == HOPELESS:
                require(verdict == ABORT, "a transfer that nobody believes in is not aborted")
            if verdict == COMMIT:
                taken.add(group)
        self.verdicts[certificate.number] = dict(zip(self.agenda, header.verdicts, strict=True))
        self.tip = Tip(self.tip.height + 1, header.digest, header.root, header.size)
        self.agenda = certificate.entries

    def note_question(self, number):
        """Return each entry's transfer or the reason against it, and remember their groups."""
        checked = []
        for entry in self.agenda:
            try:
                checked.append(self._check_entry(*entry))
            except (Invalid, ValueError) as reason:
                checked.append(reason)
        self.questions[number] = self.tip, group_rivals(checked)
        return checked

    def _check_entry(self, body, proofs):
        transfer = formats.parse_transfer(body)
        signatures, receipts = formats.parse_proofs(proofs)
        demand(transfer.team == self.team, "double spend: the transfer is for another team")
        demand(transfer.id not in self.commits, "double spend: the transfer commits again")
        demand(len(set(transfer.inputs)) == len(transfer.inputs), "mint: an input counts twice")
        demand(transfer.expiry > self.tip.height, "the transfer has expired")
        demand(all(out.team in self.members.teams for out in transfer.outputs), "no such team")
        message = self.members.id + b"tmesh transfer 1" + transfer.id

        def has_signed(key):
            return key in signatures and formats.is_signed(key, message, signatures[key])

        sums = Counter()
        for name in transfer.inputs:
            demand(name not in self.spent, "double spend: an input is spent")
            output = self.outputs.get(name) or self._find_import(name, receipts)
            demand(not output.owner or has_signed(output.owner), "theft: the owner has not signed")
            sums[output.issuer, output.asset] += output.amount
        for output in transfer.outputs:
            sums[output.issuer, output.asset] -= output.amount
        for (issuer, _), surplus in sums.items():
            demand(not surplus or has_signed(issuer), "mint: the issuer has not signed")
        return transfer

    def _find_import(self, name, receipts):
        for receipt in receipts:
            with contextlib.suppress(ValueError):
                maker = formats.verify_receipt(self.members, receipt)
                if maker.id == name[:32] and name[32] < len(maker.outputs):
                    output = maker.outputs[name[32]]
                    demand(output.team == self.team, "double spend: another team keeps an input")
                    return output
        raise Invalid("mint: nothing proves an input")

    def _commit(self, transfer):
        require(transfer.id not in self.commits, "double spend: a block commits a transfer twice")
        require(self.spent.isdisjoint(transfer.inputs), "double spend: a block commits two rivals")
        self.commits[transfer.id] = transfer
        self.spent.update(transfer.inputs)
        self.imported.update(name for name in transfer.inputs if name not in self.outputs)
        for place, output in enumerate(transfer.outputs):
            if output.team == self.team:
                self.outputs[transfer.id + bytes([place])] = output


def group_rivals(checked):
    """Return 0 for an invalid entry, and else 1 + the place of its group's first entry."""
    components = []
    for place, transfer in enumerate(checked):
        if not isinstance(transfer, Exception):
            places = {place}
            claims = {transfer.id, *transfer.inputs}
            for rival in [each for each in components if each[1] & claims]:
                components.remove(rival)
                places |= rival[0]
                claims |= rival[1]
            components.append((places, claims))
    groups = {place: 1 + min(places) for places, _ in components for place in places}
    return [groups.get(place, 0) for place in range(len(checked))]


class Oracle:
    """Watches the honest members of the swarm with an encoded genesis."""

    def __init__(self, genesis):
        self.members = formats.parse_genesis(genesis)
        self.books = {team: Book(self.members, team) for team in self.members.teams}
        self.certificates = defaultdict(dict)
        self._seen = set()
        self._reports = defaultdict(dict)
        self._told = []

    def see_record(self, agent, record):
        """Check a record that an honest member writes to its journal."""
        resource, number, body = cbor2.loads(record[33:])
        if record[0] == CERTIFICATE_RECORD:
            self.see_certificate(body)
        elif record[0] == ITEM_RECORD:
            ((form, _, report, _, _),) = cbor2.loads(body)
            if form == OPENING:
                require(report, "an honest member abstains")
                team = resource.removesuffix(formats.LEDGER_SUFFIX).decode()
                signed = self._reports[team, number].setdefault(agent, report)
                require(signed == report, "an honest member signs two reports")

    def see_certificate(self, encoded):
        """Check a certificate that an honest member holds."""
        if encoded not in self._seen:
            self._seen.add(encoded)
            try:
                certificate = formats.verify_certificate(self.members, encoded)
            except ValueError as error:
                raise Violation(f"an honest member holds a false certificate: {error}") from None
            first = self.certificates[certificate.team].setdefault(certificate.number, certificate)
            require(first.digest == certificate.digest, "fork: a slot has two values")

    def see_verdict(self, team, number, entry, receipt):
        """Note a verdict that an honest member tells its user. Only a commit has a `receipt`."""
        self._told.append((team, number, entry, receipt))

    def replay(self):
        """Check all blocks, the honest reports and the verdicts that users were told."""
        for team, book in self.books.items():
            certificates = self.certificates[team]
            for number in range(len(certificates)):
                require(number in certificates, "a slot is skipped")
                book.apply(certificates[number])
            book.note_question(len(certificates))
        for (team, number), reports in self._reports.items():
            question = self.books[team].questions.get(number)
            for report in map(formats.parse_report, reports.values()):
                groups = [sum(claims) for claims in report.claims]
                require((report.tip, groups) == question, "an honest question is false")
        for team, number, entry, receipt in self._told:
            verdict = self.books[team].verdicts[number][entry]
            require((verdict == COMMIT) == bool(receipt), "a user is told a false verdict")
            if receipt:
                proved = formats.verify_receipt(self.members, receipt)
                require(proved.id == formats.sha256(entry[0]), "a receipt is of another transfer")
        made = self._list_made()
        spends = Counter(name for book in self.books.values() for name in book.spent)
        require(spends.keys() <= made.keys(), "mint: no team has made an input")
        require(max(spends.values(), default=0) < 2, "double spend: two teams spend one output")

    def check_wallet(self, agent, coins):
        """Check a member's `coins` in its own teams, by id, once the swarm has come to rest."""
        teams = [team for team, agents in self.members.teams.items() if agent in agents]
        owned = {
            name: output
            for name, output in self._list_made().items()
            if output.owner == self.members.keys[agent]
            and output.team in teams
            and name not in self.books[output.team].spent
        }
        held = {name: output for name, output in coins.items() if output[-1] in teams}
        require(owned.keys() <= held.keys(), "a coin has not arrived")
        require(owned == held, "a wallet holds a false coin")

    def _list_made(self):
        return {
            transfer.id + bytes([place]): output
            for book in self.books.values()
            for transfer in book.commits.values()
            for place, output in enumerate(transfer.outputs)
        }
