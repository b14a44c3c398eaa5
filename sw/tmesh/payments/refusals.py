"""The causes for which a transfer does not commit, and the errors that tell them."""

import enum
import itertools

from tmesh.support.errors import TMeshError


class Cause(enum.StrEnum):
    """Why a transfer has not committed. The value is the name in JSON and in messages.

    The order matters: `is_invalid` holds for the causes before `RIVAL`.
    """

    # The entry is invalid. All members find the same cause.
    MALFORMED = "malformed"
    WRONG_TEAM = "wrong-team"
    UNKNOWN_TEAM = "unknown-team"
    ALREADY_COMMITTED = "already-committed"
    EXPIRED = "expired"
    REPEATED_INPUT = "repeated-input"
    UNKNOWN_INPUT = "unknown-input"
    SPENT_INPUT = "spent-input"
    FALSE_RECEIPT = "false-receipt"
    UNSIGNED = "unsigned"
    UNBALANCED = "unbalanced"
    FALSE_SIGNATURE = "false-signature"

    # It is valid, but its verdict is no commit.
    RIVAL = "rival"
    DISBELIEVED = "disbelieved"
    UNDECIDED = "undecided"

    # The node has not listed it.
    TOO_LONG = "too-long"
    QUEUE_FULL = "queue-full"
    HALTED = "halted"
    NO_FUNDS = "no-funds"
    AMBIGUOUS_ASSET = "ambiguous-asset"
    ID_REUSED = "id-reused"
    NO_PAD = "no-pad"
    HELD = "held"

    # A lease has committed, but gives no right.
    LAPSED = "lapsed"

    @property
    def meaning(self) -> str:
        """The cause in a phrase for users."""
        return _MEANINGS[self]

    @property
    def is_invalid(self) -> bool:
        """Whether a block has found the entry invalid, as all members do."""
        return self in _INVALID

    @property
    def is_permanent(self) -> bool:
        """Whether the transfer's own fields are at fault, so that no other proofs could help."""
        return self in (Cause.UNKNOWN_TEAM, Cause.REPEATED_INPUT)


_MEANINGS = {
    Cause.MALFORMED: "the transfer or its proofs break the format",
    Cause.WRONG_TEAM: "another team keeps the transfer or one of its inputs",
    Cause.UNKNOWN_TEAM: "the `team` of the transfer or of an output cannot keep it",
    Cause.ALREADY_COMMITTED: "the transfer has committed before",
    Cause.EXPIRED: "the ledger has passed the transfer's expiry",
    Cause.REPEATED_INPUT: "the transfer names an input twice",
    Cause.UNKNOWN_INPUT: "no committed transfer has made one of the inputs",
    Cause.SPENT_INPUT: "an input is spent, or has gone to another team",
    Cause.FALSE_RECEIPT: "the receipt of an input shows no commit",
    Cause.UNSIGNED: "the owner of an input has not signed",
    Cause.UNBALANCED: "an asset's inputs and outputs differ, and its issuer has not signed",
    Cause.FALSE_SIGNATURE: "a signature is false, or is for another swarm",
    Cause.RIVAL: "a rival came first in the block; in version 1, a rival's rival also counts",
    Cause.DISBELIEVED: "the members believe that the transfer should not commit",
    Cause.UNDECIDED: "the members' beliefs gave no verdict",
    Cause.TOO_LONG: "the transfer and its proofs do not fit one entry of a block",
    Cause.QUEUE_FULL: "the node's queue is full; try again later",
    Cause.HALTED: "the node has stopped this ledger",
    Cause.NO_FUNDS: "the balance is too low",
    Cause.AMBIGUOUS_ASSET: "a name alone means this node's own asset, and it holds only others'",
    Cause.ID_REUSED: "an earlier call had this id, and other arguments or another key",
    Cause.NO_PAD: "the issuer must have exactly one pad of this name in the team",
    Cause.HELD: "another member holds the pad",
    Cause.LAPSED: "the term has ended, or a release has begun, before the lease's receipt came",
}

_INVALID = frozenset(itertools.takewhile(lambda cause: cause != Cause.RIVAL, Cause))

_BAD_PROOFS = (Cause.FALSE_RECEIPT, Cause.UNSIGNED, Cause.UNBALANCED, Cause.FALSE_SIGNATURE)


class Refused(TMeshError):
    """A transfer has not committed, for the reason `cause`.

    If `may_commit` is true, anybody who has the transfer can list it again, until it expires or
    loses an input. After `pay` or `issue`, that holds only for the causes `halted` and `id-reused`.
    Their `id` is then that of the call whose transfer is in doubt. After `id-reused`, `committed`
    tells whether the earlier call with that id has paid. After `lapsed`, it is true.
    """

    def __init__(
        self,
        cause: Cause,
        detail: str = "",
        may_commit: bool = False,
        id: str | None = None,
        committed: bool = False,
    ) -> None:
        super().__init__(cause, detail, may_commit)
        self.id = id
        self.cause = cause
        self.detail = detail
        self.may_commit = may_commit
        self.committed = committed

    def __str__(self) -> str:
        parts = [f"{self.cause}: {self.cause.meaning}", self.detail]
        if self.may_commit and self.id is not None:
            parts.append(f"the transfer of the id {self.id} may still commit")
        elif self.may_commit:
            needs = " with the right proofs" if self.cause in _BAD_PROOFS else ""
            parts.append(f"it may still commit if anybody lists it again{needs}")
        return "; ".join(filter(None, parts))


class MayStillCommit(TMeshError, TimeoutError):
    """A call has ended without a verdict, since its time ran out or its node stopped.

    To learn the result, repeat `pay` or `issue` with the same `id`, or `submit` the same transfer.
    """

    def __init__(self, reason: str, id: str | None = None) -> None:
        super().__init__(reason)
        self.reason = reason
        self.id = id

    def __reduce__(self) -> tuple[type, tuple[str, str | None]]:
        return type(self), (self.reason, self.id)

    def __str__(self) -> str:
        remedy = "submit it again" if self.id is None else f"repeat the call with the id {self.id}"
        return f"{self.reason}; the transfer may still commit: {remedy}"
