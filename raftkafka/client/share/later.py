"""Carries out the `RetryLater` of a handler, through the schedule of the group's retry topic.

Invariants: a record is accepted only after its copy is acknowledged. A crash in between repeats the job, and loses none.
A copy goes to the topic of its record only if it must obey that topic's keys or rate, and then names its group.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from raftkafka.client.retry_header import retry_mark
from raftkafka.client.retry_later import Requeue, RetryLater, check_attempts, headers_of_copy
from raftkafka.client.retry_origin import Origin, without_origin
from raftkafka.client.share.member import ShareMember
from raftkafka.client.types import ShareRecord
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.job_keys import is_serial
from raftkafka.model.retry_topics import retry_topic

if TYPE_CHECKING:
    from raftkafka.client.producer.producer import Producer


class LaterRetries:
    """`connection` has the arguments with which the consumer reaches the cluster. Records come with their origin's place."""

    def __init__(self, group: str, member: ShareMember, connection: dict[str, Any]) -> None:
        self._group = group
        self._member = member
        self._connection = connection
        self._providing = asyncio.Lock()
        self._provided: set[str] = set()
        self._producer: Producer | None = None
        """Created on first use: most workers never write, and need no right to."""

    def may_run(self, fetched: ShareRecord, record: ShareRecord) -> bool:
        """False for a copy that another group has asked for: this group has had the original. `fetched` has the record's
        real place. Raises Requeue for a serial record in a retry topic, such as a redriven one.
        """
        mark = retry_mark(record.topic, record.headers)
        if mark is not None and mark.group != self._group:
            return False
        if fetched.topic != record.topic and is_serial(record.headers):
            raise Requeue
        return True

    async def requeue(self, record: ShareRecord) -> None:
        """Returns when the record is at the end of its first partition. Raises RaftKafkaError."""
        headers = without_origin(headers_of_copy(record._replace(delivery_count=0), record.topic, self._group))
        producer = await self._started_producer()
        await producer.send_and_wait(
            record.topic, record.value, key=record.key, partition=record.partition, headers=headers
        )

    async def schedule(self, record: ShareRecord, retry: RetryLater) -> None:
        """Returns when the copy is stored.

        Raises:
            RejectRecord: the job has no attempt left.
            RaftKafkaError: the copy may not be stored, so the job has failed.
        """
        check_attempts(record, retry)
        if retry.topic in (None, record.topic):
            topic = await self._retry_topic(record.topic)
            origin = Origin(record.topic, record.partition, record.offset)
            headers = origin.put_in(headers_of_copy(record, record.topic, self._group))
        elif retry.topic in self._member.topics:
            topic = retry.topic
            headers = without_origin(headers_of_copy(record, topic, self._group))
        else:
            raise ConfigurationError(f"RetryLater names the topic {retry.topic!r}, which this worker does not read")
        producer = await self._started_producer()
        try:
            await producer.send_and_wait(topic, record.value, key=record.key, headers=headers, delay=retry.delay)
        except Exception:
            self._provided.discard(record.topic)  # it may have been deleted
            raise

    async def stop(self) -> None:
        """The jobs whose copies are still in flight were cancelled, and so are delivered again."""
        producer, self._producer = self._producer, None
        if producer is not None:
            await producer.stop(flush=False)

    async def _retry_topic(self, source: str) -> str:
        from raftkafka.client.admin.admin import Admin
        from raftkafka.client.admin.job_topics import provide_retry_topic

        async with self._providing:
            if source not in self._provided:
                async with Admin(**self._connection) as admin:
                    await provide_retry_topic(admin, self._group, source)
                self._provided.add(source)
                self._member.look_again()
        return retry_topic(self._group, source)

    async def _started_producer(self) -> Producer:
        from raftkafka.client.admin.job_topics import COPY_MAX_BYTES
        from raftkafka.client.producer.producer import Producer

        if self._producer is None:
            self._producer = Producer(
                **self._connection,
                max_request_size=COPY_MAX_BYTES,
                buffer_memory=2 * COPY_MAX_BYTES,
                allow_auto_create_topics=False,
                busy_poll_us=0,
            )
        producer = self._producer
        await producer.start()
        return producer
