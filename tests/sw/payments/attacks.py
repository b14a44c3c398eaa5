"""The transfers, reports and messages with which the liars of a schedule attack the ledgers."""

import dataclasses

import cbor2

from tmesh.consensus.sections.items import OPENINGS
from tmesh.fusion.blocks.agenda import MAX_ENTRY_BYTES, SignedTransfer
from tmesh.fusion.blocks.header import Tip
from tmesh.payments import Output, Transfer
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.payments.transfers import Proofs
from tmesh.simulation.adversaries.colluders import FalseWitness

from .oracle import DOUBTFUL, HOPELESS, PLAIN, SURE

REPORT_LIES = ("opens early", "false question", "false beliefs", "junk", "lists again", "forges")
REPORT_LIES += ("bridges", "vouches falsely", "lists rivals")
FORWARDING_LIES = ("floods", "replays", "false signer", "last period", "unsigned", "to one member")
LOG_LIES = ("silent", "gaps", "false numbers", "false items", "foreign items")

#: The bytes of junk in a report. The question and the other lies take the rest.
JUNK_BYTES = 48_000

MAX_VOUCHED = 16

#: More entries than a relay takes from one signer in a period.
FLOOD_ENTRIES = 26

#: The curve's neutral point as a key, and a signature that OpenSSL accepts for it on any message.
WEAK_KEY = (1).to_bytes(32, "little")
WEAK_SIGNATURE = WEAK_KEY + bytes(32)


