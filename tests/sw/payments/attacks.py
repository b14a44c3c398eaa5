"""The transfers, reports and logs with which the liars of a schedule attack the ledgers."""

import dataclasses

import cbor2

from tmesh.fusion.blocks.agenda import MAX_ENTRY_BYTES, SignedTransfer
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence
from tmesh.payments import Output, Transfer
from tmesh.payments.logs import LedgerMessage
from tmesh.payments.transfers import Proofs

from .oracle import DOUBTFUL, HOPELESS, SURE

REPORT_LIES = ("opens early", "false question", "false beliefs", "junk", "lists again", "forges")
LOG_LIES = ("silent", "gaps", "false numbers", "false items", "foreign items")

#: The bytes of junk in a report. The question and the other lies take the rest.
JUNK_BYTES = 48_000


class Market:
    """The public history of a swarm, and all owners' keys, since any owner may try to cheat."""

    def __init__(self, roster, signers, rng):
        self.roster = roster
        self.rng = rng
        self.secrets = {signer.public: signer.secret for signer in signers}
        #: By team: all entries that were judged, and all coins that it ever kept, with receipts.
        self.judged = {team: {} for team in roster.prefixes}
        self.coins = {team: {} for team in roster.prefixes}
        self.receipts = []

    def note_result(self, team, result):
        if result.receipt and result.receipt.id not in (known.id for known in self.receipts):
            self.receipts.append(result.receipt)
            for coin in result.receipt.transfer.list_coins():
                self.coins[coin.output.team][coin] = result.receipt
        if result.transfer:
            self.judged[team][result.entry] = None

    def sign(self, team, inputs, outputs, keys, receipts=(), memo=SURE, **fields):
        transfer = Transfer(inputs, outputs, memo, nonce=self.rng.getrandbits(64), team=team)
        secrets = [self.secrets[key] for key in keys if key]
        return transfer._replace(**fields).sign(self.roster.swarm_id, secrets, receipts)

    def issue(self, team, issuer, target):
        """Issue a coin, and sometimes a lease, which has no owner."""
        outputs = [Output(issuer, "credit", 1000, issuer, target)]
        if self.rng.random() < 0.2:
            outputs.append(Output(issuer, "pad", 1, b"", team))
        return self.sign(team, [], outputs, [issuer])

    def draw_coin(self, team):
        """Draw any coin that a team has ever kept. Recent ones and imports are more likely."""
        coins = list(self.coins[team].items())
        imports = [(coin, receipt) for coin, receipt in coins if receipt.transfer.team != team]
        return self.rng.choice(self.rng.choice([coins, coins[-3:], imports or coins]))

    def spend(self, coin, receipt):
        """Have a coin's true owner pay it to anybody, whether it is spent or not."""
        rng = self.rng
        team = coin.output.team
        payee = rng.choice(list(self.secrets))
        paid = coin.output._replace(owner=payee, team=rng.choice(self.roster.list_teams(payee)))
        receipts = [receipt.encoded] if receipt.transfer.team != team else []
        memo = rng.choice([SURE, SURE, DOUBTFUL, HOPELESS])
        return self.sign(team, [coin.id], [paid], [coin.output.owner], receipts, memo)

    def forge(self, team, liar):
        """Return a few entries by which the key `liar` tries to gain, or to harm others."""
        rng = self.rng
        source = rng.choice([team, team, *self.roster.prefixes])
        if not self.coins[source]:
            return [self.issue(team, liar, rng.choice(self.roster.prefixes))]
        coin, receipt = self.draw_coin(source)
        owner = coin.output.owner
        loot = coin.output._replace(owner=liar, team=team)
        double = loot._replace(amount=2 * loot.amount)
        proof = [receipt.encoded]
        unsigned = self.sign(team, [coin.id], [loot], [liar], proof)
        signature = Proofs.decode(unsigned.proofs).signatures[liar]
        invented = Transfer([], [double], team=rng.choice(self.roster.prefixes))
        false_proof = [dataclasses.replace(receipt, body=invented.encode()).encoded]
        honest = self.spend(coin, receipt)
        attempts = [
            [unsigned],
            [unsigned._replace(proofs=Proofs({owner or liar: signature}, proof).encode())],
            [self.sign(team, [], [loot], [liar])],
            [self.sign(team, [coin.id], [double], [owner], proof)],
            [self.sign(team, [coin.id, coin.id], [double], [owner], proof)],
            [self.sign(team, [coin.id], [loot], [owner], proof)],
            [self.sign(team, [coin.id], [loot], [owner], proof, expiry=rng.randrange(12))],
            [self.sign(team, [coin.id], [loot._replace(team="nowhere")], [owner], proof)],
            [self.sign(team, [invented.id + b"\0"], [double], [liar], false_proof)],
            [honest, self.spend(coin, receipt)],
            [pad_proofs(honest, 1), honest],
        ]
        return [entry for attempt in rng.sample(attempts, 3) for entry in attempt]

    def falsify_report(self, true, team, liar, lies):
        """Return a liar's report, with some of its `lies`."""
        rng = self.rng
        told = {lie for lie in lies if rng.random() < 0.7}
        entries = list(true.entries[:4])
        if "forges" in told:
            entries += self.forge(team, liar)
        if "lists again" in told:
            judged = self.judged[rng.choice([team, *self.roster.prefixes])]
            short = [entry for entry in judged if entry.size < 1500]
            entries += rng.sample(short, min(2, len(short)))
        if "junk" in told:
            size = rng.choice([1500, MAX_ENTRY_BYTES - 4])
            room = JUNK_BYTES - sum(entry.size for entry in entries)
            entries += [SignedTransfer(rng.randbytes(size), b"") for _ in range(room // size)]
        false = true._replace(entries=tuple(entries))
        if "false beliefs" in told:
            false = false._replace(beliefs=[rng.choice([0, 0.5, 1]) for _ in true.claims])
        return self._falsify_question(false) if "false question" in told else false

    def _falsify_question(self, report):
        count = len(report.claims)
        questions = [
            report._replace(claims=[(1 + n,) for n in range(count)], beliefs=count * [1]),
            report._replace(claims=count * [()]),
            report._replace(tip=report.tip._replace(height=report.tip.height + 1)),
            BlockEvidence(Tip(), [], [], report.entries),
        ]
        return self.rng.choice(questions)

    def falsify_log(self, message, lie):
        """Return what a liar sends in place of a keeper's `message`, or None."""
        rng = self.rng
        kind, *fields = cbor2.loads(message)
        if kind == LedgerMessage.HEADS and lie != "gaps":
            for head in fields:
                head[2] += rng.choice([0, 1, 2, 1000])
        elif kind == LedgerMessage.ITEMS:
            items = fields[5]
            if lie == "silent":
                return None
            if lie == "gaps":
                fields[4] += 1
                del items[:1]
            elif lie == "false numbers":
                fields[2] = rng.choice([0, fields[2], 1000])
                fields[4] = rng.choice([0, 1, 999])
                rng.shuffle(items)
            elif lie == "false items":
                fields[5] = [flip_bit(item, rng) for item in items]
            elif self.receipts:
                fields[5] = [rng.choice(self.receipts).encoded, *items]
        return cbor2.dumps([kind, *fields])


def pad_proofs(entry, size):
    """Return another entry for the same transfer, with a needless receipt of `size` bytes."""
    proofs = Proofs.decode(entry.proofs)
    return entry._replace(proofs=proofs._replace(receipts=[*proofs.receipts, bytes(size)]).encode())


def flip_bit(data, rng):
    flipped = bytearray(data)
    flipped[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
    return bytes(flipped)
