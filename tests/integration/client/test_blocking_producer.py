"""`BlockingProducer` with threads, forks and every way for a process to end."""

from __future__ import annotations

import asyncio
import gc
import subprocess
import sys
import textwrap
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

import pytest

from raftkafka.client import (
    ApiError,
    BlockingProducer,
    BufferFullError,
    ErrorCode,
    NotRunningError,
    RecordsLostError,
    WrongThreadError,
    losses,
)
from raftkafka.model.errors import ConfigurationError
from raftkafka.testing import BlockingCluster


@pytest.fixture(scope="module")
def running():
    with BlockingCluster() as cluster:
        yield cluster


@pytest.fixture
def topic(running, request):
    name = "".join(each if each.isalnum() else "-" for each in request.node.name)[:200]
    running.create_topic(name, partitions=3, configs={"max.message.bytes": "10000"})
    return name


def values(cluster, topic) -> list[bytes]:
    return sorted(record.value for record in cluster.records(topic))


def run(cluster, topic, program: str) -> subprocess.CompletedProcess[str]:
    start = f"""
        import os, sys, threading
        from raftkafka.client import BlockingProducer
        TOPIC = {topic!r}
        producer = BlockingProducer({cluster.bootstrap.replace("127.0.0.1", "localhost")!r}, linger_ms=60_000)
    """
    text = textwrap.dedent(start) + textwrap.dedent(program)
    return subprocess.run([sys.executable, "-c", text], capture_output=True, text=True, timeout=100, check=False)


@pytest.mark.core
def test_threads_keep_their_order_and_learn_their_offsets(running, topic):
    def send(key: bytes):
        return [producer.send(topic, b"%d" % number, key=key, headers=[("h", key)]) for number in range(100)]

    keys = [b"thread-%d" % number for number in range(4)]
    with BlockingProducer(running.bootstrap, buffer_memory=2_000) as producer, ThreadPoolExecutor(4) as threads:
        sent = list(threads.map(send, keys))
    stored = {(each.partition, each.offset): (each.key, each.value) for each in running.records(topic)}
    assert len(stored) == 400
    for key, futures in zip(keys, sent, strict=True):
        places = [each.result(0)[1:3] for each in futures]
        assert places == sorted(places)
        assert [stored[each] for each in places] == [(key, b"%d" % number) for number in range(100)]
    with pytest.raises(NotRunningError):
        producer.send(topic, b"late")


def test_wrong_arguments_fail_at_the_call(running, topic):
    for settings in ({"acks": 2}, {"transactional_id": "t"}):
        with pytest.raises(ConfigurationError):
            BlockingProducer(running.bootstrap, **settings)
    with pytest.raises(TypeError):
        BlockingProducer(running.bootstrap, no_such_setting=1)
    with BlockingProducer(running.bootstrap) as producer:
        with pytest.raises(TypeError, match="expected bytes"):
            producer.send(topic, "text")
        with pytest.raises(ApiError, match="exceeds max_request_size"):
            producer.send(topic, bytes(2_000_000))


def test_a_failure_is_raised_once_unless_its_future_was_asked(running, topic):
    with BlockingProducer(running.bootstrap) as producer:
        with pytest.raises(ApiError) as refused:
            producer.send_and_wait(topic, bytes(20_000))
        assert refused.value.code is ErrorCode.MESSAGE_TOO_LARGE
        producer.flush()
        futures = [producer.send(topic, bytes(20_000), partition=0) for _ in range(3)]
        assert futures[1].exception()
        with pytest.raises(RecordsLostError) as lost:
            producer.flush()
        assert (lost.value.code, lost.value.count) == (ErrorCode.MESSAGE_TOO_LARGE, 2)


def test_a_full_buffer_blocks_and_an_exception_gets_a_note_of_what_is_lost(running, topic, monkeypatch):
    monkeypatch.setattr(losses, "ENDING_TIMEOUT_S", 0.01)

    def send() -> None:
        with BlockingProducer(running.bootstrap, buffer_memory=100, max_block_ms=60_000) as producer:
            producer.send_and_wait(topic, b"starts the thread")
            future = producer.send(topic, bytes(50), partition=7)
            with pytest.raises(TimeoutError):
                future.result(0)
            producer._thread._producer._max_block_s = 0.01
            producer.send(topic, bytes(50))

    with pytest.raises(BufferFullError, match="max_block_ms") as raised:
        send()
    [note] = raised.value.__notes__
    assert "1 record was not acknowledged" in note


@pytest.mark.core
def test_each_thread_learns_of_its_own_records_in_a_refused_batch(running, topic):
    def request(_) -> int:
        producer.send(topic, bytes(20_000), partition=0)
        together.wait(60)
        with pytest.raises(RecordsLostError) as lost:
            producer.flush()
        together.wait(60)
        return lost.value.count

    together = threading.Barrier(3)
    with BlockingProducer(running.bootstrap, linger_ms=60_000) as producer, ThreadPoolExecutor(3) as threads:
        assert list(threads.map(request, range(3))) == [1, 1, 1]


