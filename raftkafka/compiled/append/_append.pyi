from collections.abc import Callable
from typing import Any, Literal

from raftkafka.model.errors import StorageError
from raftkafka.ports.disk import Bytes, File
from raftkafka.replica.append_state import AppendState, Countdown, SegmentEnd, Sequences

_Appended = tuple[int, int, int, int, int, int]
_Hooks = tuple[
    Callable[[str | bytes], dict[int, tuple[AppendState, Any]] | None],  # a topic's partitions, if the client may write
    Callable[[str], bool],  # whether the client may continue the transaction with this id
    Callable[[str, tuple[int, int], tuple[Any]], bool],  # `Verifier.is_confirmed`
    Callable[[int, memoryview, memoryview], int],  # `packed.unfold_into`
    memoryview,  # the room for all decompressed records of a frame
    type[StorageError],
]
_Rows = list[tuple[Any, int, int | StorageError, AppendState]]
_Unsettled = tuple[int, int, int, _Rows]

def append_produced(
    state: AppendState, batch: memoryview, leader_epoch: int, now_ms: int, is_checked: bool, /
) -> _Appended | bool:
    """Append one batch that needs no correction, has room, and is the next of its producer.

    Otherwise change nothing, and return whether the records are known to be sound.
    """

def append_fetched(state: AppendState, records: Bytes, leader_epoch: int, now_ms: int, /) -> _Appended | None:
    """None unless the batches are valid, have this epoch and continue the log.

    They are appended only if they have room and no gaps, which the log end shows. The end of the producer table shows
    how far `note` has come.
    """

def append_frame(
    hooks: _Hooks, client_id: str, view: memoryview, at: int, size_max: int, now_ms: int, /
) -> tuple[int, bytes, int, int, _Unsettled | None] | Literal[False] | None:
    """Append the frame at `at` if it is plain. Otherwise return None, or False if records were decompressed in vain.

    The result has the frame's end, its response as a success, the bytes of its batches, and its cost in bytes. Unless
    all rows are committed, it also has the version, acks, the timeout in ms, and the other rows. Such a row has its
    partition, its position in the response, the offset after it or the error of its write, and its state.
    """

def settle_rows(request: Countdown, rows: _Rows, waits: bool, announce: Callable[[Any], None], /) -> bool:
    """Announce the rows that were written. With `waits`, `request` waits for their commits. True if a row has an error."""

def read_tail(
    descriptor_of: Callable[[File], int],
    read: Callable[[File, int, int], Bytes | None],
    state: AppendState,
    offset: int,
    end: int,
    max_bytes: int,
    /,
) -> bytes | None:
    """As `storage.read.tail.read_tail_in_python`. It calls `read` if a read through the descriptor fails."""

def answer_fetch(hooks: tuple[Any, ...], client_id: str, view: memoryview, room_bytes: int, is_final: bool, /) -> Any:
    """As `listeners.clients.plain.sessionless.answer_fetch_in_python`, but for frames of any size."""

def gather(
    descriptor_of: Callable[[File], int],
    read: Callable[[File, int, int], bytes],
    rows: list[tuple[Any, Any]],
    unsaved: dict[Any, int],
    logs_max: int,
    sequence: int,
    size_max: int,
    room: memoryview,
    /,
) -> tuple[int, list[tuple[Any, Any]], list[Any]]:
    """As `journal.entries.gather`. It reads a file through its descriptor, or calls `read` if that is negative."""

def end_commit(rows: list[tuple[Any, Any]], /) -> list[Any]:
    """As `journal.entries.end_commit`, but it counts down the requests that wait for other rows too. It leaves out the
    partitions that have nothing else to announce.
    """

def index(segment: SegmentEnd, records: Bytes, /) -> None:
    """Account for whole batches that were written at the end of the segment."""

def note(table: Sequences, records: Bytes, /) -> int:
    """Apply batches until one needs more than a new `Written`. Return the number of bytes that remain."""
