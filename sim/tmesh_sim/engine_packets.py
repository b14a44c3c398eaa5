"""Builds test packets for any engine, and answers them by its golden model."""

from collections.abc import Iterable

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices.golden_engine import EngineModel, Words
from tmesh.core.isa import packets
from tmesh.core.numeric import IntArray

#: An arbitrary 128-bit build digest for the engines under test.
DIGEST = 0xFEDCBA98_76543210_00112233_DEADBEEF


def packet(
    config: CoreConfig,
    command: int,
    argument: int,
    body: npt.ArrayLike = (),
    *,
    tag: int = 0,
    version: int = packets.VERSION,
) -> Words:
    """Build a command packet for the engine, from a command, its argument and a body of integers.

    The result has one row for each word of `config.link` bits, split into 32-bit integers.
    """
    parts = config.link // 32
    header = np.array([(command, version, tag, argument)], dtype=packets.HEADER).view(np.uint32)
    integers = np.asarray(body, dtype=np.int64).astype(np.uint32)
    start = max(len(header), parts)
    result = np.zeros(-(-(start + len(integers)) // parts) * parts, dtype=np.uint32)
    result[: len(header)] = header
    result[start : start + len(integers)] = integers
    return result.reshape(-1, parts)


def answer_packets(config: CoreConfig, commands: Iterable[Words]) -> tuple[IntArray, IntArray]:
    """Return the words of `commands`, and of the model's replies, each with a column `last`."""
    model = EngineModel(config, DIGEST)
    sent: list[IntArray] = []
    expected: list[IntArray] = []
    for words in commands:
        for into, flow in ((sent, words), (expected, model.execute(words))):
            last = np.zeros((len(flow), 1), dtype=np.int64)
            last[-1] = 1
            into.append(np.concatenate([flow.astype(np.int64), last], axis=1))
    return np.concatenate(sent), np.concatenate(expected)
