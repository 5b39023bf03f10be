from typing import Any

from raftkafka.broker.produce.rows import Partitions, Unsettled
from raftkafka.model.api.produce import ProducePartition, ProducePartitionResponse

def append_plain(
    models: tuple[object, ...],
    partitions: Partitions,
    rows: tuple[ProducePartition, ...],
    responses: list[ProducePartitionResponse],
    unsettled: list[Unsettled],
    now_ms: int,
    /,
) -> None: ...
def leads_all(partitions: Partitions, rows: tuple[Any, ...], /) -> bool: ...
