"""The client's side of the APIs that change another cluster. Sans-IO.

They stand apart from `client`, because links and captures must be unable to write. Only a rollback to Kafka sends them.
"""

from __future__ import annotations

from typing import Final

from raftkafka.wire.kafka import apis
from raftkafka.wire.kafka.client import ClientApi, served
from raftkafka.wire.kafka.layout import ERROR, INT16, INT32, INT64, STRING, THROTTLE, VIEW, Field, Structure, rows

OFFSET_COMMIT: Final = served("OffsetCommit", 8, 5, 7)
CREATE_TOPICS: Final = served("CreateTopics", 19, 2, 4)
INCREMENTAL_ALTER_CONFIGS: Final = served("IncrementalAlterConfigs", 44, 0, 1)

# The broker has no layout for Produce: its codec is written by hand.
PRODUCE: Final = ClientApi(
    "Produce",
    apis.PRODUCE,
    low=5,
    high=7,
    request=Structure(
        dict,
        Field("transactional_id", STRING, nullable=0),
        Field("acks", INT16),
        Field("timeout_ms", INT32),
        rows(
            "topics",
            dict,
            Field("name", STRING),
            rows("partitions", dict, Field("partition", INT32), Field("records", VIEW)),
        ),
    ),
    response=Structure(
        dict,
        rows(
            "topics",
            dict,
            Field("name", STRING),
            rows(
                "partitions",
                dict,
                Field("partition", INT32),
                Field("error_code", ERROR),
                Field("base_offset", INT64),
                Field("log_append_time_ms", INT64),
                Field("log_start_offset", INT64),
            ),
        ),
        THROTTLE,
    ),
)
