"""The threads for compiled jobs belong to one event loop and one process."""

from __future__ import annotations

import asyncio
import gc
import os
import resource
import socket
import warnings

import pytest
import uvloop

from raftkafka.adapters.workers.sender import SENDER

pytestmark = pytest.mark.skipif(SENDER is None, reason="the workers are not compiled")


async def sent(content):
    loop = asyncio.get_running_loop()
    one, other = socket.socketpair()
    with one, other:
        ended = loop.create_future()
        SENDER(one.fileno(), [content], lambda *outcome: ended.set_result(outcome))
        assert await asyncio.wait_for(ended, 10) == (0, None)
        return other.recv(100)


@pytest.mark.long
@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
def test_closing_the_loop_stops_the_threads_and_drops_the_jobs_that_wait(new_loop):
    one, other = socket.socketpair()
    one.setblocking(False)

    async def leave_a_job():
        SENDER(one.fileno(), [bytes(8 << 20)], lambda *outcome: None)
        assert await sent(b"a") == b"a"

    with other:
        with one, asyncio.Runner(loop_factory=new_loop) as runner:
            runner.run(leave_a_job())
        gc.collect()
        other.settimeout(10)
        while other.recv(1 << 20):
            pass  # the stream ends only when the job's descriptor is closed too


async def test_jobs_leave_the_last_descriptors_to_connections_and_files():
    assert await sent(b"a") == b"a"
    one, other = socket.socketpair()
    with one, other:
        with one.dup() as probe:
            lowest_free = probe.fileno()
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (lowest_free + 2, limits[1]))
        try:
            with pytest.raises(OSError, match="Too many open files"):
                SENDER(one.fileno(), [b"a"], print)
            one.dup().close()
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, limits)


async def test_a_forked_child_has_threads_of_its_own_and_leaves_the_sockets_of_its_parent_alone():
    one, other = socket.socketpair()
    with one, other:
        one.setblocking(False)
        other.setblocking(False)
        size = 8 << 20
        sending = SENDER(one.fileno(), [bytes(size)], lambda *outcome: None)
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about forking with threads
            child = os.fork()
        if not child:
            code = 1
            try:
                sending.interrupt()
                code = asyncio.new_event_loop().run_until_complete(sent(b"child")) != b"child"
            finally:
                os._exit(code)
        assert os.waitpid(child, 0)[1] == 0
        while size:
            received = await asyncio.get_running_loop().sock_recv(other, 1 << 20)
            assert received
            size -= len(received)
