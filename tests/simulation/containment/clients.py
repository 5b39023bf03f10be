"""The applications of the upkeep scenario, which can also write enough to matter to a disk."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from tests.simulation.history import ClientPartition
from tests.simulation.upkeep.clients import Applications

RECORD_BYTES = 25_000


class BulkApplications(Applications):
    async def write(self, sizes: Mapping[ClientPartition, int]) -> list[ClientPartition]:
        """Write so many bytes of values to each partition; return those that have not acknowledged all of them."""
        async with self._producer(delivery_timeout_ms=15_000) as producer:
            sent = [
                (partition, self._send(producer, partition, padding=min(RECORD_BYTES, size - start)))
                for partition, size in sizes.items()
                for start in range(0, size, RECORD_BYTES)
            ]
            await asyncio.gather(*[future for _, future in sent], return_exceptions=True)
        return sorted({partition for partition, future in sent if future.exception()})
