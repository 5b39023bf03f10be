"""Takes the blocking producers of a process through its forks and its exit.

uWSGI forks without Python's hooks. So every entry calls `notice_fork` before it takes a lock, which may be inherited.
"""

from __future__ import annotations

import atexit
import logging
import os
import sys
import threading
import traceback
from functools import partial
from typing import NoReturn, Protocol
from weakref import WeakSet

from raftkafka.client.producer.log_relay import Line, Subject, handling
from raftkafka.client.producer.producer_thread import ProducerThread
from raftkafka.client.producer.thread_losses import ThreadLosses
from raftkafka.client.types import RecordsLostError
from raftkafka.model.errors import RaftKafkaError

_log = logging.getLogger("raftkafka.client")


class ProcessBound(Protocol):
    """A `BlockingProducer`, as its process sees it."""

    _losses: ThreadLosses | None

    def _forget_parent(self) -> None: ...


def is_uwsgi_master() -> bool:
    """Whether uWSGI will fork this process. It releases the GIL first: if a thread takes it then, the worker never runs."""
    uwsgi = sys.modules.get("uwsgi")
    if uwsgi is None or not hasattr(uwsgi, "mule_id"):
        return False
    is_spooler = hasattr(uwsgi, "i_am_the_spooler") and uwsgi.i_am_the_spooler()
    return not (uwsgi.worker_id() or uwsgi.mule_id() or is_spooler)


def is_daemon_process() -> bool:
    """Whether the parent will kill this process when it needs it no longer, as a `multiprocessing.Pool` does.

    Celery's workers use `billiard`, a fork of `multiprocessing`.
    """
    for name in ("multiprocessing.process", "billiard.process"):
        if (library := sys.modules.get(name)) is not None and library.current_process().daemon:
            return True
    return False


def report_at_end(losses: ThreadLosses, ending: BaseException | None) -> None:
    with handling(Line(losses, Subject.ITSELF)):
        losses.take_for_end().raise_at_end(ending)


class _Process:
    """The producers of this process, for its forks and its exit."""

    def __init__(self) -> None:
        self.producers: WeakSet[ProcessBound] = WeakSet()
        self.threads: set[ProducerThread] = set()
        self.is_exiting = False
        self._has_lost_records = False
        self._exit_at_once = os._exit
        self._pid = os.getpid()
        self._fork_locks: dict[int, threading.RLock] = {}
        """Each process has its own, since an inherited lock may be held."""
        self._forks: dict[int, threading.Event] = {}
        self._inherited: list[ProducerThread] = []
        """They are kept, because their destructors would complain of the parent's tasks and connections."""

    def add(self, thread: ProducerThread) -> None:
        self.threads.add(thread)
        if "multiprocessing.util" in sys.modules:
            from multiprocessing import parent_process, util

            # A process of multiprocessing ends without `atexit`. It clears its finalizers after importing the program.
            finalize_at_exit = partial(util.Finalize, callback=self.exit, exitpriority=0)
            if parent_process() is None:
                util.register_after_fork(thread, finalize_at_exit)
            else:
                finalize_at_exit(thread)

    def exit(self) -> None:
        """Flush all producers. Python prints the first error, and the others are logged."""
        self.notice_fork()
        self.is_exiting = True
        threads = list(self.threads)
        for thread in threads:
            thread.flush(is_orderly=not hasattr(sys, "last_value"))  # it is set after an uncaught exception
            thread.log_relay.drain()
        errors = []
        for losses in {each.losses for each in threads} | {each._losses for each in list(self.producers)}:
            try:
                if losses is not None:
                    report_at_end(losses, None)
            except RecordsLostError as error:
                errors.append(error)
        with handling(Line(None, Subject.ITSELF)):
            for other in errors[1:]:
                _log.error("%s", other)
        if errors:
            self._has_lost_records = True
            raise errors[0]

    def flush_and_exit(self, status: int) -> NoReturn:
        """This replaces `os._exit`, with which RQ and other forking servers end a child. Python has no hook for it.

        Only a process that claims success flushes. Any other status may be an emergency, and hides no loss.
        """
        try:
            if status == 0:
                self.exit()
        except RaftKafkaError:
            self._has_lost_records = True
            traceback.print_exc()
            sys.stderr.flush()
        finally:
            self._exit_at_once(status or int(self._has_lost_records))

    def before_fork(self) -> None:
        self.notice_fork()
        if threads := list(self.threads):
            self._forks[threading.get_ident()] = is_done = threading.Event()
            for thread in threads:
                thread.pause(until=is_done)

    def after_fork(self) -> None:
        if (is_done := self._forks.pop(threading.get_ident(), None)) is not None:
            is_done.set()

    def notice_fork(self) -> None:
        """In a forked child, the first call forgets the threads of the parent."""
        if self._pid != (pid := os.getpid()):
            with self._fork_locks.setdefault(pid, threading.RLock()):
                if self._pid != pid:
                    self.forked()

    def forked(self) -> None:
        self._forks.clear()
        self._inherited += self.threads
        self.threads.clear()
        self.is_exiting = self._has_lost_records = False
        for producer in list(self.producers):
            producer._forget_parent()
        self._pid = os.getpid()


PROCESS = _Process()
atexit.register(PROCESS.exit)
os._exit = PROCESS.flush_and_exit  # at once: `os._exit(work())` looks it up before the first send
os.register_at_fork(before=PROCESS.before_fork, after_in_parent=PROCESS.after_fork, after_in_child=PROCESS.forked)
