"""The certified checkpoints of one stream, from which its ticks track."""

from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams.certificate import TickCertificate
from tmesh.consensus.streams.items import LIFE, Opening, Proposal, TickItem
from tmesh.fusion import Value


def is_acquisition(verdict: Value) -> bool:
    """Tell whether a value starts a new track, as a first map or in place of a failed track."""
    return bool(verdict.checkpoint) and not verdict.answer.tracked


class Checkpoints:
    """Holds the certificates of the last `LIFE` ticks whose values carry a checkpoint.

    The tick's number names a checkpoint. The number 0 stands for none, which every agent holds.
    """

    def __init__(self) -> None:
        self.certificates: dict[int, TickCertificate] = {}
        self.newest = 0
        #: Whether a certificate has come since the agent last looked at its deferred items.
        self.has_news = False

    def __contains__(self, number: int) -> bool:
        return not number or number in self.certificates

    def __getitem__(self, number: int) -> bytes:
        return self.certificates[number].verdict.checkpoint if number else b""

    def add(self, certificate: TickCertificate) -> None:
        """Keep a verified certificate whose value carries a checkpoint."""
        self.certificates[certificate.number] = certificate
        self.newest, self.has_news = max(self.certificates), True
        if len(self.certificates) > LIFE:
            del self.certificates[min(self.certificates)]

    def find_before(self, tick: int) -> int:
        """Return the number of the newest checkpoint that a tick can start from."""
        return max((number for number in self.certificates if number < tick), default=0)

    def is_superseded(self, tick: int, start: int, verdict: Value) -> bool:
        """Tell whether another track began between the checkpoint `start` and a tick's value."""
        newest = self.find_before(tick)
        return newest > start and self.certificates[newest].verdict.track != verdict.track

    def find_missing(self, item: TickItem) -> int:
        """Return the number of the checkpoint to fetch before an item counts, or 0.

        A proposal needs the checkpoint that it names. For an opening, a newer one will do.
        """
        if item.form == Form.OPENING:
            number = Opening.decode(item.body).checkpoint
            return number if number > self.newest else 0
        number = Proposal.decode(item.body).checkpoint if item.form == Form.PROPOSAL else 0
        return 0 if number in self else number
