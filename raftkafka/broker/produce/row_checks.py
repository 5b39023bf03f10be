"""Checks the batches of a Produce table, on the event loop or in a thread, and finds the transactions that they open.

Invariant: a row below `table.checked` has no verdict only if its batches may be stored as they are.
"""

from typing import Any, Final

from raftkafka.model.bad_records import BadRecordsError
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import pause
from raftkafka.record import framing, header
from raftkafka.record.compression import Workspace, WorkspaceFullError
from raftkafka.record.corrections import UnusableBatchError
from raftkafka.record.produce_table import ProduceRow, ProduceTable
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.replica import append_rules

ON_LOOP_BYTES: Final = 1 << 20
"""What a request may decompress on the event loop, in under a millisecond. A thread would add much to less work."""
SLOW_TIMES: Final = 4
"""gzip, zstd and any compressing take so many times as long as decompressing lz4 or snappy."""

Producer = tuple[int, int]
"""An id and an epoch."""

_HEADER_BYTES: Final = header.HEADER_BYTES
_MAGIC: Final = header.MAGIC
_QUICK_CODECS: Final = frozenset({header.SNAPPY, header.LZ4})


def check_on_loop(table: ProduceTable, workspace: Workspace) -> None:
    """Check the rows up to the first that needs a thread. `workspace` has `ON_LOOP_BYTES`. May pause."""
    spent_bytes = 0
    for row in table.rows:
        if table.may_pause and table.checked:
            pause()
        state: Appender | None = row.state
        if state is not None and row.refusal is None:
            codec = framing.codec_of_first(row.batch, row.start, row.end)
            left_bytes, times = ON_LOOP_BYTES - spent_bytes, 1
            if codec or state.check.codec > 0:
                times = 1 if codec in _QUICK_CODECS and state.check.codec in (-1, codec) else SLOW_TIMES
                # The codecs at least halve typical records, so a larger batch is unlikely to fit.
                if (row.end - row.start) * times * max(2, times) >= left_bytes:
                    break
            elif table.kafka_version < 0:
                times = SLOW_TIMES  # a later batch of the row may be compressed
            # Other requests use the workspace during a pause.
            workspace.spent_bytes = before_bytes = ON_LOOP_BYTES - left_bytes // times
            try:
                check_row(table, row, workspace)
            except WorkspaceFullError:
                spent_bytes = ON_LOOP_BYTES
                break
            spent_bytes += (workspace.spent_bytes - before_bytes) * times
        table.checked += 1
    table.cost += spent_bytes


def check_row(table: ProduceTable, row: ProduceRow, workspace: Workspace) -> None:
    """Give the row its verdict, or the batches to store. It may run in a thread. Raises WorkspaceFullError."""
    state: Appender = row.state
    is_kafka = table.kafka_version >= 0
    if (read_only := state.read_only) is not None:
        row.verdict = read_only
        return
    # An error is kept without its traceback, which would keep the decompressed records alive.
    try:
        if is_kafka:
            row.end = framing.only_batch_end(row.batch, row.start, row.end)
    except ApiError as error:
        row.verdict, row.is_early = ApiError(error.code, error.message), True
        return
    try:
        if is_kafka:
            framing.check_base_offset(row.batch, row.start)
        rebuilt = state.check.run(row.batch, row.start, row.end, table.now_ms, workspace)
    except BadRecordsError as error:
        row.verdict = BadRecordsError(error.code, error.message, error.records)
    except ApiError as error:
        is_unusable = isinstance(error, UnusableBatchError) or error.code is ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
        row.verdict = ApiError(
            ErrorCode.UNKNOWN_SERVER_ERROR if is_unusable and is_kafka else error.code, error.message
        )
    else:
        if rebuilt is not None:
            workspace.spent_bytes += row.end - row.start + len(rebuilt)
            row.hold(rebuilt)


def find_openings(table: ProduceTable) -> tuple[Producer, list[ProduceRow]]:
    """The producer of the checked rows that are not appended yet, and those of them that open its transaction.

    Rows that cannot belong to it get a verdict. As in Kafka, that does not depend on their records. May pause.
    """
    rows = [row for row in table.rows[table.appended : table.checked] if _is_transactional(row)]
    producer_id = epoch = -1
    is_first = True
    for row in rows:
        # Kafka leaves out the batches for partitions that do not exist.
        if row.state is not None:
            row.batch.seek(row.start)
            if not is_first and (row.batch.producer_id != producer_id or row.batch.producer_epoch != epoch):
                table.refuse(ErrorCode.INVALID_PRODUCER_ID_MAPPING, "the request mixes producer ids or epochs")
                return (producer_id, epoch), []
            producer_id, epoch, is_first = row.batch.producer_id, row.batch.producer_epoch, False
    openings = []
    for row in rows:
        if table.may_pause and row is not rows[0]:
            pause()
        if _opens(table, row):
            openings.append(row)
    return (producer_id, epoch), openings


def _is_transactional(row: ProduceRow) -> bool:
    if row.refusal is not None or row.is_early or row.end - row.start < _HEADER_BYTES:
        return False
    row.batch.seek(row.start)
    return row.batch.magic == _MAGIC and row.batch.is_transactional()


def _opens(table: ProduceTable, row: ProduceRow) -> bool:
    state: Appender | None = row.state
    row.batch.seek(row.start)
    producer_id: Any = row.batch.producer_id
    epoch = row.batch.producer_epoch
    try:
        # This broker may lead by the time of the append, and an unverified batch would then fail its transaction.
        if state is None:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        append_rules.check_leader(state, row.leader_epoch)
        if state.producers.is_open(producer_id, epoch):
            return False
        state.producers.check_epoch(producer_id, epoch)
    except ApiError as error:
        row.verdict, row.is_early = ApiError(error.code, error.message), True
        return False
    # A client that lets the leader add partitions has a new epoch in each transaction, which begins with 0.
    state.producers.expect(producer_id, epoch, 0 if table.adds_partitions else row.batch.sequence)
    return True
