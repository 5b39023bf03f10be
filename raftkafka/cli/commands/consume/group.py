"""`rk consume --group`: prints the records of this member's partitions.

A record counts as read once it is written. After a failed or interrupted write, the next member reads the batch again.
"""

from __future__ import annotations

from pathlib import Path

from raftkafka.cli.commands.consume.partitions import Reading, known_partitions, writing_to


class GroupReading(Reading):
    """A reading whose partitions and offsets the group chooses."""

    async def to(self, output: Path | None) -> None:
        """Like `Reading.to`. Raises ApiError also if the group rejects this consumer."""
        # The group has committed what an earlier run wrote, so the file may be the only copy.
        async with writing_to(output, appends=True) as write, self.consumer:
            await known_partitions(self.consumer, self.topic, self.waiting_for)
            self.consumer.subscribe([self.topic])
            while self.max_messages != 0:
                await self._write_next(write, {})

    @property
    def _values_suffice(self) -> bool:
        """Whatever is polled is committed, and only a poll of records respects a limit."""
        return super()._values_suffice and self.max_messages is None
