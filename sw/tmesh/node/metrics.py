"""Exporting a node's status as Prometheus metrics."""

import math
from collections.abc import Callable, Iterator
from typing import Any

from tmesh.node.network.addresses import split_address
from tmesh.support.errors import LinkError, ToolError
from tmesh.support.extras import suggest_install

try:
    from prometheus_client import CollectorRegistry, start_http_server
    from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
    from prometheus_client.registry import Collector
except ImportError as error:
    raise ToolError(f"metrics: missing: {suggest_install('metrics')}") from error

#: Each metric's name, its help text, and the function that reads it from `Node.status`.
GAUGES: dict[str, tuple[str, Callable[[dict[str, Any]], float]]] = {
    "tmesh_open_decisions": ("Decisions without a certificate", lambda s: len(s["open"])),
    "tmesh_excluded": ("Members with a fraud proof against them", lambda s: len(s["excluded"])),
    "tmesh_peers_answering": (
        "Other members that answer",
        lambda s: sum(peer["answers"] for peer in s["peers"].values()),
    ),
    "tmesh_quorum": ("Members that a decision needs", lambda s: s["quorum"]),
    "tmesh_reachable": (
        "Members in reach, directly or through relays, this one included",
        lambda s: s["reachable"],
    ),
    "tmesh_has_quorum": ("1 if a quorum is in reach, else 0", lambda s: s["has_quorum"]),
    "tmesh_device_down": (
        "1 while the device is absent or faulty, else 0",
        lambda s: s["device_problem"] is not None,
    ),
}
COUNTERS: dict[str, tuple[str, Callable[[dict[str, Any]], float]]] = {
    "tmesh_certificates": ("Final decisions", lambda s: s["certificates"]),
    "tmesh_decided": ("Decisions that users of this node waited for", lambda s: s["decided"]),
    "tmesh_decided_seconds": ("Time that they waited", lambda s: s["decided_seconds"]),
    "tmesh_certified_ticks": (
        "Ticks of streams with a certificate",
        lambda s: s.get("certified_ticks", 0),
    ),
    "tmesh_dropped_ticks": (
        "Ticks of streams without a certificate",
        lambda s: s.get("dropped_ticks", 0),
    ),
    "tmesh_refused": ("Messages, statements and votes that broke a rule", lambda s: s["refused"]),
    "tmesh_sent_bytes": ("Bytes of datagrams", lambda s: s["sent_bytes"]),
    "tmesh_device_jobs": ("Jobs that the device computed in full", lambda s: s["device_jobs"]),
}


#: The help texts of the gauges for each ledger, by their keys in the status.
LEDGER_GAUGES = {
    "height": "Backed blocks of a team's ledger",
    "lag": "Slots that the node knows of, and has yet to apply",
    "queue": "Transfers that wait at this node for a block",
    "halted": "1 if the node has stopped a ledger, else 0",
}

#: The help texts of the gauges for all ledgers together.
WALLET_GAUGES = {
    "is_rebuilding": "1 while the node migrates or rebuilds its ledger's file, else 0",
    "file_bytes": "Size of the ledger's file with its write-ahead log",
    "oldest_wait_seconds": "Time for which the oldest payment of this node has waited",
    "has_judge": "1 if the node has a judge, else 0",
}

#: The help texts of the counters for each member of a ledger.
MEMBER_COUNTERS = {
    "listed_bytes": "Bytes of the entries that a member has put into blocks",
    "invalid_entries": "Invalid entries that a member has put into blocks",
}


class _Figures(Collector):
    def __init__(self, status: Callable[[], dict[str, Any]]) -> None:
        self._status = status

    def collect(self) -> Iterator[Metric]:
        status = self._status()
        for family, figures in ((GaugeMetricFamily, GAUGES), (CounterMetricFamily, COUNTERS)):
            for name, (meaning, figure) in figures.items():
                yield family(name, meaning, value=figure(status))
        yield _collect_silences(status["peers"])
        yield _collect_fallbacks(status["fallbacks"])
        if "teams" in status:
            yield _collect_quorums(status["teams"])
        if "ledger" in status:
            yield from _collect_ledger(status["ledger"])


def _collect_ledger(ledger: dict[str, Any]) -> Iterator[Metric]:
    for key, meaning in LEDGER_GAUGES.items():
        gauge = GaugeMetricFamily(f"tmesh_ledger_{key}", meaning, labels=["team"])
        for prefix, state in ledger["teams"].items():
            gauge.add_metric([prefix], bool(state[key]) if key == "halted" else state[key])
        yield gauge
    for key, meaning in MEMBER_COUNTERS.items():
        counter = CounterMetricFamily(f"tmesh_ledger_{key}", meaning, labels=["team", "agent"])
        for prefix, state in ledger["teams"].items():
            for agent, figures in state["members"].items():
                counter.add_metric([prefix, agent], figures[key])
        yield counter
    verdicts = CounterMetricFamily("tmesh_ledger_verdicts", "Judged entries", labels=["verdict"])
    for verdict, count in ledger["verdicts"].items():
        verdicts.add_metric([verdict], count)
    yield verdicts
    for key, meaning in WALLET_GAUGES.items():
        yield GaugeMetricFamily(f"tmesh_ledger_{key}", meaning, ledger[key])
    failures = "Beliefs that the judge has failed to give in time"
    yield CounterMetricFamily("tmesh_ledger_judge_failures", failures, ledger["judge_failures"])
    yield GaugeMetricFamily("tmesh_ledger_forked", "Teams with a fork", len(ledger["forked"]))


def _collect_quorums(teams: dict[str, dict[str, Any]]) -> Metric:
    gauge = GaugeMetricFamily(
        "tmesh_team_has_quorum", "1 if a quorum of a team is in reach, else 0", labels=["team"]
    )
    for prefix, health in teams.items():
        gauge.add_metric([prefix], health["has_quorum"])
    return gauge


def _collect_fallbacks(fallbacks: dict[str, int]) -> Metric:
    counter = CounterMetricFamily(
        "tmesh_fallbacks", "Jobs that the host computed in the device's place", labels=["cause"]
    )
    for cause, count in fallbacks.items():
        counter.add_metric([cause], count)
    return counter


def _collect_silences(peers: dict[str, dict[str, Any]]) -> Metric:
    gauge = GaugeMetricFamily(
        "tmesh_peer_silent_seconds", "Time since a peer was last heard", labels=["peer"]
    )
    for number, peer in peers.items():
        # Infinity lets an alert on a threshold also fire for a peer that was never heard.
        seconds = peer["silent_seconds"]
        gauge.add_metric([number], math.inf if seconds is None else seconds)
    return gauge


def serve(address: str, status: Callable[[], dict[str, Any]]) -> Callable[[], None]:
    """Serve a node's status as Prometheus metrics, and return a function that stops the server.

    The HTTP server listens on `address`, given as ``HOST:PORT``. For each request, it calls
    `status` in another thread. That callback must return the node's current figures, in the dict
    that `Node.status` builds. Raises `LinkError` if the server cannot listen, as when the address
    is taken.
    """
    host, port = split_address(address)
    registry = CollectorRegistry()
    registry.register(_Figures(status))
    try:
        server, thread = start_http_server(port, host, registry)
    except OSError as error:
        raise LinkError(f"metrics: {address}: {error.strerror or error}") from None

    def stop() -> None:
        server.shutdown()
        server.server_close()
        thread.join()

    return stop
