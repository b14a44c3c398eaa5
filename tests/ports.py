"""Runs of free UDP ports on loopback, for testnets and DDS domains."""

import contextlib
import random
import socket
from collections.abc import Sequence

#: DDS gives each domain a block of ports.
DDS_BASE_PORT, DDS_DOMAIN_PORTS = 7400, 250


def find_free_ports(count: int, candidates: Sequence[int] = range(26_000, 32_000, 10)) -> int:
    """Return the first of `count` consecutive free ports."""
    for first in random.SystemRandom().sample(candidates, len(candidates)):
        with contextlib.suppress(OSError):
            for port in range(first, first + count):
                with socket.socket(type=socket.SOCK_DGRAM) as probe:
                    probe.bind(("127.0.0.1", port))
            return first
    raise OSError(f"no {count} consecutive ports are free")


def find_free_domain() -> int:
    """Return a domain whose ports are all free, so that its discovery reaches no other program."""
    domains = {DDS_BASE_PORT + DDS_DOMAIN_PORTS * domain: domain for domain in range(20, 70)}
    return domains[find_free_ports(DDS_DOMAIN_PORTS, list(domains))]
