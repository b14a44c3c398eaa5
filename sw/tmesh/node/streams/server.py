"""The command `track` of the control socket: evidence comes in, and ticks go out."""

import asyncio
import json
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from tmesh.consensus.streams import TickCertificate
from tmesh.fusion.plain import open_parser
from tmesh.node.streams.lines import encode_end, encode_estimate
from tmesh.node.streams.stream import Stream, Tick
from tmesh.support.errors import InvalidInput, TMeshError

#: Parses a line of evidence, and raises `InvalidInput` for a missing or misspelt key.
LineParser = Callable[[bytes], Mapping[str, Any]]

#: The most bytes of a line on the control socket.
LARGEST = 1 << 20


async def read_line(reader: asyncio.StreamReader) -> bytes:
    """Read a line with a reader whose limit is `LARGEST`. Raises `InvalidInput` beyond that."""
    try:
        return await reader.readline()
    except ValueError:
        raise InvalidInput(f"control: a line has at most {LARGEST >> 20} MiB") from None


async def serve_stream(
    stream: Stream,
    first: Mapping[str, Any],
    parse: LineParser,
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    warnings: Sequence[str] = (),
) -> None:
    """Serve a stream until its caller hangs up, which may raise `ConnectionError`.

    `first` has the command's arguments, which may hold evidence. The first reply has the
    `warnings` about them. Raises `InvalidInput` for a bad line, and `LinkError` if the node stops.
    """
    parse_evidence = open_parser()
    if "evidence" in first:
        stream.update(parse_evidence(first), first.get("time"))

    def write(line: bytes) -> None:
        if not writer.is_closing():
            writer.write(line)

    async def read_evidence() -> None:
        try:
            while line := await read_line(reader):
                fields = parse(line)
                stream.update(parse_evidence(fields), fields.get("time"))
        except (TMeshError, ValueError) as error:
            stream.fail(error if isinstance(error, TMeshError) else InvalidInput(str(error)))
        except ConnectionError:
            stream.close()

    def report_end(tick: Tick, certificate: TickCertificate | None) -> None:
        write(encode_end(tick.generation, tick.estimate, certificate))

    stream.patience = 0  # after a change of members, the caller connects again
    reading = asyncio.create_task(read_evidence())
    try:
        write(json.dumps({"warnings": warnings} if warnings else {}).encode() + b"\n")
        async for tick in stream:
            write(encode_estimate(tick.generation, tick.estimate))
            tick.call_at_end(partial(report_end, tick))
            await writer.drain()
    finally:
        reading.cancel()
