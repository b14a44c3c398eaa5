"""An open board serves one process at a time, and only the object that opened it."""

import copy
import multiprocessing
import os
import pickle
import socket

import numpy as np
import pytest

from tests.sw.modelled_board import ModelledBoard
from tmesh import open_core
from tmesh.core.link import SerialTransport
from tmesh.support.errors import LinkError

pytestmark = pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")

FORK = multiprocessing.get_context("fork")
SWAP = np.eye(4)[[0, 2, 1, 3]]
QUBITS = np.array([np.diag([0.75, 0.25]), np.eye(2) / 2])


@pytest.fixture
def device():
    with ModelledBoard("ecpix5-tensor") as board, open_core(board.device) as opened:
        yield opened


def check_swap(device):
    assert device.evolve_pairs(SWAP, QUBITS, [(0, 1)]) == pytest.approx(QUBITS[::-1], abs=1e-4)


def run_forked(function):
    child = FORK.Process(target=function)
    child.start()
    child.join()
    assert child.exitcode == 0


def test_a_forked_process_is_refused_once_the_owner_has_carried_on(device):
    has_carried_on = FORK.Event()

    def misuse():
        has_carried_on.wait()
        with pytest.raises(LinkError, match=rf"\A.* belongs to process {os.getppid()};.*\Z"):
            check_swap(device)
        device.close()

    child = FORK.Process(target=misuse)
    child.start()
    check_swap(device)
    has_carried_on.set()
    child.join()
    assert child.exitcode == 0
    check_swap(device)


def test_a_worker_may_be_the_only_user_until_its_parent_opens_the_core_again(device):
    check_swap(device)
    run_forked(lambda: [check_swap(device) for _ in range(3)])
    with pytest.raises(LinkError, match=r"belongs to process .* open the core again"):
        check_swap(device)
    device.close()
    with open_core(device.info.device, device.config) as again:
        check_swap(again)


def test_a_daemon_keeps_the_board_that_its_parent_closes(device):
    has_begun, is_closed = FORK.Event(), FORK.Event()

    def serve():
        check_swap(device)
        has_begun.set()
        is_closed.wait()
        check_swap(device)

    daemon = FORK.Process(target=serve)
    daemon.start()
    assert has_begun.wait(60)
    device.close()
    is_closed.set()
    daemon.join()
    assert daemon.exitcode == 0


def test_of_several_workers_one_gets_its_own_answers_and_the_others_none(device):
    start, outcomes = FORK.Barrier(3), FORK.SimpleQueue()

    def work(population):
        qubits = np.array([np.diag([population, 1 - population]), np.eye(2) / 2])
        start.wait()
        try:
            swapped = [device.evolve_pairs(SWAP, qubits, [(0, 1)]) for _ in range(5)]
            outcomes.put("right" if np.allclose(swapped, qubits[::-1], atol=1e-4) else "wrong")
        except LinkError:
            outcomes.put("refused")

    workers = [FORK.Process(target=work, args=(population,)) for population in (0.1, 0.6, 0.9)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert [worker.exitcode for worker in workers] == [0, 0, 0]
    assert sorted(outcomes.get() for _ in workers) == ["refused", "refused", "right"]


def test_a_worker_that_only_closes_the_device_leaves_it_to_its_parent(device):
    run_forked(device.close)
    check_swap(device)


def test_a_forked_process_may_reopen_a_closed_device(device):
    device.close()
    run_forked(lambda: check_swap(open_core(device.info.device)))


@pytest.mark.parametrize("duplicate", [copy.copy, copy.deepcopy, pickle.dumps])
def test_neither_a_board_nor_its_link_can_be_copied(device, duplicate):
    for original in device, device.connection, device.connection.link:
        with pytest.raises(LinkError, match="cannot be copied"):
            duplicate(original)
    check_swap(device)


def test_a_forked_process_does_not_shut_down_the_socket_of_a_serial_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        transport = SerialTransport("socket://{}:{}".format(*server.getsockname()), 5)
        with server.accept()[0] as board:
            run_forked(transport.abandon)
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
