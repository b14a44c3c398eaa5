"""The reports for a full block with distinct beliefs, whose digest is the same on all devices."""

import hashlib

from tmesh.fusion import encode_evidence
from tmesh.fusion.blocks.agenda import MAX_ENTRIES, SignedTransfer
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence

WITNESSES = 4


def draw_bytes(label, size):
    """Return bytes that depend on no library's random numbers."""
    return hashlib.shake_128(label.encode()).digest(size)


def build_evidence():
    """Return each witness's evidence. Many votes are close, and some entries invalid or rivals."""
    tip = Tip(7, draw_bytes("digest", 32), draw_bytes("root", 32), MAX_ENTRIES)
    groups = [place + (place % 16 != 15) if place % 64 != 8 else 0 for place in range(tip.size)]
    claims = [(group,) if group else () for group in groups]
    evidence = []
    for author in range(WITNESSES):
        leanings = [int.from_bytes(draw_bytes(f"{author} {i}", 2)) - 2**15 for i in range(tip.size)]
        beliefs = [0.5 + (leaning >> place % 4) / 2**16 for place, leaning in enumerate(leanings)]
        entries = [SignedTransfer(draw_bytes(f"{author}: {i}", 54), b"") for i in range(300)]
        evidence.append(BlockEvidence(tip, claims, beliefs, tuple(entries)))
    return evidence


def add_vouches(evidence, author):
    """Return the report in version 2, where an entry can be the rival of its two neighbours.

    Each witness omits some vouches, so that the marked entries must keep their vouchers in common.
    """
    claims = [own and (place // 2, (place + 1) // 2) for place, own in enumerate(evidence.claims)]
    entries = [SignedTransfer(draw_bytes(f"0: {i}", 54), b"") for i in range(16)]
    vouched = [entry.leaf for place, entry in enumerate(entries) if place % 8 != author + 2]
    return evidence._replace(claims=claims, vouched=tuple(vouched), version=2)


def encode_reports(version=1):
    return {
        author: encode_evidence(own if version == 1 else add_vouches(own, author), author)
        for author, own in enumerate(build_evidence())
    }
