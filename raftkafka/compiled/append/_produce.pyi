from raftkafka.model.api.produce import Produce, ProduceResponse
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.produce import Asked

def read_frame(
    models: tuple[object, ...], view: memoryview, names: TopicNames, elements_max: int, size_max: int, /
) -> tuple[int, int, str, Produce, list[Asked], int] | None: ...
def write_frame(
    correlation_id: int, version: int, topics: list[Asked], response: ProduceResponse, /
) -> bytes | None: ...
