"""A coordinator's log on a partition whose commits and refusals the test controls."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from itertools import count
from types import SimpleNamespace

from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.coordinators.rules.groups.records import encode_checked
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import PAUSE, unpaused
from raftkafka.record.iterate import decode_pairs
from raftkafka.storage.replica.waiters import CommitQueue


async def settled():
    """Everything that needs no timer has happened."""
    await asyncio.sleep(1 / 1024)


@contextmanager
def in_pause(number, event):
    """`event` happens in this pause of the block, counted from 0. The list is empty if the block has too few pauses."""
    pauses, results = count(), []

    def pause():
        if next(pauses) == number:
            with unpaused():
                results.append(event())

    token = PAUSE.set(pause)
    try:
        yield results
    finally:
        PAUSE.reset(token)


class ScriptedPartition:
    """`batches` has the keys and values of each append. While `is_held`, they wait for `commit`.

    Each append takes the next of `codes` as its outcome, and `refusal` once there is none left.
    """

    def __init__(self):
        self.leader, self.leader_epoch, self.high_watermark = True, 3, 0
        self.appender = self
        self.config = SimpleNamespace(message_max_bytes=1 << 20, segment_bytes=1 << 30)
        self.log = SimpleNamespace(config=self.config, log_end_offset=0)
        self.waiting_commits = CommitQueue()
        self.batches, self.codes, self.refusal = [], [], ErrorCode.NONE
        self.is_held, self.has_lease = False, True

    def coordinator_log(self, encode=encode_checked, **more):
        clock = SimpleNamespace(now_ms=lambda: 1_000)
        return CoordinatorLog(
            partition=self, epoch=3, clock=clock, has_lease=lambda: self.has_lease, encode=encode, **more
        )

    @property
    def rows(self):
        return [row for batch in self.batches for row in batch]

    def append(self, batch, **_):
        if code := self.codes.pop(0) if self.codes else self.refusal:
            raise ApiError(code)
        self.batches.append([(key, value) for _, key, value in decode_pairs(bytes(batch), 0)])
        self.log.log_end_offset += len(self.batches[-1])
        if not self.is_held:
            self.commit()
        return SimpleNamespace(last_offset=self.log.log_end_offset - 1)

    def commit(self, end=None):
        self.high_watermark = self.log.log_end_offset if end is None else end
        self.waiting_commits.complete(self.high_watermark)

    def depose(self):
        self.leader, self.refusal = None, ErrorCode.NOT_LEADER_OR_FOLLOWER
        self.waiting_commits.fail(self.refusal)
