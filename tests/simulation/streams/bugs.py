"""Deliberate bugs in plain frames: at least one for each of their invariants, with the story that finds it."""

from __future__ import annotations

import inspect
import textwrap
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final, NamedTuple

from raftkafka.broker.handlers.plain_commit import admit
from raftkafka.broker.handlers.plain_fetch import SessionFetch
from raftkafka.listeners.clients.plain import sessionless
from raftkafka.listeners.clients.plain.fetch import FetchTaker
from raftkafka.listeners.clients.plain.frames import PlainFrames
from raftkafka.listeners.clients.plain.parking import Parking
from raftkafka.listeners.clients.plain.round import Round, Step

from raftkafka.broker.coordinators.log import CoordinatorLog
from raftkafka.broker.fetch.checks import may_read_tail
from raftkafka.replica.waiters import FetchWaiters
from raftkafka.storage.read.tail import read_tail_in_python
from tests.simulation.streams.playing import Way


class Bug(NamedTuple):
    """`function` runs with `right` replaced by `wrong` in its source. A bug in a twin needs the way in Python."""

    invariant: str
    story: str
    function: Any
    right: str
    wrong: str
    way: Way = Way.COMPILED

    @contextmanager
    def applied(self) -> Iterator[None]:
        """The code object is replaced, so the bug also reaches the modules that have imported the function."""
        function, code, made = self.function, self.function.__code__, {}
        source = textwrap.dedent(inspect.getsource(function))
        assert self.right in source, f"{function.__qualname__} has changed: adapt its deliberate bug"
        exec(source.replace(self.right, self.wrong), function.__globals__, made)
        function.__code__ = made[function.__name__].__code__
        try:
            yield
        finally:
            function.__code__ = code


_TWIN: Final = Way.PYTHON
_TAKE: Final = FetchTaker._take
_UNDECIDED: Final = "state.producers.undecided or"

BUGS: Final = {
    "rights outlast their image": Bug(
        "rights", "revoked_rights", sessionless.Sessionless.answer, "self._store.image is not self._image or", ""
    ),
    "a commit needs no right to its group": Bug(
        "rights", "revoked_rights", admit, "broker.may(context, _READ, _GROUP, group_id)", "True"
    ),
    "any leader epoch is served": Bug(
        "leadership", "stale_epochs", may_read_tail, "leader_epoch == NO_EPOCH", "True"
    ),
    "a follower serves consumers": Bug(
        "leadership", "new_leader", may_read_tail, "state.leader is not None", "True", _TWIN
    ),
    "a new role wakes no fetch": Bug(
        "leadership", "new_leader", FetchWaiters.role_changed, "_notify(self.consumers)", "pass"
    ),
    "a write needs no lease": Bug("lease", "lost_lease", Step.begin, "broker.has_lease()", "True"),
    "a commit is confirmed without the lease": Bug(
        "lease", "lost_lease", CoordinatorLog.confirmed, "self._has_lease()", "True"
    ),
    "a session reads open transactions": Bug(
        "read_committed", "aborted_transaction", SessionFetch._entry, _UNDECIDED, ""
    ),
    "a sessionless fetch reads open transactions": Bug(
        "read_committed", "aborted_transaction", sessionless._rows_of, _UNDECIDED, "", _TWIN
    ),
    "aborts are not listed": Bug(
        "read_committed", "aborted_transaction", sessionless._aborted, "partition.log.aborted.between(start, end)", "[]"
    ),
    "batches are not verified": Bug(
        "damage", "damaged_segment", read_tail_in_python, "size, _, next_offset", "return bytes(records); size, _, _", _TWIN
    ),
    "a response has any size": Bug("memory", "large_responses", _TAKE, "ALLOWANCE_BYTES", "(1 << 20)"),
    "responses pile up before a stalled socket": Bug(
        "memory", "stalled_sockets", _TAKE, "frames.outlet.backlog_bytes", "False"
    ),
    "a step has no end": Bug("turns", "crowd", Round._take_step, "step.cost < STEP_COST", "True"),
    "bytes behind a frame do not unpark it": Bug(
        "order of responses", "bytes_behind_a_fetch", PlainFrames._take_next, "self.parking.is_waiting = False",
        "if self.parking.is_waiting: return b''",
    ),
    "a response consumes the bytes behind its frame": Bug(
        "order of responses", "bytes_behind_a_fetch", _TAKE, "if size != 4 + int.from_bytes(view[:4]) or",
        "if not (view := view[: 4 + int.from_bytes(view[:4])]) or",
    ),
    "a wait begins again when it is handed over": Bug(
        "order of responses", "half_closed", Parking.rest_of, "max(0, left_ms)", "request.max_wait_ms"
    ),
    "a commit overtakes the backlog": Bug(
        "order of the log", "commits_on_both_ways", CoordinatorLog._settled,
        "self.outcomes.add_brief(partial(settle, code))", "settle(code)",
    ),
    "records are not charged": Bug("quotas", "quotas", _TAKE, "if is_metered and served", "if False"),
    "a fetch needs no headroom": Bug("quotas", "quotas", _TAKE, "is_metered and not", "False and not"),
    "requests are not counted": Bug("metrics", "large_responses", PlainFrames.count, "self.probe.request", "(lambda *_: None)"),
    "bytes_out stands still": Bug("metrics", "large_responses", _TAKE, "bytes_out += record_bytes", "bytes_out += 0"),
    "a login never expires": Bug("logins", "expired_logins", PlainFrames._offer, "self._login.served_until", "1e9"),
    "the watcher is not asked": Bug("test clusters", "watched", PlainFrames._offer, "broker.watcher is not None", "False"),
    "the watcher is not told": Bug("test clusters", "watched", _TAKE, "frames.broker.watcher is not None", "False"),
}  # fmt: skip
