"""Deliberate bugs in the driver and its servers: at least one for each invariant, with the story that finds it.

They edit the source of a function, so they need a process that runs the sources.
"""

from __future__ import annotations

import inspect
import textwrap
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final, NamedTuple

from raftkafka.broker.fetch.answer import FetchAnswer
from raftkafka.broker.fetch.delayed import DelayedFetch
from raftkafka.broker.fetch.fetching import Fetching
from raftkafka.broker.fetch.request import FetchRequest
from raftkafka.broker.fetch.row_checks import RowChecks
from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.handlers.authorization import commits
from raftkafka.listeners.clients.driver.driver import Driver
from raftkafka.listeners.clients.driver.round import Round, Step
from raftkafka.listeners.clients.exchange import Exchange
from raftkafka.listeners.clients.responses import ResponseQueue
from raftkafka.model.context import Granted
from raftkafka.storage.read.runs import RunCheck
from raftkafka.storage.replica.waiters import FetchWaiters


class Bug(NamedTuple):
    """`function` runs with `right` replaced by `wrong` in its source."""

    invariant: str
    story: str
    function: Any
    right: str
    wrong: str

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


BUGS: Final = {
    "rights outlast their image": Bug(
        "rights", "revoked_rights", Granted.holds_for, "return applied_index", "return True or applied_index"
    ),
    "a commit needs no right to its group": Bug(
        "rights", "revoked_rights", commits._why_not_commit,
        "access.why_not(_READ, AclResourceType.GROUP, table.group_id)", "ErrorCode.NONE",
    ),
    "any leader epoch is served": Bug(
        "leadership", "stale_epochs", RowChecks.check, "state, row.current_leader_epoch", "state, -1"
    ),
    "a follower serves consumers": Bug("leadership", "new_leader", RowChecks.check, "and self._table.rack_id", ""),
    "a new role wakes no fetch": Bug(
        "leadership", "new_leader", FetchWaiters.role_changed, "_notify(self.consumers)", "pass"
    ),
    "a write needs no lease": Bug("lease", "lost_lease", Step.__init__, "node.has_lease()", "True"),
    "a commit is confirmed without the lease": Bug(
        "lease", "lost_lease", CoordinatorLog.confirmed, "self._has_lease()", "True"
    ),
    "a session reads open transactions": Bug(
        "read_committed", "aborted_transaction", RowChecks.tell, "return stable if", "return stable if row.kept is None and"
    ),
    "a sessionless fetch reads open transactions": Bug(
        "read_committed", "aborted_transaction", RowChecks.tell, "return stable if", "return stable if row.kept and"
    ),
    "aborts are not listed": Bug(
        "read_committed", "aborted_transaction", FetchAnswer.take_records, "if self.is_committed", "if False"
    ),
    "batches are not verified": Bug("damage", "damaged_segment", RunCheck.extend, "!= crc", "is None"),
    "a large response counts against no budget": Bug(
        "memory", "large_responses", FetchRequest.attempt, "shrink(self.held_bytes)", "shrink(0)"
    ),
    "responses pile up before a stalled socket": Bug(
        "memory", "stalled_sockets", Driver._write_records, "not self.outlet.backlog_bytes", "True"
    ),
    "a step has no end": Bug("turns", "crowd", Round._take_step, "step.cost < STEP_COST", "True"),
    "bytes behind a fetch wait for its response": Bug(
        "order of responses", "bytes_behind_a_fetch", Exchange.is_full, "return pending in WRITE_KEYS and", "return"
    ),
    "a response overtakes a fetch that waits": Bug(
        "order of responses", "bytes_behind_a_fetch", ResponseQueue.add, "if self.slots", "if False"
    ),
    "a frame consumes the bytes behind it": Bug(
        "order of responses", "bytes_behind_a_fetch", Driver._serve_frames, "consume(at)", "consume(len(data))"
    ),
    "a wait begins again with each attempt": Bug(
        "order of responses", "too_few_bytes", DelayedFetch._wait, "if not self._is_delayed:",
        "self._waited_s = 0.0\n    if True:",
    ),
    "a commit overtakes the backlog": Bug(
        "order of the log", "commits_in_one_sync", CoordinatorLog._settled,
        "self.outcomes.add_brief(partial(settle, code))", "settle(code)",
    ),
    "records are not charged": Bug("quotas", "quotas", Fetching._on_answer, "self._is_metered(context)", "False"),
    "a quota does not bound a fetch": Bug("quotas", "backlog_under_a_quota", Fetching.serve, "self._is_metered(context)", "False"),
    "requests are not counted": Bug("metrics", "large_responses", Step.end, "if self._succeeded", "if False"),
    "bytes_out stands still": Bug("metrics", "large_responses", FetchAnswer.settle, "bytes_out += size", "bytes_out += 0"),
    "a login never expires": Bug("logins", "expired_logins", Driver._serve_frames, "self._login.served_until", "1e9"),
    "an observer is not asked": Bug("observers", "watched", Driver._serve_frame, "self.node.observers and", "False and"),
    "an observer is not told": Bug("observers", "watched", Driver._is_wanted, "return self.is_observed", "self.is_observed = False"),
    "an observer is asked twice": Bug("observers", "revoked_rights", Driver._is_wanted, "if not self._has_asked", "if True"),
}  # fmt: skip
