"""The read of a row whose records only the object store has.

Invariant (O7): the row stays due while its records are downloaded, and the other partitions do not wait for them.
"""

from functools import partial

from raftkafka.broker.fetch.answer import FetchAnswer
from raftkafka.broker.fetch.records import keep_freed_buffers
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.fetch_table import FetchRow


def read(fetch: FetchAnswer, row: FetchRow, max_bytes: int, end: int) -> bool:
    """Whether the row has its entry. Raises ApiError if the download has failed."""
    keep_freed_buffers()
    tier, reservation = row.replica.remote_tier(), fetch.reservation
    wake = reservation.waker(fetch.source.look_again)
    read_at_most = partial(tier.read, row.replica, row.fetch_offset, end=end, wake=wake)
    if fetch.is_first:
        reservation.take(fetch.left_bytes)
    room = max(0, reservation.size_bytes - fetch.held_bytes)
    lasting = row.kept or row
    had_failed, lasting.has_failed = lasting.has_failed, True
    if (found := read_at_most(max_bytes=min(max_bytes, room))) is None and had_failed:
        raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR)
    lasting.has_failed = False
    while found is not None and found.unfit_bytes and fetch.is_first:  # The first such batch may be empty.
        if found.unfit_bytes > room and not reservation.grow(found.unfit_bytes):
            fetch.lacks_memory = True
            return False
        found = read_at_most(max_bytes=found.unfit_bytes)
    if found is None:
        _await_download(fetch, tier.fetch_wait_s)
        return False
    if not (found.has_only_empty and found.next_offset >= end and fetch.goes_by_records(row)):
        fetch.is_cut_short = fetch.leaves_backlog = True
        if not (size := len(found.records)):
            return False
        if found.has_only_empty and row.state.log_start_offset <= found.next_offset < end:
            fetch.defer(row, None, max(size, min(max_bytes, room)), max_bytes, found.next_offset)
            return False
        fetch.left_bytes, fetch.is_first = fetch.left_bytes - size, False
        fetch.table.cost += size
    fetch.take_records(row, found, end)
    return True


def _await_download(fetch: FetchAnswer, wait_s: float) -> None:
    fetch.downloads += 1
    rows = fetch.table.rows if fetch.session is None else fetch.session.rows
    # Local records below `min_bytes` must not wait longer than their client has asked.
    if fetch.table.min_bytes <= 1 or fetch.downloads == len(rows):
        fetch.max_wait_s = max(fetch.max_wait_s, wait_s)
