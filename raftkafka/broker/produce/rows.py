"""The loops over the rows of a request: compiled (`_rows.c`), or in Python.

Layer 3. The compiled append takes only plain rows, with the result that `Partition.append` has for them. Its Python twin
takes none, so the handler passes each row to that method. Invariant (I2): the compiled code keeps nothing between two
calls. It reads the role, the epoch and the state of the log for each row, so it cannot act on an outdated permission.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.compiled import COMPILED, load
from raftkafka.model.api.produce import ProducePartition, ProducePartitionResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import PartitionIndex, TopicId

LARGE_BYTES: Final = 128 << 10
"""A row of this size is not plain. Its bytes take far longer than the Python code does."""

Partitions = dict[tuple[TopicId, PartitionIndex], Partition]
Unsettled = tuple[Partition, int, int]
"""A row that is appended, but not announced: its partition, its position in the request, and the offset after it."""


@frozen
class CheckedPartition(ProducePartition):
    """A row whose `records` are ready to be stored, unless `verdict` is the reason to refuse them."""

    verdict: ApiError | None


@frozen
class RowKernels:
    """Neither function pauses."""

    append_plain: Callable[
        [Partitions, tuple[ProducePartition, ...], list[ProducePartitionResponse], list[Unsettled], int], None
    ]
    """(partitions, rows, responses, unsettled, now_ms): append the next plain rows that have no response yet, up to 64
    rows and about 1 MiB, and add their responses. The caller must hold the lease.

    A row is plain if this node leads its partition in its epoch, the ISR can commit, and `Kernels.append_produced` would
    take it. If nothing waits for the partition and the batch needs neither a sync nor a follower, the row is committed.
    Otherwise it is added to `unsettled`, and the caller must call `Partition.announce` before it pauses.

    A StorageError is that of the first row without a response. Its log is unchanged, and has not been told.
    """
    leads_all: Callable[[Partitions, tuple[Any, ...]], bool]
    """(partitions, rows): whether this node leads the partition of each row."""


def _leads_all(partitions: Partitions, rows: tuple[Any, ...]) -> bool:
    for row in rows:
        partition = partitions.get((row.topic_id, row.partition))
        if partition is None or partition.leader is None:
            return False
    return True


IN_PYTHON: Final = RowKernels(append_plain=lambda *_: None, leads_all=_leads_all)

if load("append._rows"):
    from raftkafka.compiled.append import _rows

    _MODELS: Final = ProducePartition, CheckedPartition, ProducePartitionResponse, ErrorCode.NONE, -1, LARGE_BYTES
    FASTEST = RowKernels(append_plain=partial(_rows.append_plain, _MODELS), leads_all=_rows.leads_all)
else:
    FASTEST = IN_PYTHON


def row_kernels() -> RowKernels:
    return FASTEST if COMPILED.get() else IN_PYTHON
