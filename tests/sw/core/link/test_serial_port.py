"""Serial ports work in a program that has thousands of open files."""

import contextlib
import os
import resource
import socket
import sys

import pytest

from tmesh.core.link.serial_port import SerialTransport

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux polls a terminal")


@pytest.fixture
def stack():
    """Take all the descriptors that `select` could wait for."""
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    if limits[1] < 2048:
        pytest.skip("this user may not open 2,048 files")
    with contextlib.ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(limits[0], 2048), limits[1]))
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        for _ in range(1024):
            stack.callback(os.close, os.open(os.devnull, os.O_RDONLY))
        yield stack


def test_a_terminal_carries_bytes_and_times_out(stack):
    board, terminal = os.openpty()
    stack.callback(os.close, board)
    stack.callback(os.close, terminal)
    port = stack.enter_context(contextlib.closing(SerialTransport(os.ttyname(terminal), 0.2)))
    assert port.read() == b""
    port.write(b"question")
    assert os.read(board, 100) == b"question"
    os.write(board, b"answer")
    assert next(filter(None, iter(port.read, None))) == b"answer"
    with pytest.raises(OSError, match="timeout"):
        port.write(bytes(1 << 22))


def test_a_socket_carries_bytes_until_the_board_is_gone(stack):
    server = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    address = f"socket://127.0.0.1:{server.getsockname()[1]}"
    port = stack.enter_context(contextlib.closing(SerialTransport(address, 5)))
    with server.accept()[0] as board:
        port.write(b"question")
        assert board.recv(100) == b"question"
        board.sendall(b"answer")
        assert next(filter(None, iter(port.read, None))) == b"answer"
    with pytest.raises(OSError, match="disconnected"):
        next(filter(None, iter(port.read, None)))
