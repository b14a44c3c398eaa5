"""A change of members or rules in a `LedgerSwarm`, after the model of `tmesh.node.handover`.

All old agents stop at once, and seal their last blocks and their locks. Each new member gets a new
keeper and agent on its old disk. It votes once it has a quorum of seals, and their blocks.
"""

from collections import defaultdict

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.consensus.wire import KeySet, Signer
from tmesh.payments.roster import SwarmRoster, find_team

from .harness import Disk, LedgerSwarm


class Heritage:
    """One member's mandate after a handover: that of its keeper, and the old members' seals."""

    def __init__(self, host, old_teams):
        self._host = host
        self._old_teams = old_teams
        self._authors = set()
        self._locks = defaultdict(list)
        #: By team: the highest certificate in the seals.
        self._last_blocks = {}

    def __getattr__(self, name):
        return getattr(self._host.keeper, name)

    def add_seal(self, author, quorums):
        """Store the certificates and locks that an old member has sealed."""
        self._authors.add(author)
        for quorum in quorums:
            if not quorum.final:
                self._locks[quorum.slot].append(quorum)
                continue
            team = find_team(quorum.slot)
            known = self._last_blocks.get(team, quorum)
            self._last_blocks[team] = max(known, quorum, key=lambda block: block.slot.number)

    def hand_blocks_to_keeper(self):
        for team, block in self._last_blocks.items():
            if team in self._host.keeper.replicas:
                self._host.keeper.add_certificate(block)

    def admits_slot(self, slot):
        keeper = self._host.keeper
        team = find_team(slot)
        if not keeper.admits_slot(slot) or team is None:
            return False
        block = self._last_blocks.get(team)
        if block and keeper.replicas[team].state.slot.number <= block.slot.number:
            return False
        old = self._old_teams[team]
        return sum(old.members >> author & 1 for author in self._authors) >= old.quorum

    def find_inherited(self, slot):
        lock = max(self._locks.get(slot, ()), key=lambda lock: lock.epoch, default=None)
        return lock and lock.verdict


class ChangingSwarm(LedgerSwarm):
    """Members with ledgers, whose swarm file can be replaced once."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.heritages = {}

    def find_mandate(self, number):
        return self.heritages.get(number) or super().find_mandate(number)

    def seal(self, number):
        """Return a member's locks, and its last certificate of each ledger."""
        host = self.hosts[number]
        host.keeper.store.commit()
        entries = map(JournalEntry.decode, host.records)
        sealed = (each for each in entries if each.content in (Content.LOCK, Content.CERTIFICATE))
        quorums = [SlotCertificate.decode(entry.body) for entry in sealed]
        for replica in host.keeper.replicas.values():
            if count := replica.state.store.count_certified():
                quorums.append(replica.state.load_certificate(count - 1))
        return quorums

    def replace_genesis(self, secrets, ledger):
        """Give agent a the key `secrets[a]`, and restart all hosts under the rule `ledger`.

        A member's disk follows its key, and a new key starts with an empty disk. Teams and links
        keep their agents' numbers.
        """
        old = self.genesis
        old_teams = self.roster.teams
        disks = {signer.secret: self.hosts[signer.author].disk for signer in self.signers}
        keys = KeySet.of([Signer(agent, secret) for agent, secret in enumerate(secrets)])
        rules = type(old.sections).model_validate(old.sections.model_dump() | {"ledger": ledger})
        self.genesis = Genesis(keys, old.faults, old.links, previous=old.id, sections=rules)
        self.roster = SwarmRoster([old, self.genesis])
        self.signers = [self.genesis.signer(agent, secret) for agent, secret in enumerate(secrets)]
        for agent, secret in enumerate(secrets):
            self.hosts[agent].disk = disks.pop(secret, None) or Disk()
        for disk in disks.values():
            disk.connection.close()
        for number, host in self.hosts.items():
            host.records = []
            self.heritages[number] = Heritage(host, old_teams)
        for number in self.hosts:
            self.restart_agent(number)

    def deliver_seal(self, number, author, quorums):
        self.heritages[number].add_seal(author, quorums)
        self.plan_step(number)

    def _step(self, number):
        if number in self.heritages:
            self.heritages[number].hand_blocks_to_keeper()
        super()._step(number)
