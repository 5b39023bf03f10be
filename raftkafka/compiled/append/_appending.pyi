from raftkafka.model.api.produce import ProducePartition
from raftkafka.ports.disk import Bytes
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.append.appending import Appended, Room
from raftkafka.storage.segment.segment import Segment

def append_produced(
    result_type: type[Appended],
    segment: Segment,
    room: Room,
    table: ProducerTable,
    batch: memoryview,
    now_ms: int,
    offset: int,
    leader_epoch: int,
    is_checked: bool,
    /,
) -> Appended | None: ...
def append_fetched(
    result_type: type[Appended],
    segment: Segment,
    room: Room,
    table: ProducerTable,
    records: Bytes,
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
