"""Runs the Produce shortcut for all connections that have received in one loop iteration. Layer 4.

A small request costs less to append than to schedule, check and count. A round therefore reads the lease and the clocks
once, appends for all connections, and only then writes their responses, which also keeps each phase in the processor's
caches. Invariant: a round only does early what the connections' jobs would do, and wakes them for all that it leaves.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Final, Protocol

from raftkafka.broker.requests.plain_writes import API, PlainWrites
from raftkafka.broker.turns import turns
from raftkafka.model.errors import ErrorCode
from raftkafka.ports.probe import Probe
from raftkafka.wire.busy_poll import BusyPoll

STEP_COST: Final = 1 << 20
"""A step cannot pause, so it begins no frame beyond this cost: 1 MiB, or 64 rows."""

Writes = list[tuple[Callable[[bytes], None], bytes]]


class ProduceStep:
    """What the frames between two pauses share. The shortcut adds to `cost`, `frames` and `answered`."""

    __slots__ = ("_now", "_probe", "answered", "began", "cost", "frames", "now_ms", "writes")

    def __init__(self, writes: PlainWrites, probe: Probe) -> None:
        self.writes = writes
        self._probe = probe
        self._now = asyncio.get_running_loop().time
        self.began = 0.0
        self.now_ms = self.cost = self.frames = self.answered = 0

    def begin(self) -> bool:
        """False if the node must leave all writes to the dispatch."""
        writes = self.writes
        self.began, self.now_ms = self._now(), writes.now_ms()
        self.cost = self.frames = self.answered = 0
        return writes.has_lease() and writes.has_started()

    def end(self) -> None:
        if self.frames:
            self._probe.kafka_request(API, self.frames)
        if self.answered:
            self._probe.request(API, ErrorCode.NONE, (self._now() - self.began) / self.frames, self.answered)


class Member(Protocol):
    """An exchange, as the round sees it."""

    def take_in_round(self, step: ProduceStep, writes: Writes) -> None: ...

    def leave_round(self) -> None: ...


class ProduceRound:
    """The round of one listener. A connection calls `schedule` if `members` is empty, and then appends itself."""

    def __init__(self, writes: PlainWrites, probe: Probe, busy_poll: BusyPoll | None) -> None:
        self.step = ProduceStep(writes, probe)
        self.members: deque[Member] = deque()
        self._busy_poll = busy_poll
        self._loop = asyncio.get_running_loop()
        self._turns = turns()

    def schedule(self) -> None:
        if self._busy_poll is not None:
            self._busy_poll.woke()
        self._loop.call_soon(self._run)

    def _run(self) -> None:
        members, step = self.members, self.step
        try:
            while members and step.begin() and self._turns.run_if_time_left(self._take_step):
                step.end()
        finally:
            while members:
                members.popleft().leave_round()
        if self._busy_poll is not None and step.answered == step.frames and not self._turns.new:
            self._busy_poll.rest()

    def _take_step(self) -> None:
        members, step = self.members, self.step
        writes: Writes = []
        while members and step.cost < STEP_COST:
            members.popleft().take_in_round(step, writes)
        for write, content in writes:
            write(content)
