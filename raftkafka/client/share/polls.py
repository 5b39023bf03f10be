"""Hands records to an application that polls and acknowledges them itself. Layer 3.

Nothing is fetched ahead: the application may take long over its records, and other members could work on the next.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from raftkafka.client.share.fetcher import ShareFetcher
from raftkafka.client.share.lots import Lot
from raftkafka.client.types import ShareRecord

AFTER_EMPTY_S: Final = 1.0
"""How long the demand of an empty poll lasts, so that polls without a timeout get records too."""


class Polls:
    """Implements `fetcher.Demand`."""

    def __init__(self, fetcher: ShareFetcher) -> None:
        self.is_polling = False
        self._fetcher = fetcher
        self._loop = asyncio.get_running_loop()
        self._news = asyncio.Event()
        self._limit = 0
        self._until = 0.0
        self._is_stopped = False
        self._handed_out: dict[int, tuple[Lot, ShareRecord]] = {}
        """By the identity of the record: two deliveries of one record can be equal."""

    def wanted(self, buffered: int) -> int:
        return self._limit if not buffered and self._loop.time() <= self._until else 0

    def keeps(self, lot: Lot) -> bool:
        return False

    def arrived(self) -> None:
        self._news.set()

    def stop(self) -> None:
        self._is_stopped = True
        self._handed_out.clear()
        self._news.set()

    async def poll(self, timeout_s: float, limit: int) -> list[ShareRecord]:
        """Raises the fetcher's error if there are no records."""
        fetcher, deadline = self._fetcher, self._loop.time() + timeout_s
        self._limit, self._until, self.is_polling = limit, deadline + AFTER_EMPTY_S, True
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout_at(deadline):
                    while fetcher.next_lot() is None and fetcher.error is None and not self._is_stopped:
                        self._news.clear()
                        fetcher.wake()
                        await self._news.wait()
        finally:
            self._until, self.is_polling = self._loop.time() + AFTER_EMPTY_S, False
        if records := self._take(limit):
            self._limit = 0
        elif (error := fetcher.error) is not None:
            fetcher.error = None
            raise error
        return records

    def _take(self, limit: int) -> list[ShareRecord]:
        records: list[ShareRecord] = []
        while len(records) < limit and not self._is_stopped and (lot := self._fetcher.next_lot()) is not None:
            taken = lot.records[lot.taken : lot.taken + limit - len(records)]
            lot.taken += len(taken)
            self._handed_out.update({id(record): (lot, record) for record in taken})
            records += taken
        return records

    def acknowledge(self, record: ShareRecord, kind: int) -> None:
        found = self._handed_out.pop(id(record), None)
        if found is None:
            raise ValueError("the record is acknowledged already, or is not one that poll() of this consumer returned")
        found[0].acknowledge(record.offset, kind)
        self._fetcher.wake()
