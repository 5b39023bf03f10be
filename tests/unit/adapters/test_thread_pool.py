"""Pools of threads shrink when they are idle, and lose no job while they do."""

from __future__ import annotations

import threading

import pytest

from raftkafka.adapters.system.thread_pool import ThreadPool
from tests.support.waiting import PATIENCE_S, eventually


def burst(pool: ThreadPool, count: int) -> list[threading.Thread]:
    barrier = threading.Barrier(count)

    def meet() -> threading.Thread:
        barrier.wait(PATIENCE_S)
        return threading.current_thread()

    return [each.result(PATIENCE_S) for each in [pool.submit(meet) for _ in range(count)]]


@pytest.mark.long
@pytest.mark.parametrize("keeps_one", [False, True])
async def test_idle_threads_end_and_new_ones_start(keeps_one):
    with ThreadPool(3, "test", keeps_one=keeps_one, idle_s=0.001) as pool:
        threads = burst(pool, 3)
        await eventually(lambda: sum(each.is_alive() for each in threads) == keeps_one, "idle threads end")
        assert len(set(burst(pool, 3)) - set(threads)) == 3 - keeps_one


@pytest.mark.long
def test_a_job_that_arrives_while_a_thread_ends_is_run():
    with ThreadPool(1, "test", idle_s=1e-5) as pool:
        assert [pool.submit(abs, -each).result(PATIENCE_S) for each in range(500)] == list(range(500))


def test_a_shutdown_finishes_waiting_jobs_but_not_cancelled_ones():
    free, done = threading.Event(), []
    with ThreadPool(1, "test") as pool:
        pool.submit(free.wait, PATIENCE_S)
        failed, *futures = pool.submit(int, "x"), *[pool.submit(done.append, each) for each in range(3)]
        assert futures[1].cancel()
        pool.shutdown(wait=False)
        free.set()
    assert done == [0, 2]
    assert isinstance(failed.exception(), ValueError)
    with pytest.raises(RuntimeError, match="stopped"):
        pool.submit(int)


def test_a_refused_thread_fails_a_job_only_if_there_is_no_other(monkeypatch):
    def refuse(_):
        raise RuntimeError("can't start new thread")

    free = threading.Event()
    with ThreadPool(2, "test") as busy, ThreadPool(2, "test") as empty, monkeypatch.context() as patch:
        busy.submit(free.wait, PATIENCE_S)
        patch.setattr(threading.Thread, "start", refuse)
        second = busy.submit(int, "7")
        free.set()
        assert second.result(PATIENCE_S) == 7
        with pytest.raises(RuntimeError, match="new thread"):
            empty.submit(int)
