"""Followers save their log starts directory by directory."""

from __future__ import annotations

import asyncio
from unittest.mock import Mock

from raftkafka.broker.replication.log_starts import RETRY_S, LogStarts
from raftkafka.model.errors import DiskFullError


async def test_a_full_directory_holds_up_only_its_own_followers():
    followers = [Mock(space=each, offline=None, saved_log_start=0, log=Mock(log_start_offset=3)) for each in "ab"]
    full, reported = {"a"}, []

    async def save(partitions):
        if any(each.space in full for each in partitions):
            raise DiskFullError("no space left on device")

    starts = LogStarts(save, on_saved=reported.append)
    assert list(map(starts.durable, followers)) == [0, 0]
    await asyncio.sleep(2 * RETRY_S)
    assert list(map(starts.durable, followers)) == [0, 3]
    full.clear()
    await asyncio.sleep(2 * RETRY_S)
    assert reported == followers[::-1]
