"""The entries of `rule_checker`, and the judge of the ledger's promises on them.

The judge reads only the names in `ENTRIES`. It never looks at the signed transfers.
"""

import dataclasses
import functools

from tmesh.payments import Output, Transfer

from .bench import ALICE, BOB, ISSUER, SECRETS, credit
from .violation import require

#: The beliefs that a liar may state.
BELIEFS = (0, 0.5, 0.9, 1)

#: A transfer must commit if all honest witnesses believe this much.
CONVINCED = 0.55


@dataclasses.dataclass(frozen=True, eq=False)
class Entry:
    """A transfer with one set of proofs."""

    name: str
    #: The outputs that it spends. Without any, it claims its own name.
    inputs: tuple = ()
    #: The beliefs that honest members may state.
    beliefs: tuple = (1,)
    #: The keys that sign it, and whether those include all that must.
    signers: tuple = (ALICE,)
    is_authorised: bool = True

    @property
    def claims(self):
        return frozenset(self.inputs or [self.name])


ENTRIES = (
    Entry("payment", ("coin",)),
    Entry("payment", ("coin",), signers=(BOB,), is_authorised=False),
    Entry("issue", signers=(ISSUER,)),
    Entry("issue", signers=(ISSUER, BOB)),
    Entry("issue", signers=(BOB,), is_authorised=False),
    Entry("double spend", ("coin",)),
    Entry("child", ("payment's output",)),
    Entry("bridge", ("coin", "pad"), beliefs=(0,)),
    Entry("lease", ("pad",), beliefs=(0.9, 1)),
    Entry("disputed lease", ("pad",), beliefs=BELIEFS),
)


def sign_entries(swarm_id):
    """Return the issue of the coin and the pad, and the signed transfer of each entry."""
    funding = Transfer([], [credit(1), Output(ISSUER, "pad", 1)])
    coins = dict(zip(["coin", "pad"], funding.list_coins(), strict=True))
    signed = {}
    for entry in ENTRIES:
        spent = [coins[name] for name in entry.inputs]
        outputs = [coin.output for coin in spent] or [credit(1)]
        transfer = Transfer([coin.id for coin in spent], outputs, entry.name)
        coins[f"{entry.name}'s output"] = transfer.list_coins()[0]
        signed[entry] = transfer.sign(swarm_id, [SECRETS[key] for key in entry.signers])
    return funding.sign(swarm_id, [SECRETS[ISSUER]]), signed


def join_claims(entries):
    return frozenset().union(*(entry.claims for entry in entries))


@functools.cache
def is_valid(entry, commits):
    made = {"coin", "pad", *(f"{commit.name}'s output" for commit in commits)}
    is_unspent = made.issuperset(entry.inputs) and entry.claims.isdisjoint(join_claims(commits))
    return entry.is_authorised and is_unspent


def check_verdicts(commits, agenda, verdicts, outcomes, is_tolerated):
    """Return the entries of an agenda that a block commits, and check those that it refuses.

    `verdicts` and `outcomes` tell for each entry whether the block and the stages commit it.
    The promises on beliefs hold only if the number of liars `is_tolerated`.
    """
    chosen = []
    for entry, verdict, outcome in zip(agenda, verdicts, outcomes, strict=True):
        if verdict:
            is_believed = max(entry.beliefs) > 0.5 or not is_tolerated
            require(is_believed, "an entry commits that no honest member believes in")
            chosen.append(entry)
        elif is_valid(entry, commits) and entry.claims.isdisjoint(join_claims(chosen)):
            require(not outcome, "a refused entry aborts another")
            is_doubted = min(entry.beliefs) < CONVINCED or not is_tolerated
            require(is_doubted, "a block refuses a believed entry without a rival")
    return frozenset(chosen)


@functools.cache
def check_commits(commits, chosen, marked):
    """Return the commits after a block that commits the entries `chosen` and `marked`."""
    new = [*chosen, *marked]
    require(all(is_valid(entry, commits) for entry in new), "a block commits an invalid entry")
    claimed = sum(len(entry.claims) for entry in new)
    require(claimed == len(join_claims(new)), "a block commits two rivals")
    return commits.union(new)
