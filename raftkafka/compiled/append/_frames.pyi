from collections.abc import Callable

from raftkafka.broker.produce.rows import Partitions
from raftkafka.listeners.clients.plain_frames import Unsettled
from raftkafka.model.errors import StorageError
from raftkafka.model.ids import TopicId

def append_frames(
    storage_error: type[StorageError],
    partitions: Partitions,
    writable: Callable[[str | bytes], TopicId | None],
    on_frame: Callable[[bytes, bool], None] | None,
    view: memoryview,
    size_max: int,
    frames_max: int,
    now_ms: int,
    /,
) -> tuple[int, int, bytes, list[Unsettled] | None]: ...
def is_plain(view: memoryview, /) -> bool: ...
