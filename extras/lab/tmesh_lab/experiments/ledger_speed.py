"""The rate, latency and disk writes of the ledger among four node processes that share one core."""

import statistics
import time
from collections.abc import Collection, Iterable, Iterator, Sequence

from tmesh_lab.experiments import etcd
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.ledger_bench import NODES, LedgerBench, open_bench
from tmesh_lab.experiments.ledger_cases import (
    CallGroup,
    JoinGroup,
    list_disk_groups,
    list_join_groups,
    list_timed_groups,
    select_names,
)
from tmesh_lab.experiments.ledger_swarm import sample_signature_checks

#: The seconds for which signature checks are sampled on an idle core.
_IDLE_SAMPLING = 1.5

_ETCD, _CHECKS = "etcd, writes", "signature checks"

_EMPTY_ROW: Row = dict.fromkeys(
    ("case", "a second", "median, ms", "CPU, µs", "CPU, checks", "start, s", "memory, MB"), "–"
)


def measure_ledger(blocks: int, only: Sequence[str] = ()) -> Iterator[Row]:
    """Yield a row for each case, or for those that `only` selects: times, bytes, and joins."""
    timed = list(list_timed_groups(blocks))
    others: list[CallGroup | JoinGroup] = [*list_disk_groups(blocks), *list_join_groups(blocks)]
    names = [name for groups in (timed, others) for group in groups for name in group.cases]
    wanted = select_names([*names, _ETCD, _CHECKS], only)
    with open_bench() as bench:
        yield from (_EMPTY_ROW | row for row in _measure_groups(bench, timed, wanted))
        if _ETCD in wanted and etcd.has_load_tool():
            rate = etcd.measure_rate(NODES, next(bench.ports), bench.leave_core)
            yield _EMPTY_ROW | {"case": _ETCD, "a second": rate}
        if _CHECKS in wanted:
            with sample_signature_checks() as checks:
                time.sleep(_IDLE_SAMPLING)
            check = statistics.mean(checks)
            yield _EMPTY_ROW | {"case": _CHECKS, "a second": 1 / check, "CPU, µs": 1e6 * check}
        yield from _measure_groups(bench, others, wanted)


def _measure_groups(
    bench: LedgerBench, groups: Iterable[CallGroup | JoinGroup], wanted: Collection[str]
) -> Iterator[Row]:
    for group in groups:
        if names := [name for name in group.cases if name in wanted]:
            with group.open(bench, None) as measure:
                yield from map(measure, names)
