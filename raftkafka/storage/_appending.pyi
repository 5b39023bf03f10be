from raftkafka.model.api.produce import ProducePartition
from raftkafka.ports.disk import Bytes
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.appending import Appended
from raftkafka.storage.segment import Segment

def admit(
    result_type: type[Appended],
    batch: memoryview,
    limits: tuple[int, ...],
    is_checked: bool,
    now_ms: int,
    packed: dict[int, bytes],
    offset: int,
    leader_epoch: int,
    /,
) -> Appended | None: ...
def admit_fetched(
    result_type: type[Appended], records: Bytes, offset: int, leader_epoch: int, /
) -> Appended | None: ...
def index(segment: Segment, records: Bytes, /) -> None: ...
def note(table: ProducerTable, records: Bytes, /) -> int: ...
def plain_rows(rows: tuple[ProducePartition, ...], unusual_attributes: int, heavy_bytes: int, /) -> int: ...
