"""The records that wait in schedules, for administrators."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from raftkafka.model.ids import Offset

if TYPE_CHECKING:
    from raftkafka.client.connection.router import Router
    from raftkafka.client.offsets import Row
    from raftkafka.client.types import TopicPartition
    from raftkafka.model.api.schedules import DescribedSchedule


class ScheduleAdministration(ABC):
    """The `Admin` methods for delayed delivery."""

    _timeout_s: float

    @property
    @abstractmethod
    def _router(self) -> Router: ...

    async def describe_schedule(
        self, partitions: Iterable[TopicPartition], *, limit: int = 10
    ) -> dict[TopicPartition, DescribedSchedule]:
        """How many records wait in these partitions of schedules, with up to `limit` of each one's next records.

        Raises:
            ApiError: INVALID_TOPIC_EXCEPTION if a topic is no schedule.
        """
        from raftkafka.client.offsets import ask_leaders
        from raftkafka.model.api.schedules import DescribeSchedules, SchedulePartition

        def request(rows: Sequence[Row[int]]) -> DescribeSchedules:
            asked = [SchedulePartition(topic_id=topic_id, partition=index) for topic_id, index, _, _ in rows]
            return DescribeSchedules(partitions=tuple(asked), limit=limit)

        wanted = dict.fromkeys(partitions, 0)
        return await ask_leaders(self._router, wanted, request, lambda each: each.partitions, timeout_s=self._timeout_s)

    async def cancel_scheduled(self, partition: TopicPartition, offset: int, *, topic_id: bytes | None = None) -> None:
        """Cancel the record that waits at this offset of a schedule. After a return, it is never delivered.

        With `topic_id`, a schedule that was created again is refused with INCONSISTENT_TOPIC_ID: its offsets are reused.

        Raises:
            ApiError: OFFSET_OUT_OF_RANGE if no record waits there. After REQUEST_TIMED_OUT, the outcome is unknown.
        """
        from raftkafka.client.offsets import ask_leaders
        from raftkafka.model.api.schedules import CancelScheduled, CancelScheduledResponse
        from raftkafka.model.errors import ApiError, ErrorCode

        def request(rows: Sequence[Row[Offset]]) -> CancelScheduled:
            ((current, index, _, wanted),) = rows
            if topic_id not in (None, current):
                text = f"{partition.topic} was deleted and created again: nothing was cancelled"
                raise ApiError(ErrorCode.INCONSISTENT_TOPIC_ID, text)
            return CancelScheduled(topic_id=current, partition=index, offset=wanted)

        def answers(response: CancelScheduledResponse) -> tuple[CancelScheduledResponse]:
            # A second attempt could not tell its own cancellation from a delivery.
            if response.error_code is ErrorCode.REQUEST_TIMED_OUT:
                raise ApiError(response.error_code, response.error_message or "")
            return (response,)

        targets = {partition: Offset(offset)}
        await ask_leaders(self._router, targets, request, answers, timeout_s=self._timeout_s, may_repeat=False)
