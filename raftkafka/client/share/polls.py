"""Hands records to an application that polls and acknowledges them itself."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from contextlib import suppress

from raftkafka.client.retry_origin import at_origin
from raftkafka.client.share.fetcher import ShareFetcher
from raftkafka.client.share.lots import Lot
from raftkafka.client.types import ShareRecord


class Polls:
    """Drives the machine's `Polling`."""

    def __init__(self, fetcher: ShareFetcher) -> None:
        self.is_polling = False
        self._fetcher = fetcher
        self._loop = asyncio.get_running_loop()
        self._stepped = asyncio.Event()
        self._is_stopped = False
        self._handed_out: dict[int, tuple[Lot, int, ShareRecord]] = {}
        """The lot and offset of each record, by its identity: two deliveries of one record can be equal."""

    def stop(self) -> None:
        self._is_stopped = True
        self._handed_out.clear()
        self._stepped.set()

    async def poll(self, timeout_s: float, limit: int) -> list[ShareRecord]:
        """Raises the fetcher's error if there are no records."""
        fetcher, machine, time = self._fetcher, self._fetcher.machine, self._loop.time
        deadline = time() + timeout_s
        machine.polling.begin(limit, deadline)
        self.is_polling, fetcher.on_step = True, self._stepped.set
        fetcher.wake()
        try:
            await sleep(0)  # a loop of polls that never have to wait must not keep other tasks from running
            with suppress(TimeoutError):
                async with asyncio.timeout_at(deadline):
                    while machine.buffer.next_lot(time()) is None and fetcher.error is None and not self._is_stopped:
                        self._stepped.clear()
                        await self._stepped.wait()
        finally:
            self.is_polling = False
            machine.polling.end(time())
        records: list[ShareRecord] = []
        for lot, taken in () if self._is_stopped else machine.polling.take(time()):
            for each in taken:
                records.append(record := at_origin(fetcher.settings.group_id, each))
                self._handed_out[id(record)] = lot, each.offset, record
        if records:
            fetcher.wake()  # the records that are left must not wait long
        elif (error := fetcher.error) is not None:
            fetcher.error = None
            raise error
        return records

    def acknowledge(self, record: ShareRecord, kind: int) -> None:
        found = self._handed_out.pop(id(record), None)
        if found is None:
            raise ValueError("the record is acknowledged already, or is not one that poll() of this consumer returned")
        lot, offset, _ = found
        lot.acknowledge(offset, kind)
        self._fetcher.wake()
