"""Removes the marks that no longer matter.

Invariant: a mark stays while the log has the record that it names, or while its job could start. Retention keeps an
unfinished job, so its mark cannot expire before a worker has reached it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from raftkafka.client.jobs.finding import find
from raftkafka.client.jobs.logs import EVERYTHING, matches, partitions_of
from raftkafka.client.jobs.marks import Kind, Mark, mark_in
from raftkafka.model.api.offsets import EARLIEST

if TYPE_CHECKING:
    from raftkafka.client.jobs.queue_view import QueueView
    from raftkafka.client.producer.producer import Producer

AGE_MIN_MS: Final = 7 * 86_400_000
"""A crash may have left a second copy of a job, which comes after the one that was skipped."""


async def sweep(queue: QueueView, producer: Producer, now_ms: int) -> None:
    """Raises RaftKafkaError."""
    admin, old = queue.admin, dict[bytes, Mark]()
    async for _, record in matches(await queue.marks.search(), *EVERYTHING):
        old.pop(key := record.key or b"", None)
        if record.timestamp_ms <= now_ms - AGE_MIN_MS and (mark := mark_in(record.value)) is not None:
            old[key] = mark
    if not old:
        return
    places = await partitions_of(admin, sorted({each.place.topic for each in old.values()}))
    firsts = await admin.list_offsets(dict.fromkeys(places, EARLIEST))
    for key, mark in old.items():
        if mark.place in firsts and firsts[mark.place].offset <= mark.offset:
            continue
        if mark.kind in (Kind.ASKED, Kind.PROMISED):  # the job may have moved on to another record
            job_id = key.partition(b" ")[2].decode(errors="surrogatepass")
            if await find(admin, job_id, [queue.topic], queue.group) is not None:
                continue
        await queue.marks.write(producer, key, None)
