"""`rk consume --group`: prints the records of this member's partitions. Layer 5.

A record counts as read once it is written. After a failed or interrupted write, the next member reads the batch again.
"""

from __future__ import annotations

from pathlib import Path

from raftkafka.cli.consume.partitions import POLL_MS, RECORDS_PER_POLL, Part, Reading, known_partitions, writing_to


class GroupReading(Reading):
    """A reading whose partitions and offsets the group chooses."""

    async def to(self, output: Path | None) -> None:
        """Like `Reading.to`. Raises ApiError also if the group rejects this consumer."""
        async with writing_to(output) as write, self.consumer:
            await known_partitions(self.consumer, self.topic, self.waiting_for)
            self.consumer.subscribe([self.topic])
            while self.max_messages != 0:
                for each, first, _, items in await self._next():
                    await write(await self._text(each, first, items))

    async def _next(self) -> list[Part]:
        if self.max_messages is None:
            return await super()._next()
        # Whatever is polled is committed, so the poll must respect the limit.
        polled = await self.consumer.poll(POLL_MS, min(self.max_messages, RECORDS_PER_POLL))
        return [
            (each, got[0].offset, got[-1].offset + 1, got if self._needs_records else [record.value for record in got])
            for each, got in polled.items()
        ]
