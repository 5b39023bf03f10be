"""The results of a queue's jobs, in the topic `tasks-results.QUEUE`.

The key is that of the job's mark, and the value a JSON object, a stored format. It has `value`, and `tuples` as a job has
them, or else the `error` why the value could not be stored.
"""

from __future__ import annotations

import json
from contextlib import aclosing
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from raftkafka.client.admin.job_topics import provide_companion
from raftkafka.client.jobs.arguments import Inspection, NotJsonError, TooLargeError, with_tuples
from raftkafka.client.jobs.calls import JOB_MAX_BYTES, json_bytes
from raftkafka.client.jobs.ids import key_of, written_ms
from raftkafka.client.jobs.logs import Search, matches, partitions_of, searches_from
from raftkafka.client.jobs.states import FoundJob, JobState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.queues import results_topic

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

LIFETIME_MS: Final = 7 * 86_400_000


class Result(NamedTuple):
    value: Any
    error: str | None = None
    timestamp_ms: int | None = None


def encoded_result(job_id: str, value: object) -> bytes:
    """Raises TypeError if the value is not JSON, or is too large."""
    room = JOB_MAX_BYTES - len(key_of(job_id))
    inspection = Inspection(room)
    try:
        inspection.check(value)
        encoded = json_bytes({"value": value, "tuples": inspection.tuples})
        if len(encoded) > room:
            raise TooLargeError
    except NotJsonError as found:
        raise TypeError(f"the result is not JSON: found {found}") from None
    except TooLargeError, ValueError:  # Python refuses to write an int with thousands of digits
        raise TypeError(f"the result exceeds {JOB_MAX_BYTES} bytes, or has too long a number") from None
    return encoded


def encoded_error(error: str) -> bytes:
    return json_bytes({"error": error})


def result_in(value: bytes | None, timestamp_ms: int | None = None) -> Result | None:
    """None if the record is no result."""
    try:
        fields = json.loads(value or b"")
        if "error" in fields:
            return Result(None, str(fields["error"]), timestamp_ms)
        return Result(with_tuples([fields["value"]], frozenset(fields.get("tuples", ())))[0], None, timestamp_ms)
    except ValueError, TypeError, LookupError, AttributeError, RecursionError:
        return None


async def provide_results(admin: Admin, topic: str) -> None:
    """Raises ApiError."""
    configs = {"cleanup.policy": "delete", "retention.ms": str(LIFETIME_MS), "retention.bytes": "-1"}
    await provide_companion(admin, results_topic(topic), topic, {**configs, "segment.ms": "86400000"})


async def visible_result(admin: Admin, job: FoundJob) -> Result | None:
    """For display: None also if this user may not read results. Raises RaftKafkaError."""
    try:
        return await ResultSearch(admin, job.topic, job.call.id).anywhere() if job.state is JobState.DONE else None
    except ApiError as error:
        if error.code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            raise
        return None


class ResultSearch:
    """For the first result of one job. The calls raise RaftKafkaError, and each reads only what the last has not."""

    def __init__(self, admin: Admin, topic: str, job_id: str) -> None:
        self._admin = admin
        self._topic = results_topic(topic)
        self._id = job_id
        self._searches: list[Search] = []
        self._earlier: list[Search] = []

    async def recent(self) -> Result | None:
        """Among the results since the job was enqueued."""
        admin = self._admin
        if not self._searches:
            self._searches = await searches_from(admin, await partitions_of(admin, [self._topic]), written_ms(self._id))
            self._earlier = [Search(admin, each.place, 0, each.offset) for each in self._searches if each.offset]
        return await self._among(self._searches)

    async def anywhere(self) -> Result | None:
        """The worker's clock may be behind that of the job's producer."""
        return await self.recent() or await self._among(self._earlier)

    async def _among(self, searches: list[Search]) -> Result | None:
        key = key_of(self._id)
        async with aclosing(matches(searches, key)) as records:
            async for _, record in records:
                if record.key == key and (result := result_in(record.value, record.timestamp_ms)) is not None:
                    return result
        return None