def test_the_losses_of_a_pool_reach_the_main_thread_and_their_own(running, topic):
    producer = BlockingProducer(running.bootstrap)
    with ThreadPoolExecutor(1) as pool:
        pool.submit(producer.send, topic, bytes(20_000)).result()
        with pytest.raises(RecordsLostError, match="1 record"):
            producer.flush()
        pool.submit(producer.send, topic, bytes(20_000)).result()
        producer.send(topic, b"x", partition=0).exception()
        producer.flush()
        with pytest.raises(RecordsLostError, match="1 record"):
            producer.stop()
        with pytest.raises(RecordsLostError, match="2 records"):
            pool.submit(producer.flush).result()


def test_the_end_raises_the_failures_beside_one_that_was_seen(running, topic):
    producer = BlockingProducer(running.bootstrap)
    futures = [producer.send(topic, bytes(20_000), partition=each) for each in range(3)]
    assert futures[0].exception()
    with pytest.raises(RecordsLostError, match="2 records"):
        producer.stop()


def test_stop_raises_in_an_except_block_that_has_created_the_producer(running, topic):
    try:
        raise KeyError
    except KeyError:
        producer = BlockingProducer(running.bootstrap)
        producer.send(topic, bytes(20_000))
        with pytest.raises(RecordsLostError):
            producer.stop()


def test_a_record_that_fails_after_a_timeout_is_reported(running, topic):
    def choose(key, count) -> int:
        may_go_on.wait(60)
        return 0

    may_go_on = threading.Event()
    with BlockingProducer(running.bootstrap, partitioner=choose, buffer_memory=30_000) as producer:
        producer.flush(timeout_ms=0)
        for wait in (partial(producer.send_and_wait, topic, bytes(20_000), key=b""), producer.flush):
            with pytest.raises(ApiError, match=r"REQUEST_TIMED_OUT.*the outcome is unknown"):
                wait(timeout_ms=10)
            with pytest.raises(ValueError, match="timeout_ms"):
                wait(timeout_ms=-1)
        with pytest.raises(BufferFullError, match="timeout_ms"):
            producer.send_and_wait(topic, bytes(20_000), timeout_ms=10)
        may_go_on.set()
        with pytest.raises(RecordsLostError, match=r"MESSAGE_TOO_LARGE.*1 record"):
            producer.flush(timeout_ms=60_000)
        assert producer.send_and_wait(topic, b"x", timeout_ms=60_000).offset == 0
        producer.flush(timeout_ms=1_000)


def test_a_flush_without_time_to_wait_ends_the_lingering(running, topic):
    with BlockingProducer(running.bootstrap, linger_ms=600_000) as producer:
        future = producer.send(topic, b"x")
        with suppress(ApiError):
            producer.flush(timeout_ms=0)
        assert future.result(60).offset == 0


def test_a_callback_cannot_wait_for_its_own_thread(running, topic):
    def flush(_) -> None:
        with pytest.raises(WrongThreadError):
            producer.flush()
        refused.append(True)

    refused = []
    with BlockingProducer(running.bootstrap, linger_ms=60_000) as producer:
        producer.send(topic, b"x").add_done_callback(flush)
    assert refused


@pytest.mark.parametrize("error", [SystemExit, asyncio.CancelledError])
def test_a_callback_that_exits_or_is_cancelled_leaves_no_other_record_unresolved(running, topic, caplog, error):
    def fail(_) -> None:
        raise error

    with BlockingProducer(running.bootstrap, linger_ms=60_000) as producer:
        producer.send(topic, b"0", partition=0)
        producer.flush()
        futures = [producer.send(topic, b"1", partition=0) for _ in range(100)]
        for each in futures:
            each.add_done_callback(fail)
        producer.flush()
        futures.append(producer.send(topic, b"2", partition=0))
    assert [each.result(0).offset for each in futures] == list(range(1, 102))
    assert f"a callback of a record has raised {error.__name__}" in caplog.text


def test_a_producer_that_is_dropped_flushes_and_ends_its_thread(running, topic):
    before = set(threading.enumerate())
    future = BlockingProducer(running.bootstrap, linger_ms=60_000).send(topic, b"x")
    gc.collect()
    assert future.result(60).offset == 0
    for thread in set(threading.enumerate()) - before:
        if thread.name == "raftkafka-producer":
            thread.join()


