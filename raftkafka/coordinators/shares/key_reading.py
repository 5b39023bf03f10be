"""Reads the keys of the records in a topic with `share.keys.enable`, before any of them is delivered. May pause."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.shares.batches import Batches
from raftkafka.coordinators.shares.gaps import pass_over
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.job_keys import JobKeys, keys_of
from raftkafka.model.slices import pause, sliced_sparsely
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_records

KEYS_READ_BYTES: Final = 64 << 10
"""A read for keys takes at least this much, because most of its records may be blocked."""
STEP_RECORDS: Final = 500


def read_keys(share: SharePartition, deliveries: Deliveries, records: bytes | memoryview, batches: Batches) -> None:
    """The `batches` are those of `records`, and begin at or below the first unread offset."""
    keys, found = deliveries.keys, _keys_in(records, batches.stretches[0][0].start)
    for offsets, has_records in batches.stretches:
        for first in offsets[::STEP_RECORDS] if has_records else offsets[:1]:
            pause()
            if share.ready() is not deliveries or deliveries.keys is not keys:
                return
            if has_records:
                deliveries.read_keys(range(first, min(first + STEP_RECORDS, offsets.stop)), found, share.settings)
            else:
                pass_over(deliveries, offsets, batches)
    share.changed()


def _keys_in(records: bytes | memoryview, first: int) -> dict[int, JobKeys]:
    found: dict[int, JobKeys] = {}
    for position, header in iter_headers(records):
        pause()
        if header.is_control:
            continue
        with suppress(ApiError, CorruptionError):  # no member can decode such a batch either
            for each in sliced_sparsely(decode_records(records, position, check_crc=False, between=pause)):
                if each.headers and each.offset >= first and (keys := keys_of(each.offset, each.key, each.headers)):
                    found[each.offset] = keys
    return found
