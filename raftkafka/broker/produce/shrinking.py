"""Makes the smaller forms of a batch in a thread, one at a time."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, Protocol

from raftkafka.broker.jobs import runner
from raftkafka.model.errors import ErrorCode
from raftkafka.record.shrinking import smaller_batches

TOO_LARGE: Final = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)


class _Outcome(Protocol):
    @property
    def error_code(self) -> ErrorCode: ...


async def send_smaller[T: _Outcome](
    send: Callable[[bytearray], Awaitable[T]], batch: bytearray, own_codec: int, refusal: T
) -> T:
    """Send smaller forms of an uncompressed batch while the topic refuses their size, and return the last outcome.

    `refusal` is the outcome of the batch itself, and `own_codec` is the codec that the writer of its record chose.
    """
    forms, outcome = smaller_batches(batch, own_codec), refusal
    while outcome.error_code in TOO_LARGE:
        form = await asyncio.get_running_loop().run_in_executor(None, next, forms, None)
        runner.progressed()
        if form is None:
            break
        outcome = await send(form)
    return outcome
