"""The sender's threads belong to one event loop and one process."""

from __future__ import annotations

import asyncio
import gc
import os
import resource
import socket
import threading
import time
import warnings

import pytest
import uvloop

from raftkafka.adapters.workers.sender import SENDER
from tests.support.waiting import PATIENCE_S

pytestmark = pytest.mark.skipif(SENDER is None, reason="the sender needs epoll")


async def sent(content):
    loop = asyncio.get_running_loop()
    one, other = socket.socketpair()
    with one, other:
        ended = loop.create_future()
        SENDER(one, [content], lambda *outcome: ended.set_result(outcome))
        assert await asyncio.wait_for(ended, 10) == (0, None)
        return other.recv(100)


@pytest.mark.long
@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
def test_closing_the_loop_stops_the_threads_and_drops_the_jobs_that_wait(new_loop):
    one, other = socket.socketpair()
    one.setblocking(False)

    content = bytearray(8 << 20)

    async def leave_a_job():
        SENDER(one, [memoryview(content)], lambda *outcome: None)
        assert await sent(b"a") == b"a"

    others = set(threading.enumerate())
    with one, other:
        with asyncio.Runner(loop_factory=new_loop) as runner:
            runner.run(leave_a_job())
            with pytest.raises(BufferError):
                content.clear()
        deadline = time.monotonic() + PATIENCE_S
        while started := set(threading.enumerate()) - others:
            assert time.monotonic() < deadline
            gc.collect()
            started.pop().join(0.1)
        gc.collect()
        content.clear()  # the job has released it


async def test_a_job_takes_no_descriptor():
    assert await sent(b"a") == b"a"
    one, other = socket.socketpair()
    with one, other:
        ended, limits = asyncio.get_running_loop().create_future(), resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
        try:
            SENDER(one, [b"a"], lambda *outcome: ended.set_result(outcome))
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        assert await ended == (0, None)


async def test_a_forked_child_has_threads_of_its_own_and_leaves_the_sockets_of_its_parent_alone():
    one, other = socket.socketpair()
    with one, other:
        one.setblocking(False)
        other.setblocking(False)
        size = 8 << 20
        SENDER(one, [bytes(size)], lambda *outcome: None)
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about forking with threads
            child = os.fork()
        if not child:
            code = 1
            try:
                code = asyncio.new_event_loop().run_until_complete(sent(b"child")) != b"child"
            finally:
                os._exit(code)
        assert os.waitpid(child, 0)[1] == 0
        while size:
            received = await asyncio.get_running_loop().sock_recv(other, 1 << 20)
            assert received
            size -= len(received)
