"""The errors for a batch in which a scan has found flawed records. Pure.

As in Kafka, each record without a required key or with a refused timestamp is listed, and a timestamp decides the error
code if both occur. A malformed batch lists no record. The native protocol carries only the message.
"""

from array import array
from typing import Final

from raftkafka.model.bad_records import EXPLAINED_MAX, NAMED_MAX, BadRecords, BadRecordsError
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.scanning import KEYLESS, SOUND, UNTIMELY, Scan

IN_MESSAGE_MAX: Final = 3
"""The most records that an error message lists, as in Kafka."""


def malformed(found: Scan) -> ApiError:
    index = found.first_flawed
    what = "more bytes follow them" if index == found.count else f"record {index} is malformed or missing"
    return ApiError(ErrorCode.INVALID_RECORD, f"the batch header announces {found.count} records, but {what}")


def keyless_or_untimely(found: Scan) -> BadRecordsError:
    limits_ms = found.earliest_ms, found.latest_ms
    _, indexes, _, times_ms = found.list_bad(found.flaw, IN_MESSAGE_MAX, IN_MESSAGE_MAX)
    more = f" and {found.flawed - len(indexes)} more" if found.flawed > len(indexes) else ""
    if found.flaw == UNTIMELY:
        code, rule = ErrorCode.INVALID_TIMESTAMP, f"the topic takes timestamps from {limits_ms[0]} to {limits_ms[1]};"
        listed = ", ".join(f"record {index} has {time_ms}" for index, time_ms in zip(indexes, times_ms, strict=True))
    else:
        code, rule = ErrorCode.INVALID_RECORD, "compacted topics accept no record without a key:"
        listed = ", ".join(f"record {index}" for index in indexes)
    total, indexes, keyless, times_ms = found.list_bad(KEYLESS, NAMED_MAX, EXPLAINED_MAX)
    records = BadRecords(count=total, indexes=indexes, keyless=keyless, times_ms=times_ms, limits_ms=limits_ms)
    return BadRecordsError(code, f"{rule} of the batch, counted from 0, {listed}{more}", records)


def append_time_from_producer(found: Scan, stated_ms: int, *, limits_ms: tuple[int, int] | None) -> BadRecordsError:
    """The header gives all records one timestamp, which is outside of `limits_ms` or refused for its type."""
    _, indexes, keyless, _ = found.list_bad(SOUND, NAMED_MAX, EXPLAINED_MAX)
    times_ms = array("q", [stated_ms]) * len(keyless)
    records = BadRecords(count=found.count, indexes=indexes, keyless=keyless, times_ms=times_ms, limits_ms=limits_ms)
    text = "a producer must not set the timestamp type LogAppendTime"
    return BadRecordsError(ErrorCode.INVALID_TIMESTAMP, text, records)
