"""Serves the frames of all connections that have something to do in one loop iteration.

A small request costs less to serve than to schedule, check and count. A round therefore reads the lease and the clocks
once, serves all connections, and only then writes their responses, which also keeps each phase in the processor's
caches. Invariants: a round only does early what the connections' jobs would do, and wakes them for all that it leaves.
Its time counts against the turn's budget (docs/design/event-loop.md).
"""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any, Final, Protocol

from raftkafka.broker.turns import Turns
from raftkafka.listeners.clients.driver.node import DrivenNode
from raftkafka.listeners.clients.driver.server import Server
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import unpaused
from raftkafka.model.table import Table
from raftkafka.ports.probe import Probe
from raftkafka.wire.busy_poll import BusyPoll

STEP_COST: Final = 1 << 20
"""A step cannot pause, so it begins no frame beyond this cost: that of appending 1 MiB, or 64 rows."""
POLLED_MAX_S: Final = 0.01
"""The loop does not poll after a request that took longer, such as a fetch that waited: it would save under 1% of that."""

_NONE: Final = ErrorCode.NONE


class Step:
    """What some frames share: the clocks, the lease, and a budget. Frames of one kind in a row are counted together."""

    def __init__(self, node: DrivenNode, probe: Probe, now: Callable[[], float]) -> None:
        self._probe, self._now = probe, now
        self.began, self.now_ms = now(), node.now_ms()
        self.has_lease, self.has_started = node.has_lease(), node.has_started()
        self.cost = 0
        self.is_answered = False
        """Whether a client has got all its responses soon after its request, so that its next one may follow at once."""
        self.has_waits = False
        self._name: str | None = None
        self._is_kafka = False
        self._served = self._succeeded = 0

    def count(self, server: Server, is_kafka: bool, table: Table) -> None:
        """A request has been served."""
        if server.name != self._name or is_kafka != self._is_kafka:
            self.end()
            self._name, self._is_kafka = server.name, is_kafka
        self._served += 1
        self.has_waits = self.has_waits or table.is_waiting

    def count_answer(self, server: Server, table: Table) -> None:
        """The request that was last counted has all its results."""
        code = table.error_code()
        if code is _NONE:
            self._succeeded += 1
        else:
            self._probe.request(server.name, code, self._now() - self.began)

    def end(self) -> None:
        """Report what has been counted."""
        if self._name is None:
            return
        self._probe.plain_frames(self._name, self._served, is_kafka=self._is_kafka)
        if self._succeeded:
            self._probe.request(self._name, _NONE, (self._now() - self.began) / self._served, self._succeeded)
        self._name, self._served, self._succeeded = None, 0, 0


class Member(Protocol):
    """A connection's driver, as the round sees it."""

    def take_in_round(self, step: Step, writes: list[Any]) -> None:
        """Add the function that writes to the connection, and its bytes, to `writes`."""

    def leave_round(self) -> None: ...


class Round:
    """The round of a listener's clients, or that of the nodes. Each has the budget of its own scheduler."""

    def __init__(self, node: DrivenNode, probe: Probe, busy_poll: BusyPoll | None, scheduler: Turns) -> None:
        self.members: deque[Member] = deque()
        """They have received bytes, or have a response to send."""
        self.woken: deque[Callable[[], int]] = deque()
        """The attempts of fetches that have news. One append can wake a thousand, so they go after the others."""
        self._node = node
        self._probe = probe
        self._busy_poll = busy_poll
        self._loop = asyncio.get_running_loop()
        self._now = self._loop.time
        self._turns = scheduler
        self._job = scheduler.job()
        self._is_scheduled = self._may_poll = False

    def new_step(self) -> Step:
        return Step(self._node, self._probe, self._now)

    def join(self, member: Member) -> None:
        self.members.append(member)
        if not self._is_scheduled:
            self._schedule()

    def wake(self, work: Callable[[], int]) -> None:
        """Run `work` soon, but not within this call. It returns its cost, and must neither pause nor raise."""
        self.woken.append(work)
        if not self._is_scheduled:
            self._schedule()

    def _schedule(self) -> None:
        self._is_scheduled = True
        if self._busy_poll is not None and self.members:
            self._busy_poll.woke()
        self._loop.call_soon(self._run)

    def _run(self) -> None:
        members, woken = self.members, self.woken
        joined = len(members)
        try:
            while (members or woken) and self._turns.run_if_time_left(self._take_step):
                pass
        finally:
            # A job costs more, but lets a new request pass a long queue. Those that one more turn can serve stay.
            self._is_scheduled = 0 < len(members) <= joined - len(members)
            if self._is_scheduled:
                self._loop.call_soon(self._run)
            while members and not self._is_scheduled:
                members.popleft().leave_round()
            if woken:
                self._turns.wake(self._job, self._go_on)
        if self._busy_poll is not None and self._may_poll and not self._turns.new:
            self._busy_poll.rest()

    def _go_on(self) -> None:
        """The woken fetches that the turn had no time for share one job, so they do not crowd out other requests."""
        with unpaused():
            self._take_step()
        if self.woken:
            self._turns.wake(self._job, self._go_on)

    def _take_step(self) -> None:
        step = self.new_step()
        writes: list[Any] = []
        while (self.members or self.woken) and step.cost < STEP_COST:
            if self.members:
                self.members.popleft().take_in_round(step, writes)
            else:
                step.cost += self.woken.popleft()()
        for write, content in writes:
            write(content)
        step.end()
        self._may_poll = step.is_answered and not step.has_waits
