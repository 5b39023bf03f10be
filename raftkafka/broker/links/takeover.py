"""A promotion by force, which needs no source. Layer 3. Invariant: each log is a prefix of the source's."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from functools import partial
from typing import Final

from raftkafka.broker.links.promotion import Promotion
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.errors import ApiError

LAST_OFFSETS_S: Final = 2.0
"""How long a promotion by force tries to get offsets from a source that has answered lately."""


class Takeover(Promotion):
    async def _attempt(self) -> None:
        follower = self._follower
        if (topics := await self._left()) is None:
            return
        if follower.link.state is LinkState.ACTIVE and follower.remote.silent_s < LAST_OFFSETS_S:
            with suppress(ApiError, TimeoutError):
                async with asyncio.timeout(LAST_OFFSETS_S):
                    await follower.measure()
                    await follower.follow_groups()
        await follower.progress.ask_leaders(topics)
        for topic in topics:
            for state in topic.partitions:
                key = topic.topic_id, state.index
                self._ends_before[key] = max(self._ends_before.get(key, -1), follower.progress.source_end(key))
        sealed = await self._move(topics, MirrorState.FORCING)
        await self._retried(partial(self._settle, sealed))
        await self._open(sealed)
        self._group_count = len(follower.groups)
        silent_s = follower.remote.silent_s
        ago = f", at least {silent_s:.0f} s ago," if silent_s >= LAST_OFFSETS_S else ""
        self._notes = [
            f"records that the source takes or took after its last answer{ago} are missing here",
            "groups may read some records again, or may have read records whose results are missing here",
            *[f"topic {t.name!r} was stopped: {t.mirror.reason}" for t in topics if t.mirror and t.mirror.reason],
        ]
        if any(row.final and row.final.aborted_transactions for row in self._led.values()):
            self._notes.append(
                "an aborted transaction may have been committed at the source, and in other partitions here"
            )