@pytest.mark.parametrize(
    ("end", "code"), [("pass", 0), ("sys.exit(3)", 3), ("raise KeyError", 1), ("raise KeyboardInterrupt", -2)]
)
def test_the_exit_flushes(running, topic, end, code):
    done = run(running, topic, f"producer.send(TOPIC, b'x')\n{end}")
    assert (done.returncode, values(running, topic)) == (code, [b"x"])
    assert "raise" in end or not done.stderr


def test_a_loss_at_the_exit_is_printed(running, topic):
    assert "RecordsLostError: MESSAGE_TOO_LARGE" in run(running, topic, "producer.send(TOPIC, bytes(20_000))").stderr


def test_the_exit_reports_the_losses_of_all_threads_and_producers(running, topic):
    program = """
        other = BlockingProducer(producer._new_producer.args[0])
        for each, count in ((producer, 2), (other, 3)):
            for _ in range(count):
                threading.Thread(target=each.send, args=(TOPIC, bytes(20_000))).start()
    """
    printed = run(running, topic, program).stderr
    assert "2 records were not acknowledged" in printed
    assert "3 records were not acknowledged" in printed


def test_two_producers_may_start_at_once_while_python_exits(running, topic):
    program = """
        import time

        def refuse_slowly(*_):
            time.sleep(0.3)  # The other thread now waits for the module that has called this.
            raise RuntimeError("can't register atexit after shutdown")

        threading._register_atexit = refuse_slowly
        other = BlockingProducer(producer._new_producer.args[0])
        for each in (producer, other):
            threading.Thread(target=each.send, args=(TOPIC, b"x")).start()
    """
    assert (run(running, topic, program).stderr, values(running, topic)) == ("", [b"x", b"x"])


def test_the_loss_of_a_dropped_producer_is_reported(running, topic):
    program = "producer.send(TOPIC, bytes(20_000))\ndel producer"
    assert "1 record was not acknowledged" in run(running, topic, program).stderr


def test_records_of_late_threads_and_exit_handlers_are_sent(running, topic):
    program = f"""
        import atexit, threading, time
        atexit.register(lambda: producer.send({topic!r}, b"handler"))
        from raftkafka.client import BlockingProducer
        producer = BlockingProducer({running.bootstrap!r}, linger_ms=60_000)
        threading.Timer(0.2, producer.send, ({topic!r}, b"thread")).start()
    """
    subprocess.run([sys.executable, "-c", textwrap.dedent(program)], timeout=30, check=True)
    assert values(running, topic) == [b"handler", b"thread"]


def test_a_forked_child_sends_only_its_own_records(running, topic):
    program = """
        producer.send(TOPIC, b"connects")
        producer.flush()
        producer.send(TOPIC, b"buffered")
        for number in range(3):
            if not os.fork():
                if number:
                    producer.send(TOPIC, b"child-%d" % number)
                sys.exit()
            assert os.wait()[1] == 0
        producer.send(TOPIC, b"parent")
    """
    done = run(running, topic, program)
    (warning,) = done.stderr.splitlines()  # Python's own, as the docstring of BlockingProducer says
    assert (done.returncode, "is multi-threaded, use of fork()" in warning) == (0, True)
    assert values(running, topic) == [b"buffered", b"child-1", b"child-2", b"connects", b"parent"]


@pytest.mark.parametrize(
    "call", ["pass", "producer.send(TOPIC, b'child')", "producer.flush()", "producer.stop()", "del producer"]
)
def test_a_fork_without_pythons_hooks_and_with_held_locks(running, topic, call):
    """uWSGI forks in this way."""
    program = f"""
        import ctypes, signal, time
        producer.send(TOPIC, b"connects")
        producer.flush()
        producer.send(TOPIC, b"buffered")
        def hold(first, second):
            with first, second:
                is_held.set()
                has_forked.wait()
        is_held, has_forked = threading.Event(), threading.Event()
        threading.Thread(target=hold, args=(producer._lock, producer._thread._sending), daemon=True).start()
        is_held.wait()
        sys.setswitchinterval(1_000)  # a thread that asks for the GIL during the fork would stall the child
        time.sleep(0.1)
        if not ctypes.PyDLL(None).fork():
            sys.setswitchinterval(0.005)
            signal.alarm(60)
            {call}
            sys.exit()
        sys.setswitchinterval(0.005)
        has_forked.set()
        assert os.wait()[1] == 0
    """
    done = run(running, topic, program)
    assert (done.returncode, done.stderr) == (0, "")
    assert values(running, topic) == [b"buffered", *[b"child"] * ("send" in call), b"connects"]


