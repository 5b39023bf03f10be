"""Corrects or refuses a produced batch that cannot be stored as it was sent. Pure.

Like Kafka, the broker corrects a wrong largest timestamp and does not refuse the batch.
"""

from struct import Struct
from typing import Final

from crc32c import crc32c

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TIMESTAMP
from raftkafka.record import refusals
from raftkafka.record.compression import compress
from raftkafka.record.header import (
    CRC_START,
    HEADER,
    HEADER_BYTES,
    LENGTH_OVERHEAD,
    LOG_APPEND_TIME,
    TRANSACTIONAL,
    BatchHeader,
)
from raftkafka.record.scanning import KEYLESS, MALFORMED, MISNUMBERED, Scan, renumber

_CRC: Final = Struct(">I")


class UnusableBatchError(ApiError):
    """The compressed records cannot be used. Kafka has no error code for this, and answers UNKNOWN_SERVER_ERROR."""


def corrected(
    batch: memoryview, section: memoryview, found: Scan, *, stamps_append_time: bool, codec: int
) -> memoryview:
    """`batch` with its header changed in place, or a new batch. `section` has its uncompressed records.

    `codec` is the one with which it is stored.

    Raises:
        ApiError: INVALID_RECORD or INVALID_TIMESTAMP.
    """
    header = BatchHeader._make(HEADER.unpack_from(batch))
    flaw, stated_ms = found.flaw, header.max_timestamp
    if flaw == MALFORMED:
        raise refusals.malformed(found)
    # A record without a key is refused for that, whatever its timestamp.
    if header.attributes & LOG_APPEND_TIME and (flaw != KEYLESS or found.flawed < found.count):
        if stamps_append_time or stated_ms == NO_TIMESTAMP:
            raise refusals.append_time_from_producer(found, stated_ms, limits_ms=None)
        if not found.earliest_ms <= stated_ms <= found.latest_ms:
            raise refusals.append_time_from_producer(found, stated_ms, limits_ms=(found.earliest_ms, found.latest_ms))
    if flaw > MISNUMBERED:
        raise refusals.keyless_or_untimely(found)
    if flaw and codec and codec == header.compression:
        text = f"record {found.first_flawed} of the batch has a wrong offset delta"
        raise UnusableBatchError(ErrorCode.INVALID_RECORD, text)
    if flaw or codec != header.compression:
        batch = memoryview(bytearray(HEADER_BYTES) + compress(codec, renumber(section) if flaw else section))
    sealed = header._replace(
        batch_length=len(batch) - LENGTH_OVERHEAD,
        attributes=header.attributes & TRANSACTIONAL | codec,
        max_timestamp=stated_ms if stamps_append_time else found.largest_ms,
    )
    HEADER.pack_into(batch, 0, *sealed)
    _CRC.pack_into(batch, 17, crc32c(batch[CRC_START:]))
    return batch
