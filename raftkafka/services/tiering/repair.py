"""Uploads records again that the store has lost and the leader's disk still has.

Runs on the leader. A repair is an upload whose manifest has new remote segments in the place of the lost ones. The head
keeps its offsets. It gives up no record: what the disk lacks too stays listed, so the operator can still put it back.

A lost manifest is written again only if the disk has all the records that it has listed. Until then, the partition's
uploads wait. If the object `owner` is lost too, a repair waits for a takeover. Records that only a follower has are
repaired once that follower leads.
"""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.broker.partitions.follower_copies import oldest_copy
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.escaping import shell_command
from raftkafka.model.ids import Offset
from raftkafka.model.tiers import Head
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.tiering.segment_upload import Upload
from raftkafka.storage.log import LogChangedError
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.formats import Entry


class Repair(Upload):
    """One repair, which builds the next generation of a partition's head. It runs once."""

    async def replace(self, lost: Sequence[Entry]) -> Head:
        """Replace the remote segments and pages in `lost`, and the manifest in any case.

        Raises:
            BadObjectError: a manifest or a page is lost, and the disk lacks some of its records. It names the remedy.
            StoreError, ApiError, LogChangedError, CorruptionError, StorageError: as `Upload.run`.
        """
        head = self._old_head
        async with self._puts:
            try:
                entries, epochs = await self._kept_of_old_manifest()
            except BadObjectError as error:
                epochs = EpochHistory()
                entries = await self._instead_of_listing(error, head.start, head.end, epochs)
            else:
                entries = await self._mended(entries, lost)
        return await self._write_manifest(entries, epochs)

    async def _mended(self, entries: Sequence[Entry], lost: Sequence[Entry]) -> list[Entry]:
        mended: list[Entry] = []
        for entry in formats.after(entries, self._old_head.start):
            if entry.is_page and any(each.start < entry.end and entry.start < each.end for each in lost):
                mended.append(await self._mended_page(entry, lost))
            elif entry in lost:
                mended += await self._instead_of_segment(entry)
            else:
                mended.append(entry)
        return mended

    async def _mended_page(self, page: Entry, lost: Sequence[Entry]) -> Entry:
        try:
            segments = await self._objects.entries(self._directory, page.name)
        except BadObjectError as error:
            start = max(page.start, self._old_head.start)
            return await self._write_page(await self._instead_of_listing(error, start, page.end, EpochHistory()))
        return await self._write_page(await self._mended(segments, lost))

    async def _instead_of_segment(self, segment: Entry) -> list[Entry]:
        """If the local log begins within the remote segment, the old entry stays for the records before."""
        start = max(segment.start, self._old_head.start, self._partition.log.log_start_offset)
        if start >= segment.end:
            return [segment]
        again = await self._upload_again(start, segment.end, EpochHistory())
        if start <= max(segment.start, self._old_head.start):
            return again
        rest_bytes = max(0, segment.size - sum([each.size for each in again]))
        return [segment._replace(end=start, size=rest_bytes), *again]

    async def _instead_of_listing(
        self, error: BadObjectError, start: Offset, end: Offset, epochs: EpochHistory
    ) -> list[Entry]:
        local_start = self._partition.log.log_start_offset
        if local_start > start:
            raise BadObjectError(_with_remedy(self._partition, error, before=min(local_start, end)))
        return await self._upload_again(start, end, epochs)

    async def _upload_again(self, start: Offset, end: Offset, epochs: EpochHistory) -> list[Entry]:
        """Remote segments for exactly these offsets, one for each local segment."""
        entries: list[Entry] = []
        for segment in self._partition.log.cleanup.between(start, end):
            entry = await self._upload_segment(entries[-1].end if entries else start, segment, epochs)
            if entry is not None:
                entries.append(entry)
        if not entries or entries[-1].end != end:
            raise LogChangedError
        return entries


def _with_remedy(partition: Partition, error: BadObjectError, *, before: Offset) -> str:
    """What the operator can do about a lost manifest or page, whose records below `before` no local segment has."""
    if partition.leader is None:
        return str(error)
    copy = oldest_copy(partition)
    if copy is not None and copy.start < before:
        return f"{error}; put it back if you can; {copy.remedy}"
    index = partition.topic_partition.partition
    deletion = shell_command("rk topic delete-records", partition.topic, partition=index, before=before)
    return f"{error}; no replica has its first records, so put it back, or give them up permanently, with `{deletion}`"
