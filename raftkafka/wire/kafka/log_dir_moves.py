"""AlterReplicaLogDirs (34), which assigns replicas to log directories (KIP-113).

A broker does not move replicas between its directories, so the request changes nothing and is answered from
DescribeLogDirs. It succeeds for a replica that is already in the requested directory, which lets a tool apply a plan
that repeats the current directories. A real move is refused with UNSUPPORTED_VERSION.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from raftkafka.model.api.log_dirs import DescribeLogDirs, DescribeLogDirsResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.wire.kafka.api import Api, TopicNames
from raftkafka.wire.kafka.layout import ERROR, INT32, STRING, Field, Structure, array


def _describe(asked: dict[str, Any], names: TopicNames, version: int) -> DescribeLogDirs:
    return DescribeLogDirs(
        topics=tuple([topic["name"] for each in asked["dirs"] for topic in each["topics"]]), for_move=True
    )


def _results(asked: dict[str, Any], code_of: Callable[[str, str, int], ErrorCode]) -> dict[str, Any]:
    """One result per replica. `code_of` takes the requested directory, the topic and the partition."""
    topics: dict[str, dict[int, dict[str, Any]]] = {}
    for directory in asked["dirs"]:
        for topic in sliced(directory["topics"]):
            for partition in sliced_rows(topic["partitions"]):
                code = code_of(directory["path"], topic["name"], partition)
                topics.setdefault(topic["name"], {})[partition] = {"partition": partition, "error_code": code}
    return {
        "topics": tuple([{"name": name, "partitions": tuple(rows.values())} for name, rows in sliced(topics.items())])
    }


def _answer(
    asked: dict[str, Any], response: DescribeLogDirsResponse, names: TopicNames, version: int
) -> dict[str, Any]:
    states = {each.log_dir: each.error_code for each in response.log_dirs}
    current = {
        (one.topic, int(one.partition)): each.log_dir for each in response.log_dirs for one in sliced(each.partitions)
    }

    def code_of(path: str, topic: str, partition: int) -> ErrorCode:
        if response.error_code is not ErrorCode.NONE:
            return response.error_code
        state = states.get(path, ErrorCode.LOG_DIR_NOT_FOUND)
        if state is not ErrorCode.NONE:
            return state
        if (topic, partition) not in current:
            exists = names.topic_id(topic) is not None
            return ErrorCode.REPLICA_NOT_AVAILABLE if exists else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return ErrorCode.NONE if current[topic, partition] == path else ErrorCode.UNSUPPORTED_VERSION

    return {"throttle_time_ms": response.throttle_time_ms, **_results(asked, code_of)}


_TOPIC: Final = Structure(dict, Field("name", STRING), Field("partitions", array(INT32)))
_DIRECTORY: Final = Structure(dict, Field("path", STRING), Field("topics", array(_TOPIC.kind)))
_RESULT: Final = Structure(dict, Field("partition", INT32), Field("error_code", ERROR))
_TOPIC_RESULT: Final = Structure(dict, Field("name", STRING), Field("partitions", array(_RESULT.kind)))

ALTER_REPLICA_LOG_DIRS: Final = Api(
    low=1,
    high=2,
    flexible=2,
    request=Structure(dict, Field("dirs", array(_DIRECTORY.kind))),
    response=Structure(dict, Field("throttle_time_ms", INT32, default=0), Field("topics", array(_TOPIC_RESULT.kind))),
    asks=_describe,
    answers=_answer,
    refuse=lambda asked, error: _results(asked, lambda path, topic, partition: error.code),
)
