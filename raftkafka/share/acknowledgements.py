"""Checks the form of a partition's acknowledgements, and reads them as runs of one type. Layer 1, pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from raftkafka.model.api.share_fetch import AcknowledgementBatch, AcknowledgeType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced_rows

_TYPES: Final = tuple(AcknowledgeType)
_RUN: Final = re.compile(b"\0+|\1+|\2+|\3+|\4+")
_WITH_RENEW: Final = bytes(_TYPES)
_WITHOUT_RENEW: Final = _WITH_RENEW[:-1]


def check_form(batches: Sequence[AcknowledgementBatch], *, may_renew: bool) -> None:
    """May pause.

    Raises:
        ApiError: INVALID_REQUEST.
    """
    previous = -1
    for batch in sliced_rows(batches):
        first, last, types = batch.first_offset, batch.last_offset, batch.acknowledge_types
        # As in Kafka, an overlap of one offset fails later, as a record in the wrong state.
        if first > last or first < previous:
            raise ApiError(ErrorCode.INVALID_REQUEST, "The acknowledged ranges must ascend, and must not overlap.")
        if len(types) not in (1, last - first + 1):
            raise ApiError(ErrorCode.INVALID_REQUEST, "A range needs one acknowledge type, or one for each offset.")
        if unknown := types.translate(None, _WITH_RENEW if may_renew else _WITHOUT_RENEW):
            if unknown[0] == AcknowledgeType.RENEW:
                raise ApiError(ErrorCode.INVALID_REQUEST, "A request that renews locks must say so.")
            raise ApiError(ErrorCode.INVALID_REQUEST, f"There is no acknowledge type {unknown[0]}.")
        previous = last


def runs(batch: AcknowledgementBatch, start: int) -> Iterator[tuple[int, int, AcknowledgeType]]:
    """The first offset, last offset and type of each run from `start` on. The batch has passed `check_form`."""
    first, types = batch.first_offset, batch.acknowledge_types
    if len(types) == 1:
        yield max(first, start), batch.last_offset, _TYPES[types[0]]
        return
    for run in _RUN.finditer(types, max(0, start - first)):
        yield first + run.start(), first + run.end() - 1, _TYPES[types[run.start()]]
