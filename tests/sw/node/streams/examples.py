"""A stream's estimates and certificates with distinct fields, for tests without a node."""

import tmesh
from tmesh.consensus.streams import Estimate, StreamName, TickCertificate

PAD, EAST = StreamName.of("pad", 4), tmesh.fuse(["east"]).verdict


def make_estimate(number=17, count=0):
    return Estimate(PAD, number, count, 100.5, EAST, 3, 12.25, fresh=True, spread=(0.5,))


def make_certificate(number=17):
    return TickCertificate(PAD, 2, number, 12_250_000, EAST, 0b1011, bytes(192))
