"""Records of `__consumer_offsets` as Kafka's OffsetsMessageFormatter writes them up to 3.9: `[group,topic,partition]::...`. Pure."""

from __future__ import annotations

from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord, decode
from raftkafka.model.errors import ProtocolError
from raftkafka.operations.kafka_scripts.console_consumer.formatter import FormatError, Formatter
from raftkafka.record.iterate import Record


class OffsetsFormatter(Formatter):
    """Prints offset commits and skips group metadata records."""

    __slots__ = ()

    @property
    def values_only(self) -> bool:
        return False

    def record(self, partition: int, record: Record, *, append_time: bool, delivery_count: int | None = None) -> bytes:
        """Raises FormatError if the record comes from another topic."""
        try:
            found = None if record.key is None else decode(record.key, record.value)
        except ProtocolError as error:
            raise FormatError(f"the record of offset {record.offset} holds no committed offset: {error}") from error
        if not isinstance(found, OffsetRecord):
            return b""
        value = "NULL" if found.value is None else _committed(found.value)
        return f"[{found.group_id},{found.topic},{found.partition}]::{value}\n".encode()


def _committed(value: CommittedOffset) -> str:
    epoch = f"Optional[{value.leader_epoch}]" if value.leader_epoch >= 0 else "Optional.empty"
    expires = f"Some({value.expire_timestamp_ms})" if value.expire_timestamp_ms >= 0 else "None"
    return (
        f"OffsetAndMetadata(offset={value.offset}, leaderEpoch={epoch}, metadata={value.metadata}, "
        f"commitTimestamp={value.commit_timestamp_ms}, expireTimestamp={expires})"
    )
