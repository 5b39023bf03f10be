"""Passes many records through a task of `formats.records`, in batches."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from itertools import accumulate
from typing import Any, Final

from raftkafka.model.errors import RaftKafkaError
from raftkafka.schemas.sandbox import Sandbox

BATCH_MAX: Final = 1_000
BATCH_BYTES_MAX: Final = 512 << 10


async def translated(sandbox: Sandbox, task: str, how: object, items: Sequence[bytes]) -> AsyncIterator[Any]:
    """For each item, its result or the reason for its failure as a string. The task may answer only the first items."""
    done = 0
    most = BATCH_MAX
    while done < len(items):
        batch = _first_batch(items[done : done + most])
        try:
            results = await sandbox.run(task, how, batch)
            most = min(2 * most, BATCH_MAX)
        except (RaftKafkaError, OSError) as error:
            # Only a record that fails alone is to blame.
            results = []
            if len(batch) == 1:
                results.append(str(error).removeprefix("Invalid schema: "))
            most = 1
        done += len(results)
        for each in results:
            yield each


def _first_batch(items: Sequence[bytes]) -> list[bytes]:
    """The first items that fit `BATCH_BYTES_MAX` together; at least one."""
    totals = accumulate(map(len, items))
    count = sum(total <= BATCH_BYTES_MAX for total in totals)
    return list(items[: max(1, count)])
