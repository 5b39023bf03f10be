"""Share group administration: members, start offsets, unfinished records and dead letters.

The implementation is imported on first use: most `rk` commands need only topics.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from random import Random
from typing import TYPE_CHECKING, cast

from raftkafka.client.connection.address import Address
from raftkafka.client.connection.pool import Connect
from raftkafka.client.connection.router import Router
from raftkafka.client.types import TopicPartition

if TYPE_CHECKING:
    from raftkafka.client.admin.admin_calls import AdminCalls
    from raftkafka.client.admin.dead_letters import DeadLetter
    from raftkafka.client.admin.group_descriptions import GroupDescription
    from raftkafka.client.admin.offset_resets import OffsetReset
    from raftkafka.client.admin.redrive import Redriven, SkippedLetter
    from raftkafka.client.admin.share_groups import ShareGroups, ShareOffset
    from raftkafka.client.admin.waiting_letters import WaitingLetters
    from raftkafka.client.jobs.settled import SettledLetters
    from raftkafka.client.portions import Portions
    from raftkafka.client.producer.producer import Producer
    from raftkafka.model.api.share_state import DescribedSharePartition


class ShareAdministration:
    """The part of `Admin` that concerns share groups (KIP-932). `list_groups` and `delete_groups` cover them too."""

    _bootstrap: tuple[Address, ...]
    _connect: Connect
    _router: Router
    _random: Random
    _timeout_s: float
    _portions: Portions | None = None
    """Reads the records of all calls. By default, each call has its own."""

    @property
    def _share_groups(self) -> ShareGroups:
        from raftkafka.client.admin.share_groups import ShareGroups

        return ShareGroups(router=self._router, random=self._random, timeout_s=self._timeout_s)

    async def describe_share_groups(
        self, group_ids: Iterable[str], *, include_history: bool = False, omit_forbidden: bool = False
    ) -> list[GroupDescription]:
        """As `describe_consumer_groups`. An unknown group, or one of another type, is Dead."""
        from raftkafka.client.admin.coordinators import describe_each

        groups = self._share_groups
        return await describe_each(
            lambda group_id: groups.describe(group_id, include_history), group_ids, omit_forbidden=omit_forbidden
        )

    async def list_share_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition] | None = None
    ) -> dict[TopicPartition, ShareOffset]:
        """Return the start offset and lag of these partitions, or of all in the topics that the group has subscribed to."""
        return await self._share_groups.offsets(group_id, partitions)

    async def describe_share_partitions(
        self, group_id: str, partitions: Iterable[TopicPartition] | None = None
    ) -> dict[TopicPartition, DescribedSharePartition]:
        """Return the unfinished records of these partitions, or of all, with their states, delivery counts and holders.

        Partitions without a start offset are omitted.

        Raises:
            ApiError: REQUEST_TIMED_OUT if a partition has no leader that responds.
        """
        return await self._share_groups.partitions(group_id, partitions)

    async def alter_share_group_offsets(self, group_id: str, offsets: Mapping[TopicPartition, int]) -> None:
        """Set start offsets of a group that has no members. Every record from there on is delivered afresh.

        An unknown group is created.

        Raises:
            ApiError: NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND for a group of another type, UNKNOWN_TOPIC_OR_PARTITION, ...
        """
        await self._share_groups.alter(group_id, offsets)

    async def reset_share_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition], reset: OffsetReset, *, dry_run: bool = False
    ) -> dict[TopicPartition, int]:
        """As `reset_consumer_group_offsets`, for start offsets."""
        return await self._share_groups.reset(group_id, partitions, reset, dry_run=dry_run)

    async def delete_share_group_offsets(self, group_id: str, topics: Iterable[str]) -> None:
        """Make a group without members forget these topics.

        Raises:
            ApiError: NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, or UNKNOWN_TOPIC_OR_PARTITION for the first topic that the
                group does not know; the others may be forgotten.
        """
        await self._share_groups.delete_offsets(group_id, topics)

    async def list_dead_letters(
        self, group_id: str, *, topic: str | None = None, limit: int = 1_000, scan_limit: int | None = None
    ) -> list[DeadLetter]:
        """Return the first `limit` of the group's letters that no redrive has passed, by partition and offset.

        `topic` replaces the group's `errors.deadletterqueue.topic.name`. `scan_limit` bounds the records that are read,
        including the letters of other groups.

        Raises:
            ApiError: INVALID_CONFIG if the group has no dead-letter topic, UNKNOWN_TOPIC_OR_PARTITION, ...
        """
        from contextlib import aclosing

        letters: list[DeadLetter] = []
        settled = self._settled_letters(group_id, must_know=False)
        async with aclosing((await self._waiting_letters(group_id, topic, None)).pages(scan_limit)) as pages:
            async for page in pages:
                letters += await settled.others(page.letters)
                if len(letters) >= limit:
                    break
        return letters[:limit]

    async def redrive_dead_letters(
        self,
        group_id: str,
        *,
        topic: str | None = None,
        dry_run: bool = False,
        on_skipped: Callable[[SkippedLetter], None] | None = None,
        scan_limit: int | None = None,
        until: Mapping[int, int] | None = None,
    ) -> Redriven:
        """Produce the records of the group's dead letters to its retry topics, so that only this group gets them again.

        A run continues where the last one ended, and stops at the letters that were the last when it began. Its progress
        is stored in the share group `GROUP.redrive`. While another run is sending, this one waits for up to
        `default_api_timeout_ms`. `topic` and `scan_limit` are as in `list_dead_letters`, but a `topic` that is not the
        group's is first searched for a letter of the group. To continue a limited run, pass its `ends` as `until`.

        A letter that cannot be sent back, for example because its record is gone, is passed to `on_skipped` (by default
        it is logged), and later runs do not try it again. `default_api_timeout_ms` limits each step, not the run.

        Raises:
            ApiError: as `list_dead_letters`, or a right is missing, or a broker does not respond. NON_EMPTY_GROUP if
                another run keeps sending. The next run continues. INVALID_CONFIG or GROUP_ID_NOT_FOUND if `topic` and
                the group do not belong together. INVALID_REQUEST if its members do not subscribe to a retry topic.
        """
        waiting = await self._waiting_letters(group_id, topic, until)
        if topic:
            await waiting.check_names()
        return await self._redrive(waiting, dry_run=dry_run, on_skipped=on_skipped, scan_limit=scan_limit)

    async def _redrive(
        self,
        waiting: WaitingLetters,
        *,
        dry_run: bool,
        on_skipped: Callable[[SkippedLetter], None] | None,
        scan_limit: int | None,
    ) -> Redriven:
        from raftkafka.client.admin.dead_letters import LogReader
        from raftkafka.client.admin.redrive import Redrive, Sending
        from raftkafka.client.admin.redrive_records import FailedRecords
        from raftkafka.client.admin.redrive_targets import Targets
        from raftkafka.client.admin.redrive_turns import Turns

        group_id, producer = waiting.group_id, self._producer_of_copies()
        admin, reader = cast("AdminCalls", self), LogReader(self._router, self._timeout_s, portions=self._portions)
        turns = Turns(group_id, waiting.topic, router=self._router, random=self._random, timeout_s=self._timeout_s)
        redrive = Redrive(
            waiting=waiting,
            unsettled=self._settled_letters(group_id, must_know=True).others,
            records=FailedRecords(admin, reader, group_id),
            targets=Targets(admin, group_id),
            sending=None if dry_run else Sending(producer, turns),
            on_skipped=on_skipped,
        )
        try:
            if not dry_run:
                await producer.start()
            return await redrive.run(scan_limit)
        finally:
            await producer.stop(flush=False)

    def _producer_of_copies(self) -> Producer:
        """It has this client's connection and timeout, and is not started."""
        from raftkafka.client.admin.job_topics import COPY_MAX_BYTES
        from raftkafka.client.producer.producer import Producer

        timeout_ms = round(self._timeout_s * 1000)
        return Producer(
            [f"[{each.host}]:{each.port}" for each in self._bootstrap],
            max_request_size=COPY_MAX_BYTES,
            buffer_memory=2 * COPY_MAX_BYTES,
            delivery_timeout_ms=timeout_ms,
            request_timeout_ms=timeout_ms // 2 + 1,
            max_block_ms=timeout_ms,
            allow_auto_create_topics=False,
            busy_poll_us=0,
            connect=self._connect,
        )

    def _settled_letters(self, group_id: str, *, must_know: bool) -> SettledLetters:
        from raftkafka.client.jobs.settled import SettledLetters

        return SettledLetters(cast("AdminCalls", self), group_id, must_know=must_know)

    async def _waiting_letters(
        self, group_id: str, topic: str | None, until: Mapping[int, int] | None, *, needs_all_headers: bool = True
    ) -> WaitingLetters:
        from raftkafka.client.admin.dead_letters import LogReader
        from raftkafka.client.admin.waiting_letters import WaitingLetters

        reader = LogReader(self._router, self._timeout_s, portions=self._portions, needs_all_headers=needs_all_headers)
        waiting = WaitingLetters(cast("AdminCalls", self), reader, group_id)
        await waiting.open(topic, until)
        return waiting
