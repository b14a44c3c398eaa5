"""TCP relays on this machine that add a delay, to imitate a network between local processes."""

import asyncio
import contextlib
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from functools import partial

from tmesh.support.errors import ToolError


@contextlib.contextmanager
def relays(ports: dict[int, int], delay: float) -> Iterator[None]:
    """Forward TCP from each key of `ports` to its value, with `delay` seconds each way."""

    writers = list[asyncio.StreamWriter]()

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        with contextlib.suppress(ConnectionError):
            while data := await reader.read(1 << 16):
                loop.call_later(delay, writer.write, data)
        loop.call_later(delay, writer.close)

    async def serve(to: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.append(writer)
        try:
            upstream = await asyncio.open_connection("127.0.0.1", to)
        except OSError:  # this member has not started yet
            writer.close()
            return
        writers.append(upstream[1])
        await asyncio.gather(copy(reader, upstream[1]), copy(upstream[0], writer))

    async def relay() -> None:
        servers = [
            await asyncio.start_server(partial(serve, to), "127.0.0.1", port)
            for port, to in ports.items()
        ]
        stopped = asyncio.Event()
        started.set_result((asyncio.get_running_loop(), stopped))
        await stopped.wait()
        for server in servers:
            server.close()
        for writer in writers:
            writer.transport.abort()
        await asyncio.sleep(0.1)  # until the transports have closed their sockets

    started = Future[tuple[asyncio.AbstractEventLoop, asyncio.Event]]()

    def work() -> None:
        try:
            asyncio.run(relay())
        except OSError as error:  # a port is taken
            started.set_exception(ToolError(f"relays: {error}"))

    thread = threading.Thread(target=work)
    thread.start()
    loop, stopped = started.result()
    try:
        yield
    finally:
        loop.call_soon_threadsafe(stopped.set)
        thread.join()
