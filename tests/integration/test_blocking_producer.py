"""`BlockingProducer` with threads, forks and every way for a process to end."""

from __future__ import annotations

import gc
import subprocess
import sys
import textwrap
import threading
from concurrent.futures import ThreadPoolExecutor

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


def test_a_full_buffer_blocks_and_an_exception_raises_what_is_lost(running, topic, monkeypatch):
    monkeypatch.setattr(losses, "ENDING_TIMEOUT_S", 0.01)

    def send() -> None:
        with BlockingProducer(running.bootstrap, buffer_memory=100, max_block_ms=60_000) as producer:
            future = producer.send(topic, bytes(50), partition=7)
            with pytest.raises(TimeoutError):
                future.result(0)
            producer._thread._producer._max_block_s = 0.01
            producer.send(topic, bytes(50))

    with pytest.raises(RecordsLostError, match="1 record") as raised:
        send()
    assert isinstance(raised.value.__context__, BufferFullError)


def test_a_callback_cannot_wait_for_its_own_thread(running, topic):
    def flush(_) -> None:
        with pytest.raises(WrongThreadError):
            producer.flush()
        refused.append(True)

    refused = []
    with BlockingProducer(running.bootstrap, linger_ms=60_000) as producer:
        producer.send(topic, b"x").add_done_callback(flush)
    assert refused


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
    assert (done.returncode, done.stderr) == (0, "")
    assert values(running, topic) == [b"buffered", b"child-1", b"child-2", b"connects", b"parent"]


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
