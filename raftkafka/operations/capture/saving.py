"""Takes a capture: streams the slices of topics from a cluster into a file.

Group offsets are read first, then the end of every slice, then the records. So the slices end at nearly the same time, and
a running consumer cannot get ahead of them. Records are masked before they reach the disk.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final

from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.schedules import PREFIX, target_of
from raftkafka.model.topics import INTERNAL_TOPICS, why_illegal
from raftkafka.operations.capture.batches import sliced
from raftkafka.operations.capture.contents import (
    Capture,
    CapturedPartition,
    CapturedTopic,
    CaptureError,
    CutTransaction,
    GroupOffset,
)
from raftkafka.operations.capture.file import write_header, write_partition
from raftkafka.operations.capture.frames import BATCHES, FrameWriter, writing
from raftkafka.operations.capture.masking import Mask
from raftkafka.operations.capture.slices import End, PartitionReader, Start
from raftkafka.operations.capture.source import Source

_FRAME_BYTES: Final = 1 << 20

Tell = Callable[[str], None]


@frozen
class Selection:
    """`topics` maps names to partitions, None for all; the other partitions are saved empty. Without topics, the groups' are taken."""

    topics: Mapping[str, Collection[int] | None]
    groups: Sequence[str] = ()
    start: Start = None
    end: End = None
    read_committed: bool = True

    def includes(self, partition: TopicPartition) -> bool:
        indexes = self.topics.get(partition.topic)
        return indexes is None or partition.partition in indexes


async def save(source: Source, selection: Selection, path: str, *, mask: Mask, warn: Tell, progress: Tell) -> Capture:
    """Write the capture to `path`, which stays unchanged after an error. Raises CaptureError, ApiError."""
    with writing(path) as out:
        by_group = {group: await source.committed(group) for group in selection.groups}
        offsets = [each for found in by_group.values() for each in found or ()]
        topics = await _topics(source, selection, offsets, warn)
        offsets = [each for each in offsets if each.topic in topics and each.partition < topics[each.topic].partitions]
        write_header(out, topics.values(), offsets, mask.parts)
        committed: dict[tuple[str, int], list[int]] = {}
        for each in offsets:
            committed.setdefault((each.topic, each.partition), []).append(each.offset)
        partitions = []
        for reader, end in await _ends(source, selection, topics.values(), warn):
            try:
                start = end
                if selection.includes(reader.partition):
                    start = await reader.start_offset(selection.start, end, committed.get(reader.partition, ()))
                partitions.append(await _copy(reader, range(start, end), out, mask, progress))
            except (CorruptionError, ProtocolError) as error:
                raise CaptureError(f"cannot read {reader.partition}: {error}") from error
    for group, found in by_group.items():
        if found is None:
            warn(f"group {group!r} is a share group: its start offsets and record states are not saved")
        else:
            _check_group(group, offsets, partitions, warn)
    return Capture(
        path=path,
        checksum=out.checksum,
        masked=mask.parts,
        topics=topics,
        partitions=tuple(partitions),
        offsets=tuple(offsets),
    )


async def _topics(
    source: Source, selection: Selection, offsets: Sequence[GroupOffset], warn: Tell
) -> dict[str, CapturedTopic]:
    topics = {}
    for name in selection.topics or sorted({each.topic for each in offsets} - INTERNAL_TOPICS):
        if name in INTERNAL_TOPICS:
            raise CaptureError(f"the internal topic {name} cannot be captured; --group saves the offsets of a group")
        if (illegal := why_illegal(name)) is not None:
            raise CaptureError(illegal)
        count = await source.partitions(name)
        if not count:
            if selection.topics:
                raise CaptureError(f"topic {name!r} does not exist")
            continue
        if (highest := max(selection.topics.get(name) or [0])) >= count:
            raise CaptureError(f"topic {name!r} has no partition {highest}: the highest is {count - 1}")
        topics[name] = CapturedTopic(name=name, partitions=count, configs=await _configs(source, name, warn))
        if name.startswith(PREFIX) or target_of(topics[name].configs):
            # A mask or a slice would hide what is delivered already, and the loaded copy would deliver it again.
            raise CaptureError(f"the schedule {name} cannot be captured; capture its target")
    if not topics:
        raise CaptureError(f"no committed offsets for group {', '.join(map(repr, selection.groups))}: use --topic")
    return topics


async def _configs(source: Source, topic: str, warn: Tell) -> dict[str, str]:
    try:
        return await source.configs(topic)
    except ApiError as error:
        # The usual rights of a consumer do not include DescribeConfigs.
        if error.code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            raise
        warn(f"topic {topic!r} is saved without its configs: the user lacks the DescribeConfigs permission")
        return {}


async def _ends(
    source: Source, selection: Selection, topics: Collection[CapturedTopic], warn: Tell
) -> list[tuple[PartitionReader, int]]:
    ends = []
    for partition in [TopicPartition(topic.name, index) for topic in topics for index in range(topic.partitions)]:
        reader = PartitionReader(source, partition, read_committed=selection.read_committed)
        included = selection.includes(partition)
        end, is_lowered = await reader.end_offset(selection.end if included else None)
        if is_lowered and included:
            warn(
                f"the slice of {partition} ends at offset {end}, where an open transaction begins (see --open-transactions)"
            )
        ends.append((reader, end))
    return ends


async def _copy(
    reader: PartitionReader, span: range, out: FrameWriter, mask: Mask, progress: Tell
) -> CapturedPartition:
    records, frame = 0, bytearray()
    unmarked: dict[int, CutTransaction] = {}
    async for whole, aborted in reader.batches(span.start, span.stop):
        batch = sliced(whole, span.start, span.stop, mask)
        if batch is None:
            continue
        header = batch.header
        if header.is_control:
            unmarked.pop(header.producer_id, None)
        else:
            records += 0 if aborted else header.records_count
            if header.is_transactional and header.producer_id not in unmarked:
                unmarked[header.producer_id] = CutTransaction(
                    producer_id=header.producer_id, first_offset=header.base_offset, committed=not aborted
                )
        frame += batch.content
        if len(frame) >= _FRAME_BYTES:
            out.write(BATCHES, bytes(frame))
            frame.clear()
            progress(f"{reader.partition}: at offset {header.next_offset} of {span.stop}")
    if frame:
        out.write(BATCHES, bytes(frame))
    captured = CapturedPartition(
        topic=reader.partition.topic,
        partition=reader.partition.partition,
        start_offset=span.start,
        end_offset=span.stop,
        records=records,
        cut_transactions=tuple(unmarked.values()) if reader.read_committed else (),
    )
    write_partition(out, captured)
    return captured


def _check_group(
    group: str, offsets: Sequence[GroupOffset], partitions: Sequence[CapturedPartition], warn: Tell
) -> None:
    own = {(each.topic, each.partition): each.offset for each in offsets if each.group == group}
    if not own:
        warn(f"group {group!r} has no committed offsets in these topics")
    outside = [
        f"{each.topic}-{each.partition}"
        for each in partitions
        if not each.start_offset <= own.get((each.topic, each.partition), each.start_offset) <= each.end_offset
    ]
    if outside:
        more = f" and {len(outside) - 1} more" if len(outside) > 1 else ""
        warn(f"the offset of group {group!r} is outside the slice of {outside[0]}{more}: its consumers will be reset")
