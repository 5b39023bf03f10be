"""The records that a ShareFetch step must get from one partition of a share group."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from tests.histories.client import about
from tests.histories.difference import Difference
from tests.histories.expected.predicting import Predictions
from tests.histories.expected.queues import Queue, Queues, Records, ranges, records
from tests.histories.steps.share_fetch import PLENTY

_WHOLE_BYTES: Final = 2_048
_WHOLE_BYTES_PER_RECORD: Final = 64
"""A batch within one of these limits is sent whole."""


def rest_of_batch(queue: Queue, available: Records, size: int) -> int:
    """How many more records would finish the batch in which a response of this size ends."""
    offset, count = available[size - 1]
    rest = [(at, count) for at in queue.log.batch_at(offset).offsets if at > offset]
    return sum(one == other for one, other in zip(rest, available[size:], strict=False))


def spare(step: Any) -> int:
    """How many records a fetch may add to finish a batch."""
    return 4 * (step.max_records - 1) if step.finishes_batches else 0


def first_suspect(queues: Queues, queue: Queue, available: Records) -> int | None:
    """Its position among the available records."""
    return next((at for at, each in enumerate(available) if queue.is_suspect(*each, queues.limit)), None)


def _sizes(step: Any, queues: Queues, queue: Queue, available: Records) -> range:
    """How many of the available records one response may have."""
    size = least = min(step.max_records, len(available))
    rest = rest_of_batch(queue, available, size)
    if available[size - 1][1] > 1:  # acknowledgements may have split the batch
        size += min(rest, spare(step))
    elif rest <= spare(step):
        size = least = size + rest
    suspect = first_suspect(queues, queue, available)
    halvings = [count - max(2, (queues.limit + 1) // 2) for _, count in available]
    throttled = next((at for at, each in enumerate(halvings) if each > 0 or at == suspect), size)
    if throttled > 0:
        return range(min(least, throttled), min(size, throttled) + 1)
    offset, count = available[0]
    most = 1 if count == queues.limit or suspect == 0 else max(1, queue.together[offset] >> halvings[0])
    return range(1, min(size, most) + 1)


def _excerpts(queue: Queue, response: Records) -> list[list[int]] | None:
    """The offsets of each large batch of which the response has only a part. Only padding makes a batch large."""
    offsets, whole_bytes = {at for at, _ in response}, max(_WHOLE_BYTES, _WHOLE_BYTES_PER_RECORD * len(response))
    large = [set(each.offsets) for each in queue.log.batches if each.step.padding * len(each.offsets) > whole_bytes]
    return [sorted(each & offsets) for each in large if each & offsets and each - offsets] or None


def _totals(found: Difference, queues: Queues, queue: Queue, available: Records) -> Iterator[Records]:
    """What all responses of a step have together. The first suspect is the last record, whatever its partition.

    The order in which a session's partitions take turns is left open.
    """
    suspect = first_suspect(queues, queue, available)
    elsewhere = sum(
        queues[place].is_suspect(*each, queues.limit)
        for key, acquired in found.our_answer.items()
        if key.endswith(" acquired")
        and (place := key.partition(" ")[0].replace("'", "")) != found.place
        and place in queues
        for each in records(acquired)
    )
    if not elsewhere:
        yield available if suspect is None else available[: suspect + 1]
    elif elsewhere == 1:
        yield from (available[:size] for size in range(len(available[:suspect]) + 1))


def deliveries(found: Difference, queues: Queues) -> Predictions:
    """The step shows its first response only if that is certain, and then does not exceed `max_records`."""
    step, queue = found.step, queues.opened(found.place)
    available = queue.available(committed=queues.committed) if queues.acquires(step) else []
    is_limited, is_alone = step.max_records < PLENTY, sum(key.endswith(" acquired") for key in found.our_answer) == 1
    is_certain = not any(key.endswith(" ack_error") for key in found.our_answer) and (is_alone or not is_limited)
    is_certain &= "may_get_portion" not in found.our_answer
    for total in _totals(found, queues, queue, available):
        row = {
            "fetch_error": "NONE",
            "acquired": ranges(total),
            "first_response": None,
            "excerpts": None,
            "markers": [],
        }
        if not total or not is_certain:
            yield about(found.subject, row)
            continue
        for size in _sizes(step, queues, queue, total):
            first = {"first_response": ranges(total[:size]), "excerpts": _excerpts(queue, total[:size])}
            yield about(found.subject, row | first | ({"acquired": first["first_response"]} if is_limited else {}))