class Whisperer(FalseWitness):
    """A liar that shows each report, and so its entries, to one member. It draws that by slot."""

    def forge(self, to, slot, item):
        is_hidden = item.topic == OPENINGS and to != slot.id[0] % len(self.genesis.keys)
        return None if is_hidden else item.body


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
        self.spent = set()
        #: The signed messages with entries that the liars have heard.
        self.overheard = []

    def note_result(self, team, result):
        if result.receipt and result.receipt.id not in (known.id for known in self.receipts):
            self.receipts.append(result.receipt)
            self.spent.update(result.receipt.transfer.inputs)
            for coin in result.receipt.transfer.list_coins():
                self.coins[coin.output.team][coin] = result.receipt
        if result.transfer:
            self.judged[team][result.entry] = None

    def sign(self, team, inputs, outputs, keys, receipts=(), memo=PLAIN, **fields):
        transfer = Transfer(inputs, outputs, memo, nonce=self.rng.getrandbits(64), team=team)
        secrets = [self.secrets[key] for key in keys if key]
        return transfer._replace(**fields).sign(self.roster.swarm_id, secrets, receipts)

    def issue(self, team, issuer, target):
        """Issue two coins, and sometimes a lease, which has no owner."""
        outputs = [Output(issuer, "credit", 1000, issuer, kept_by) for kept_by in (target, team)]
        if self.rng.random() < 0.3:
            outputs.append(Output(issuer, "pad", 1, b"", team))
        return self.sign(team, [], outputs, [issuer])

    def draw_coin(self, team):
        """Draw any coin that a team has ever kept. Recent ones and imports are more likely."""
        coins = list(self.coins[team].items())
        imports = [(coin, receipt) for coin, receipt in coins if receipt.transfer.team != team]
        return self.rng.choice(self.rng.choice([coins, coins[-3:], imports or coins]))

    def spend(self, *coins, memo=None):
        """Have the true owners of a team's coins pay them to anybody, even if they are spent."""
        rng = self.rng
        team = coins[0].output.team
        payee = rng.choice(list(self.secrets))
        target = rng.choice(self.roster.list_teams(payee) or [team])
        paid = [coin.output._replace(owner=payee, team=target) for coin in coins]
        owners = dict.fromkeys(coin.output.owner for coin in coins)
        makers = (self.coins[team][coin] for coin in coins)
        receipts = dict.fromkeys(maker.encoded for maker in makers if maker.transfer.team != team)
        memo = memo or rng.choice([PLAIN, PLAIN, SURE, DOUBTFUL, HOPELESS])
        return self.sign(team, [coin.id for coin in coins], paid, owners, list(receipts), memo)

    def list_unspent(self, team):
        return [coin for coin in self.coins[team] if coin.id not in self.spent]

    def sign_plain_payment(self, team):
        """Spend an owned coin that no earlier call has spent, or issue coins if none is left."""
        if coins := [coin for coin in self.list_unspent(team) if coin.output.owner]:
            self.spent.add(coins[-1].id)
            return self.spend(coins[-1], memo=PLAIN)
        return self.issue(team, next(iter(self.secrets)), team)

    def build_bridge(self, team):
        """Return spends of two coins, and a disbelieved spend of both, in any order."""
        unspent = self.list_unspent(team)
        if len(unspent) < 2:
            return []
        coins = self.rng.sample(unspent, 2)
        entries = [self.spend(coin, memo=SURE) for coin in coins]
        entries.insert(self.rng.randrange(3), self.spend(*coins, memo=HOPELESS))
        return entries

    def list_rivals(self, team, entries):
        """Return two plain spends of one coin, which one of the `entries` spends if possible."""
        bodies = b"".join(entry.body for entry in entries)
        unspent = self.list_unspent(team)
        coins = [coin for coin in unspent if coin.id in bodies] or unspent
        if not coins:
            return []
        coin = self.rng.choice(coins)
        return [self.spend(coin, memo=PLAIN) for _ in range(2)]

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
        honest = self.spend(coin)
        weak = Transfer([], [loot._replace(issuer=WEAK_KEY)], team=team)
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
            [honest, self.spend(coin)],
            [SignedTransfer(weak.encode(), Proofs({WEAK_KEY: WEAK_SIGNATURE}).encode())],
            [pad_proofs(honest, 1), honest],
        ]
        return [entry for attempt in rng.sample(attempts, 3) for entry in attempt]

    def falsify_report(self, true, team, liar, lies, heard):
        """Return a liar's report, with some of its `lies`. It has `heard` of some open entries."""
        rng = self.rng
        told = {lie for lie in lies if rng.random() < 0.7}
        entries = list(true.entries[:4])
        if "forges" in told:
            entries += self.forge(team, liar)
        if "bridges" in told:
            entries += self.build_bridge(team)
        if "lists rivals" in told:
            entries += self.list_rivals(team, heard)
        if "lists again" in told:
            judged = self.judged[rng.choice([team, *self.roster.prefixes])]
            short = [entry for entry in judged if entry.size < 1500]
            entries += rng.sample(short, min(2, len(short)))
        if "junk" in told:
            size = rng.choice([1500, MAX_ENTRY_BYTES - 4])
            room = JUNK_BYTES - sum(entry.size for entry in entries)
            entries += [SignedTransfer(rng.randbytes(size), b"") for _ in range(room // size)]
        false = true._replace(entries=tuple(entries))
        if "vouches falsely" in told and true.version == 2:
            leaves = list(dict.fromkeys(entry.leaf for entry in [*entries, *heard]))
            count = min(MAX_VOUCHED, rng.choice([len(leaves), len(leaves) // 2]))
            false = false._replace(vouched=tuple(rng.sample(leaves, count)))
        if "false beliefs" in told:
            false = false._replace(beliefs=[rng.choice([0, 0.5, 1]) for _ in true.claims])
        return self._falsify_question(false) if "false question" in told else false

    def _falsify_question(self, report):
        count = len(report.claims)
        first = 1 if report.version == 1 else 0
        questions = [
            report._replace(claims=[(first + n,) for n in range(count)], beliefs=count * [1]),
            report._replace(claims=count * [()]),
            report._replace(tip=report.tip._replace(height=report.tip.height + 1)),
            report._replace(tip=Tip(), claims=[], beliefs=[]),
        ]
        return self.rng.choice(questions)

    def abuse_forwarding(self, signer, period, entries, lie):
        """Return the messages by which a liar forwards `entries` in version 2, and abuses that."""
        rng = self.rng
        author = signer.author
        if lie == "replays":
            return rng.sample(self.overheard, min(FLOOD_ENTRIES, len(self.overheard)))
        if lie == "unsigned":
            return [encode_message(LedgerMessage.ENTRY, 0, *entry) for entry in entries]
        if lie == "floods":
            team = rng.choice(self.roster.prefixes)
            nonces = (rng.getrandbits(64) for _ in range(FLOOD_ENTRIES))
            junk = (Transfer([bytes(33)], nonce=nonce, team=team) for nonce in nonces)
            entries = [*entries, *(transfer.sign(self.roster.swarm_id, []) for transfer in junk)]
        if lie in ("false signer", "last period"):
            period = 2**64 - 1  # a relay that believes it drops all later messages of the author
        if lie == "false signer":
            author = rng.randrange(len(self.roster.genesis.keys))
        return [sign_forwarded(signer, author, period, entry) for entry in entries]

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


def sign_forwarded(signer, author, period, entry):
    fields = LedgerMessage.SIGNED_ENTRY, author, period, *entry
    return encode_message(*fields, signer.sign(b"tmesh forwarding 1" + encode_message(*fields)))


def pad_proofs(entry, size):
    """Return another entry for the same transfer, with a needless receipt of `size` bytes."""
    proofs = Proofs.decode(entry.proofs)
    return entry._replace(proofs=proofs._replace(receipts=[*proofs.receipts, bytes(size)]).encode())


def flip_bit(data, rng):
    flipped = bytearray(data)
    flipped[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
    return bytes(flipped)
