"""Jobs are spread over threads that end with the call."""

import contextlib
import os
import threading
import time
from unittest import mock

import pytest

from tmesh import InvalidInput
from tmesh.support.threads import count_threads, spread_jobs


def test_jobs_run_side_by_side_and_leave_no_thread_for_a_fork():
    barrier, workers = threading.Barrier(3, timeout=60), {}

    def meet(job):
        barrier.wait()
        workers[job] = threading.current_thread()

    spread_jobs(meet, range(6), 3)
    assert sorted(workers) == [0, 1, 2, 3, 4, 5]
    assert len(set(workers.values())) == 3
    assert set(workers.values()) & set(threading.enumerate()) == {threading.current_thread()}


def test_the_error_of_another_thread_reaches_the_caller():
    barrier, caller = threading.Barrier(2, timeout=60), threading.current_thread()

    def fail_elsewhere(job):
        barrier.wait()
        if threading.current_thread() is not caller:
            raise MemoryError

    with pytest.raises(MemoryError):
        spread_jobs(fail_elsewhere, range(2), 2)


def test_control_c_starts_no_further_job_and_leaves_no_thread():
    barrier, caller, done = threading.Barrier(2, timeout=60), threading.current_thread(), []

    def interrupt_caller(job):
        if job < 2:
            barrier.wait()
        if threading.current_thread() is caller:
            raise KeyboardInterrupt
        time.sleep(0.05)
        done.append(threading.current_thread())

    with pytest.raises(KeyboardInterrupt):
        spread_jobs(interrupt_caller, range(100), 2)
    assert 0 < len(done) < 99
    assert not done[0].is_alive()


def test_the_caller_runs_all_jobs_if_no_thread_starts():
    done = []
    with mock.patch("threading.Thread.start", side_effect=RuntimeError):
        spread_jobs(done.append, range(4), 4)
    assert done == [0, 1, 2, 3]


@pytest.mark.parametrize(("setting", "threads"), [("", 3), ("1", 1), (" 8 ", 8)])
def test_the_setting_replaces_the_number_of_allowed_cores(monkeypatch, setting, threads):
    monkeypatch.setattr(os, "process_cpu_count", lambda: 3)
    monkeypatch.setenv("TMESH_THREADS", setting)
    assert count_threads() == threads


@pytest.mark.parametrize("setting", ["0", "-1", "1.5", "all", "²"])
def test_a_bad_setting_is_named(monkeypatch, setting):
    monkeypatch.setenv("TMESH_THREADS", setting)
    with pytest.raises(InvalidInput, match=f"^TMESH_THREADS must .* not '{setting}'$"):
        count_threads()


def test_no_job_runs_twice_although_an_iterator_is_not_atomic():
    """Without the GIL, no iterator is. This one lets a second thread read the same place."""
    both_read = threading.Barrier(2, timeout=0.05)

    class Jobs(list):
        def __iter__(self):
            self.place = 0
            return self

        def __next__(self):
            if (place := self.place) == len(self):
                raise StopIteration
            with contextlib.suppress(threading.BrokenBarrierError):
                both_read.wait()
            self.place = place + 1
            return self[place]

    done = []
    spread_jobs(done.append, Jobs(range(6)), 2)
    assert sorted(done) == [0, 1, 2, 3, 4, 5]
