"""Jobs in the child processes of `rk worker`: timeouts, crashes, leaks, and the worker's own end."""

from __future__ import annotations

import re
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from raftkafka.testing import BlockingCluster
from tests.integration.share_groups.task_programs import python, worker
from tests.support.rk import script
from tests.support.waiting import PATIENCE_S, wait_until

JOBS = """
import os, re, signal, subprocess, threading
from raftkafka.tasks import RejectRecord, RetryLater, current_job, shared_producer, task

leaked = []
os.chdir("/")

def say(*words):
    os.write(1, " ".join(map(str, words)).encode() + b"\\n")

def hang():
    say("hangs in", os.getpid(), subprocess.Popen(["sleep", "600"]).pid)
    re.fullmatch("(a*)*b", "a" * 99)  # it keeps the GIL

@task(timeout=0.5, retries=0)
def limited():
    hang()

@task
def unlimited():
    hang()

@task
def work(what):
    say(what, "in", os.getpid(), threading.current_thread().name, current_job().attempt)
    if what == "crash":
        say("hangs in", os.getpid(), subprocess.Popen(["sleep", "600"]).pid)
        os.kill(os.getpid(), signal.SIGKILL)
    elif what == "leak":
        leaked.append(b"x" * (80 << 20))
    elif what == "later" and current_job().attempt == 1:
        raise RetryLater(0)
    elif what == "reject":
        raise RejectRecord("no such order")
    elif what == "lose":
        shared_producer().send("small", bytes(2_000))

@task
async def fails():
    raise subprocess.SubprocessError("no such printer")

@task(cron="* * * * * *", queue="periodic")
def tick():
    say("tick", current_job().id)
"""


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    (tmp_path / "jobs.py").write_text(JOBS)
    with BlockingCluster() as cluster:
        monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
        yield cluster


def errors(cluster, count):
    letters = [dict(each.headers) for each in cluster.records("dlq.tasks", at_least=count, timeout=PATIENCE_S)]
    names = ("__dlq.errors.exception.class.name", "__dlq.errors.exception.message")
    return sorted(": ".join(each[name].decode() for name in names) for each in letters)


def wait_for_the_end_of_the_hung(said):
    def is_alive(pid):
        with suppress(OSError):
            return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
        return False

    pids = re.search(r"hangs in (\d+) (\d+)", said).groups()
    wait_until(lambda: not any(map(is_alive, pids)), "the job's processes have ended")


def test_a_timeout_kills_the_job_and_the_worker_goes_on(cluster, tmp_path):
    python(tmp_path, "-c", "import jobs; jobs.limited.enqueue(); jobs.work.enqueue('next')")
    with worker(tmp_path, "jobs") as says:
        wait_for_the_end_of_the_hung(says("next in"))
        [error] = errors(cluster, 1)
        assert error.endswith("TimeoutError: the job has run for longer than its timeout of 0.5 s")
        says("tick jobs.tick@")


def test_each_outcome_in_a_process_counts_as_in_a_thread(cluster, tmp_path):
    cluster.create_topic("small", configs={"max.message.bytes": "1000"})
    jobs = "[(each,) for each in 'first second leak third crash later reject lose'.split()]"
    python(tmp_path, "-c", f"import jobs; jobs.work.enqueue_many({jobs}); jobs.fails.enqueue()")
    options = ["--processes=1", "--max-growth-bytes=50MiB", "--attempts=2", "--topic=tasks.default"]
    with worker(tmp_path, "jobs", *options) as says:
        crash, rejection, loss, failure = errors(cluster, 4)
        said = says('raise subprocess.SubprocessError("no such printer")')
        cluster.records("__retry.tasks.tasks.default", at_least=1, timeout=PATIENCE_S)
        cluster.wait_until_consumed("tasks.default", "tasks", timeout=PATIENCE_S)
        assert re.search(r"later in \d+ MainThread 2", says("later"))
    wait_for_the_end_of_the_hung(said)
    assert crash == "ChildProcessError: the job's process has ended by signal 9 (Killed)"
    assert (rejection, failure) == ("RejectRecord: no such order", "subprocess.SubprocessError: no such printer")
    assert "RecordsLostError" in loss
    pids = dict(re.findall(r"(\w+) in (\d+) MainThread 1", said))
    assert pids["first"] == pids["second"] == pids["leak"] != pids["third"]
    assert "tick" not in said


def test_the_processes_end_with_a_worker_that_is_killed(cluster, tmp_path):
    python(tmp_path, "-c", "import jobs; jobs.unlimited.enqueue()")
    command = [*script("rk"), "worker", "jobs", "--processes=2", "--topic=tasks.default"]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as process:
        said = process.stdout.readline()
        process.send_signal(signal.SIGKILL)
    wait_for_the_end_of_the_hung(said)


def test_a_timeout_beyond_the_hold_time_is_refused(cluster, tmp_path):
    command = [*script("rk"), "worker", "jobs", "--max-hold-ms=100"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=PATIENCE_S)
    assert (done.returncode, "a task has a timeout of 0.5 s" in done.stderr) == (2, True)
