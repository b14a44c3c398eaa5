"""The lists that the ledger's calls return. Each also says how fresh it is."""

from collections.abc import Iterable, Mapping

from tmesh.payments.account import HistoryRow


class LedgerRows[RowT](list[RowT]):
    """A list of holdings, coins or payments.

    Attributes
    ----------
    heights
        The height of each ledger that the answer comes from, by its team's prefix.
    warnings
        A sentence for each ledger that may be stale. They also go to the logger ``tmesh.node``.
    """

    def __init__(
        self,
        rows: Iterable[RowT] = (),
        heights: Mapping[str, int] | None = None,
        warnings: Iterable[str] = (),
    ) -> None:
        super().__init__(rows)
        self.heights = dict(heights or {})
        self.warnings = list(warnings)


class HistoryPage(LedgerRows[HistoryRow]):
    """A `LedgerRows` of a history's rows. Its attribute `cursor` leads to the next page."""

    cursor: str
