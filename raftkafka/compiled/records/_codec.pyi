from collections.abc import Sequence

from raftkafka.record.layout import RecordFields

def lay_out_values(values: Sequence[bytes], /) -> bytearray | None: ...
def lay_out_records(records: Sequence[RecordFields], /) -> tuple[bytearray, int, int] | None: ...
def read_values(
    section: bytes | memoryview, at: int, end: int, count: int, last_delta: int, /
) -> list[bytes | None] | None: ...
def read_records[Record: tuple[object, ...]](
    section: bytes | memoryview,
    at: int,
    end: int,
    count: int,
    last_delta: int,
    base_offset: int,
    base_timestamp: int,
    append_time: int | None,
    record_type: type[Record],
    /,
) -> list[Record] | None: ...
def scan(
    section: bytes | bytearray | memoryview,
    count: int,
    last_delta: int,
    base_ms: int,
    earliest_ms: int,
    latest_ms: int,
    needs_keys: bool,
    /,
) -> tuple[int, int, int, tuple[tuple[int, int], ...]]: ...
def list_bad(
    section: bytes | bytearray | memoryview,
    count: int,
    base_ms: int,
    earliest_ms: int,
    latest_ms: int,
    needs_keys: bool,
    lists_all: bool,
    named_max: int,
    explained_max: int,
    /,
) -> tuple[int, bytes, bytes, bytes]: ...
def renumber(section: bytes | bytearray | memoryview, /) -> bytes: ...
def header_numbers(section: bytes | bytearray | memoryview, name: bytes, digits: int, /) -> tuple[bytes, bytes]: ...
def stamp_epochs(records: memoryview, leader_epoch: int, span: int, bytes_max: int, batches_max: int, /) -> int: ...
