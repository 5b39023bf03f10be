from raftkafka.broker.produce.rows import Partitions
from raftkafka.listeners.clients.direct_sockets import DirectSocket, Report
from raftkafka.model.errors import StorageError

def serve(
    storage_error: type[StorageError],
    partitions: Partitions,
    sockets: dict[int, DirectSocket],
    epoll: int,
    ready: object,
    in_flight_max: int,
    uses_writer: bool,
    slice_us: int,
    now_ms: int,
    /,
) -> tuple[int, list[Report], bool]: ...
def new_ready() -> object: ...
def own(socket: int, /) -> int: ...
