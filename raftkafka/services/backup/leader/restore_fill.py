"""A leader's part in a restore: it downloads batches from the backup, and appends them to the logs that it leads.

Each request of the controller is one *step* of a few seconds. It names *pieces*, which are byte ranges of the backup's
objects. The logs are the only state, so any step may be repeated, also on another leader.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections import deque
from collections.abc import Container, Iterator, Sequence
from contextlib import aclosing
from itertools import zip_longest
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.backup_steps import FillLogs, FillLogsResponse, Piece
from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.model.errors import StorageError
from raftkafka.model.slices import sliced
from raftkafka.services.backup.downloads import downloaded
from raftkafka.services.backup.leader.restored_log import LogFill
from raftkafka.services.backup.reader import BackupReader

STEP_S: Final = 5.0
"""A step begins downloads for this long. It then waits as long for the followers of the logs that it completes."""
UNCOMMITTED_BYTES: Final = 64 << 20
"""A node that is further ahead of its followers waits for them, so that they stay in the ISR."""
FOLLOWERS_S: Final = 20.0
"""These waits may prolong a step by so much."""


async def fill_logs(services: Services, reader: BackupReader, request: FillLogs) -> FillLogsResponse:
    """Take one step, and report how far each of the request's logs is."""
    fills = await in_slices(lambda: [LogFill(job, services) for job in sliced(request.jobs)])
    await in_slices(_skip_gaps, fills)
    await _append_pieces(reader, fills)
    complete = [each for each in fills if each.has_all_batches]
    closed = await _close_logs(services, complete, committing=set(request.committing))
    logs = await in_slices(lambda: [each.outcome(is_closed=each in closed) for each in sliced(fills)])
    return FillLogsResponse(logs=tuple(logs))


def _skip_gaps(fills: Sequence[LogFill]) -> None:
    """A piece without bytes stands for offsets that the backup has lost. It is the only one of its job. May pause."""
    for fill in sliced(fills):
        if fill.missing and not fill.missing[0].size:
            with fill.noting_failure():
                fill.skip(fill.missing[0])


async def _append_pieces(reader: BackupReader, fills: Sequence[LogFill]) -> None:
    """Download and append the missing pieces, as far as the step's time allows."""
    deadline = _now() + STEP_S
    uncommitted: deque[tuple[LogFill, Piece]] = deque()
    uncommitted_bytes = 0
    # Downloads that have begun are used even after the deadline: on a slow network, none may have ended by then.
    async with aclosing(downloaded(reader, _in_turns(fills, deadline))) as arriving:
        async for fill, piece, content in arriving:
            if fill.failure is None:
                with fill.noting_failure():
                    await in_slices(fill.append, piece, content)
                    uncommitted.append((fill, piece))
                    uncommitted_bytes += piece.size

            while uncommitted_bytes > UNCOMMITTED_BYTES:
                oldest_fill, oldest_piece = uncommitted.popleft()
                uncommitted_bytes -= oldest_piece.size
                with oldest_fill.noting_failure():
                    await oldest_fill.wait_for_followers(oldest_piece.end, deadline + FOLLOWERS_S)


def _in_turns(fills: Sequence[LogFill], deadline: float) -> Iterator[tuple[LogFill, Piece]]:
    """The missing pieces, until `deadline`. The partitions take turns, because a follower fetches little of each at once."""
    queues = [[(fill, piece) for piece in fill.missing] for fill in fills]
    for turn in zip_longest(*queues):
        for fill, piece in filter(None, turn):
            if _now() >= deadline:
                return
            if fill.failure is None:
                yield fill, piece


async def _close_logs(services: Services, fills: Sequence[LogFill], *, committing: Container[int]) -> set[LogFill]:
    """End the transactions of logs that have all their batches, and set their starts. Return those that count as closed."""
    for fill in fills:
        with fill.noting_failure():
            await in_slices(fill.close_log, committing)

    deadline = _now() + STEP_S
    with_new_start = []
    for fill in fills:
        with fill.noting_failure():
            # A log's start cannot pass its high watermark.
            await fill.wait_for_followers(INT64_MAX, deadline)
            if await fill.raise_start():
                with_new_start.append(fill.partition)
        await sleep(0)

    try:
        await services.log_dirs.save_log_starts(with_new_start)
    except StorageError:
        return set()  # The directory has gone offline, and other replicas will lead.
    return set(fills)


def _now() -> float:
    return asyncio.get_running_loop().time()
