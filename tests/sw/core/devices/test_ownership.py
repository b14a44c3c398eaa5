"""An open board serves only the process and the object that opened it."""

import copy
import multiprocessing
import os
import pickle
import socket

import numpy as np
import pytest

from tests.sw.modelled_board import ModelledBoard
from tmesh import open_device
from tmesh.core.link import SerialTransport
from tmesh.support.errors import LinkError

pytestmark = pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")

FORK = multiprocessing.get_context("fork")
SWAP = np.eye(4)[[0, 2, 1, 3]]
QUBITS = np.array([np.diag([0.75, 0.25]), np.eye(2) / 2])


@pytest.fixture
def device():
    with ModelledBoard("ecpix5-tensor") as board, open_device(board.device) as opened:
        yield opened


def check_swap(device):
    assert device.evolve_pairs(SWAP, QUBITS, [(0, 1)]) == pytest.approx(QUBITS[::-1], abs=1e-4)


def run_forked(function):
    child = FORK.Process(target=function)
    child.start()
    child.join()
    assert child.exitcode == 0


def test_a_forked_process_is_refused_and_the_owner_keeps_its_answers(device):
    def misuse():
        for call in lambda: check_swap(device), device.reconnect:
            with pytest.raises(LinkError, match=rf"\A.* belongs to process {os.getppid()};.*\Z"):
                call()
            device.close()

    check_swap(device)
    run_forked(misuse)
    check_swap(device)


def test_a_forked_process_may_reopen_a_closed_device(device):
    device.close()
    run_forked(device.reconnect)


@pytest.mark.parametrize("duplicate", [copy.copy, copy.deepcopy, pickle.dumps])
def test_neither_a_board_nor_its_link_can_be_copied(device, duplicate):
    for original in device, device.link:
        with pytest.raises(LinkError, match="cannot be copied"):
            duplicate(original)
    check_swap(device)


def test_a_forked_process_does_not_shut_down_the_socket_of_a_serial_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        transport = SerialTransport("socket://{}:{}".format(*server.getsockname()), 5)
        with server.accept()[0] as board:
            run_forked(transport.close)
            transport.write(b"x")
            assert board.recv(1) == b"x"
            transport.close()


def test_an_idle_worker_does_not_keep_a_closed_serial_port_locked():
    ends = os.openpty()
    transport = SerialTransport(os.ttyname(ends[1]), 5)
    finished = FORK.Event()
    worker = FORK.Process(target=finished.wait)
    worker.start()
    try:
        transport.close()
        SerialTransport(os.ttyname(ends[1]), 5).close()
    finally:
        finished.set()
        worker.join()
    for end in ends:
        os.close(end)
