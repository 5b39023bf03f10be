from raftkafka.model.api.produce import ProducePartition
from raftkafka.ports.disk import Bytes
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.appending import Appended, Room
from raftkafka.storage.segment import Segment

def append(
    result_type: type[Appended],
    segment: Segment,
    room: Room,
    table: ProducerTable,
    batch: memoryview,
    is_checked: bool,
    now_ms: int,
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
