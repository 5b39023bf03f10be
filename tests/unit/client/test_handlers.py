"""Python waits at the exit for the threads that a plain handler starts, and not for the handler."""

from __future__ import annotations

import subprocess
import sys
import threading

import pytest

from raftkafka.client.handlers import HandlerThreads, check_handler
from tests.support.waiting import PATIENCE_S

PROGRAM = """
import threading
from raftkafka.client.handlers import HandlerThreads

has_started = threading.Event()

def upload():
    threading.main_thread().join()
    threading.Event().wait(0.2)
    print("uploaded")

def job(record):
    threading.Thread(target=upload).start()
    threading.Thread(target=threading.Event().wait, daemon=True).start()
    has_started.set()
    threading.Event().wait()

HandlerThreads().submit(job, None)
has_started.wait()
"""


@pytest.mark.parametrize("is_daemon", [False, True])
def test_a_handlers_thread_is_a_daemon_only_if_the_thread_of_the_loop_is_one(is_daemon):
    threads, calls = HandlerThreads(), []

    def job(record):
        return threading.current_thread(), threading.Thread()

    loop_thread = threading.Thread(target=lambda: calls.append(threads.submit(job, None)), daemon=is_daemon)
    loop_thread.start()
    loop_thread.join()
    own, created = calls[0].result(PATIENCE_S)
    threads.close()
    assert (own.daemon, created.daemon) == (True, is_daemon)


@pytest.mark.long
def test_the_process_waits_for_a_handlers_thread_but_not_for_the_hung_handler():
    ended = subprocess.run(
        [sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=PATIENCE_S, check=True
    )
    assert (ended.stdout, ended.stderr) == ("uploaded\n", "")


def test_a_handler_may_name_a_type_that_only_type_checkers_import():
    module = {}
    source = "def fits(record: Absent) -> int.absent: ...\ndef lacks() -> Absent: ..."
    exec(compile(source, "handlers.py", "exec", dont_inherit=True), module)
    check_handler(module["fits"])
    with pytest.raises(TypeError, match="must take one argument"):
        check_handler(module["lacks"])