@pytest.mark.parametrize(("worker", "mule"), [(0, 0), (1, 0), (0, 1)])
def test_the_master_of_uwsgi_keeps_no_thread_that_could_hold_the_gil_at_a_fork(running, topic, worker, mule):
    program = f"""
        import types
        sys.modules["uwsgi"] = types.SimpleNamespace(worker_id=lambda: {worker}, mule_id=lambda: {mule})
        futures = [producer.send(TOPIC, b"x", partition=0), producer.send(TOPIC, bytes(20_000), partition=1)]
        print(futures[0].done(), any("raftkafka" in each.name for each in threading.enumerate()))
    """
    done = run(running, topic, program)
    assert done.stdout == ("False True\n" if worker or mule else "True False\n")
    assert "RecordsLostError: MESSAGE_TOO_LARGE" in done.stderr
    assert values(running, topic) == [b"x"]


def test_a_process_of_a_fork_server_flushes_although_it_has_sent_during_its_import(running, topic, tmp_path):
    program = f"""
        import multiprocessing
        from raftkafka.client import BlockingProducer
        producer = BlockingProducer({running.bootstrap!r}, linger_ms=60_000)
        producer.send({topic!r}, b"import")
        def send():
            producer.send({topic!r}, b"work")
        if __name__ == "__main__":
            multiprocessing.get_context("forkserver").Process(target=send).start()
    """
    (tmp_path / "program.py").write_text(textwrap.dedent(program))
    subprocess.run([sys.executable, tmp_path / "program.py"], timeout=100, check=True)
    assert b"work" in values(running, topic)


def test_a_fork_waits_until_the_thread_holds_no_lock(running, topic):
    program = """
        import time
        lock, has_begun = threading.Lock(), threading.Event()
        def choose(key, count):
            with lock:
                has_begun.set()
                time.sleep(0.2)
            return 0
        producer = BlockingProducer(producer._new_producer.args[0], partitioner=choose)
        producer.send(TOPIC, b"parent", key=b"")
        has_begun.wait()
        if not os.fork():
            os._exit(lock.locked())
        sys.exit(os.wait()[1] != 0)
    """
    assert run(running, topic, program).returncode == 0


def test_a_signal_handler_may_flush_while_it_interrupts_a_send(running, topic):
    with BlockingProducer(running.bootstrap, linger_ms=60_000) as producer:
        future = producer.send(topic, b"x")
        with producer._thread._sending:
            producer.flush()
            assert future.done()


def test_the_processes_of_a_pool_flush_although_they_skip_atexit(running, topic):
    program = """
        import multiprocessing
        from concurrent.futures import ProcessPoolExecutor
        def send(number):
            producer.send(TOPIC, b"%d" % number)
        with ProcessPoolExecutor(2, multiprocessing.get_context("fork")) as pool:
            list(pool.map(send, range(5)))
    """
    assert run(running, topic, program).returncode == 0
    assert values(running, topic) == [b"0", b"1", b"2", b"3", b"4"]


@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_a_pool_that_kills_its_processes_loses_no_record_and_raises_a_failure(running, topic, tmp_path, method):
    program = f"""
        import multiprocessing
        from raftkafka.client import BlockingProducer
        producer = BlockingProducer({running.bootstrap!r}, linger_ms=60_000)
        def send(value):
            producer.send({topic!r}, value)
        send(b"import")
        if __name__ == "__main__":
            with multiprocessing.get_context({method!r}).Pool(2) as pool:
                pool.map(send, [b"x"] * 50)
                pool.map(send, [bytes(20_000)])
    """
    (tmp_path / "program.py").write_text(textwrap.dedent(program))
    done = subprocess.run([sys.executable, tmp_path / "program.py"], capture_output=True, text=True, check=False)
    assert (done.returncode, "MESSAGE_TOO_LARGE" in done.stderr) == (1, True)
    assert values(running, topic).count(b"x") == 50


@pytest.mark.parametrize(("size", "status", "code", "stored"), [(1, 0, 0, 1), (20_000, 0, 1, 0), (1, 3, 3, 0)])
def test_a_child_that_skips_the_exit_claims_success_only_with_its_records(running, topic, size, status, code, stored):
    program = f"""
        def work():
            producer.send(TOPIC, bytes({size}))
            return {status}
        if not os.fork():
            os._exit(work())
        sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
    """
    done = run(running, topic, program)
    assert (done.returncode, len(values(running, topic))) == (code, stored)
    assert ("RecordsLostError" in done.stderr) == (code == 1)


def test_an_asyncio_producer_refuses_a_forked_child(running, topic):
    program = f"""
        import asyncio
        from raftkafka.client import Producer, WrongThreadError
        async def main():
            async with Producer({running.bootstrap!r}) as inherited:
                await inherited.send_and_wait(TOPIC, b"x")
                if not os.fork():
                    try:
                        inherited.send(TOPIC, b"y")
                    except WrongThreadError:
                        os._exit(7)
                    os._exit(0)
                print(os.waitstatus_to_exitcode(os.wait()[1]))
        asyncio.run(main())
    """
    assert run(running, topic, program).stdout == "7\n"
