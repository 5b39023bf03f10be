"""A member with the consumer protocol (KIP-848), in the style of Java's client, of librdkafka or of raftkafka's.

Java and librdkafka send only the fields that have changed, and acknowledge an assignment as soon as the application has
applied it.

- Java sends all fields after any error. It acknowledges every change of its assignment, also one that moves nothing.
- librdkafka uses the last heartbeat interval as the timeout of its next heartbeat, and does not always send all fields
  after a timeout, but repeats its subscription until a heartbeat succeeds. It looks up a new topic before it applies an
  assignment, and skips one that is replaced meanwhile. It takes topics that it has left, and applies nothing while an
  acknowledgement is open.
- raftkafka sends all fields or none. It takes only subscribed topics, and lists a partition before it reads it.
"""

from __future__ import annotations

import asyncio
from math import inf
from random import Random
from typing import Any, Final

from raftkafka.model.api.consumer_groups import (
    JOIN_EPOCH,
    LEAVE_EPOCH,
    STATIC_LEAVE_EPOCH,
    ConsumerGroupHeartbeat,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import MemberId, PartitionIndex
from tests.simulation.consumer_groups.group import MOVED, Group
from tests.simulation.consumer_groups.history import Place, Revoked
from tests.simulation.consumer_groups.member import NOTHING, Member
from tests.simulation.consumer_groups.topics import some_subscription

E = ErrorCode
_REJOIN: Final = frozenset({E.UNKNOWN_MEMBER_ID, E.FENCED_MEMBER_EPOCH})
_FATAL: Final = frozenset({E.FENCED_INSTANCE_ID, E.UNRELEASED_INSTANCE_ID, E.GROUP_ID_NOT_FOUND})
_OWNED: Final = "topic_partitions"


def places_of(rows: Any) -> frozenset[Place]:
    return frozenset(Place(each.topic_id, index) for each in rows for index in each.partitions)


def _rows_of(places: frozenset[Place]) -> tuple[TopicPartitions, ...]:
    return tuple(
        TopicPartitions(
            topic_id=topic, partitions=tuple(PartitionIndex(at) for of, at in sorted(places) if of == topic)
        )
        for topic in sorted({each.topic_id for each in places})
    )


class Consumer(Member):
    """`refusal` is the error that ended the process. `has_left`: the coordinator has confirmed that."""

    is_classic = False

    def __init__(self, group: Group, random: Random, *, label: str, instance_id: str | None, kafka: bool) -> None:
        super().__init__(group, random, label=label, instance_id=instance_id, kafka=kafka)
        self.style = random.choice(["librdkafka", "librdkafka", "librdkafka", "Java"]) if kafka else "raftkafka"
        self.is_librdkafka = self.style == "librdkafka"
        self.member_id = MemberId(label)
        self.assignor = random.choice([None, None, "uniform", "range"])
        self.refusal: ErrorCode | None = None
        self.has_left = False
        self.first_beat_at = inf
        self.reserves = True
        """Whether the partitions still count as held after a static member has left."""
        self._interval_s = 1.5
        self._acknowledged: dict[str, Any] = {}
        self._target = self._applying = self._reported = self._confirmed = self._forsaken = NOTHING
        self._settled_at = group.now
        self._is_settled = False
        self._has_resubscribed = False
        self._told_at = group.now
        self._owes_report = False
        self._must_apply = False
        self._application: asyncio.Task[None] | None = None

    async def take_part(self) -> None:
        self.tell(f"starts as {self.style}: {self.subscription}, {self.assignor}")
        try:
            while not self.is_leaving and self.refusal is None:
                has_succeeded = await self._beat()
                # The application changes its mind again before the response to the last change has arrived.
                is_hasty = self._has_resubscribed and self.group.misbehaves(self.random, 0.15)
                if has_succeeded and not is_hasty:
                    await self._rest(self._interval_s)
                if is_hasty or self.group.misbehaves(self.random, 0.15 * self._interval_s):
                    self._resubscribe()
            if self.refusal is None:
                await self._leave()
        finally:
            self._stop_application()

    # Heartbeats

    async def _beat(self) -> bool:
        """Return whether the heartbeat succeeded."""
        await self.link.find()
        asked_at, epoch, changed = self.group.now, self.epoch if self.stint else JOIN_EPOCH, self._changed_fields()
        self.first_beat_at = min(self.first_beat_at, asked_at)
        request = ConsumerGroupHeartbeat(
            group_id=self.group.group_id, member_id=self.member_id, member_epoch=epoch, **changed
        )
        self._is_settled = False
        if _OWNED in changed and not self.is_librdkafka:
            self._owes_report = False
        response = await self.link.ask(request, timeout_s=self._interval_s if self.is_librdkafka else 2.0)
        if response is not None and response.error_code is E.NONE:
            self._acknowledged.update(changed)
            self._accept(request, response, asked_at)
            return True
        self.tell(
            f"epoch {epoch} with {list(changed)}: {'no response' if response is None else response.error_code.name}"
        )
        is_partial = response is None and self.is_librdkafka and self.random.random() < 0.6
        # The coordinator may have stored these fields, so they are sent again even if they change back meanwhile.
        self._acknowledged = {key: was for key, was in self._acknowledged.items() if is_partial and key not in changed}
        if response is not None:
            await self._on_error(response, epoch)
        return False

    def _changed_fields(self) -> dict[str, Any]:
        fields = {
            "instance_id": self.instance_id,
            "rebalance_timeout_ms": int(self.group.rebalance_s * 1000),
            "subscribed_topic_names": self.subscription.names,
            "subscribed_topic_regex": self.subscription.regex,
            "server_assignor": self.assignor,
            _OWNED: _rows_of(self.owned),
        }
        if self.stint is None:
            return fields
        always = (_OWNED,) if self._owes_report else ()
        always += ("instance_id",) if self.style == "Java" else ()
        changed = {key: now for key, now in fields.items() if key in always or self._acknowledged.get(key, ...) != now}
        return fields if changed and self.style == "raftkafka" else changed

    def _accept(self, request: ConsumerGroupHeartbeat, response: ConsumerGroupHeartbeatResponse, at: float) -> None:
        group, before = self.group, self._target
        self._interval_s = response.heartbeat_interval_ms / 1000
        if request.topic_partitions is not None:
            self._reported = places_of(request.topic_partitions)
        if response.assignment is not None:
            self._target, self._told_at = places_of(response.assignment), at
        self._must_apply |= self.style == "Java" and self._target != before
        if self.is_librdkafka and request.topic_partitions is not None and self._reported == self.owned:
            self._owes_report = False
        # The coordinator waits for the release of a partition that was reported while it was assigned.
        self._confirmed = self._reported & (self._confirmed | self._target)
        # The rebalance timeout may be running unless the member has reported all that it was told.
        is_unchanged = (response.member_epoch, self._target) == (request.member_epoch, before)
        self._is_settled = is_unchanged and self._reported == self._target and self._applying <= self._target
        if self._is_settled:
            self._settled_at, self._has_resubscribed = at, False
        stint = self._confirm(at, settled_at=self._settled_at)
        if (self._target, response.member_epoch) != (before, self.epoch):
            self.tell(f"epoch {response.member_epoch}, is assigned {group.topics.text(self._target)}")
        self._take_epoch(response.member_epoch, at)
        for place in sorted(before - self._target):
            group.actions["revocations"] += 1
            if not self._has_resubscribed:
                group.history.revoked.append(Revoked(self._settled_at, group.now, stint, place))
        self._count_holdings(at)
        is_busy = self._owes_report if self.is_librdkafka else False
        is_busy |= self._application is not None and not self._application.done()
        if (self._wanted() != self.owned or self._must_apply) and not is_busy:
            self._application = asyncio.create_task(self._apply())

    async def _on_error(self, response: ConsumerGroupHeartbeatResponse, epoch: int) -> None:
        code = response.error_code
        if code in MOVED:
            await self.link.look_again()
            return
        if code not in _REJOIN | _FATAL or (epoch == JOIN_EPOCH and code is not E.UNRELEASED_INSTANCE_ID):
            self._note_unexpected(response)
        self._note_fenced(code)
        self._drop_everything()
        if code not in _REJOIN or epoch == JOIN_EPOCH:
            self.refusal = code

    async def _leave(self) -> None:
        is_temporary = (self.instance_id is not None and self.random.random() < 0.8) or self.group.is_calm
        epoch = STATIC_LEAVE_EPOCH if is_temporary and self.instance_id is not None else LEAVE_EPOCH
        self.tell(f"leaves with epoch {epoch}")
        self._stop_application()
        if not (epoch == STATIC_LEAVE_EPOCH and self._is_settled and self.reserves):
            self._drop_everything()
        self.owned = NOTHING
        request = ConsumerGroupHeartbeat(
            group_id=self.group.group_id, member_id=self.member_id, member_epoch=epoch, instance_id=self.instance_id
        )
        for _ in range(2):
            response = await self.link.ask(request)
            if response is not None and response.error_code not in MOVED:
                self.has_left = response.error_code is E.NONE
                self.group.actions["leaves" if epoch == LEAVE_EPOCH else "static leaves"] += self.has_left
                return

    # The application

    async def _apply(self) -> None:
        """Apply one assignment. The client does not interrupt this when the next one arrives."""
        if self.is_librdkafka and {each.topic_id for each in self._target} - {each.topic_id for each in self.owned}:
            await asyncio.sleep(self.random.choice([0.001, 0.1, 0.4]))
        if self._wanted() == self.owned and not self._must_apply:
            self.group.actions["assignments skipped"] += 1
            return
        self._applying, self._must_apply = self._wanted(), False
        self._count_holdings(self._told_at)
        if self.owned - self._applying and self.group.misbehaves(self.random, 0.05):
            await self._withhold()
        await asyncio.sleep(self._callback_s())
        if self.style == "raftkafka":
            self._applying = self._wanted() - (self.owned - self._applying)
        self.owned, self._applying, self._owes_report = self._applying, NOTHING, True
        self.tell(f"owns {self.group.topics.text(self.owned)}")
        self._count_holdings(self._told_at)
        self._woken.set()

    def _wanted(self) -> frozenset[Place]:
        """What the application would get of the last assignment."""
        if self.style != "raftkafka":
            return self._target
        name_of = self.group.topics.name_of
        return frozenset(
            each for each in self._target if each in self.owned or self.subscription.covers(name_of(each.topic_id))
        )

    async def _withhold(self) -> None:
        """Hang until the rebalance timeout removes the member, or until the faults end if none is certain to run.

        As in Kafka, the coordinator ignores the report of a partition that it has taken back already.
        """
        is_awaited = bool((self.owned - self._applying) & self._confirmed)
        self.tell("never releases" if is_awaited else "releases nothing until the faults end")
        self.group.actions["releases withheld"] += 1
        while is_awaited or not self.group.is_calm:
            await asyncio.sleep(0.5)

    def _resubscribe(self) -> None:
        if self.random.random() < 0.3:
            self.assignor = self.random.choice(["uniform", "range"])
        else:
            self.subscription, self._has_resubscribed = some_subscription(self.random, is_classic=False), True
            self._count_holdings(self.group.now)
        self.tell(f"changes to {self.subscription}, {self.assignor}")
        self.group.actions["subscriptions and assignors changed"] += 1

    def _count_holdings(self, asked_at: float) -> None:
        """A partition of a topic that the member has left counts only once the application begins to take it."""
        name_of = self.group.topics.name_of
        unwanted = {each for each in self._target if not self.subscription.covers(name_of(each.topic_id))}
        self._forsaken = (self._forsaken | unwanted) & self._target
        applying = NOTHING if self.style == "raftkafka" else self._applying
        self._hold(self.owned | applying | (self._target - self._forsaken), asked_at)

    def _drop_everything(self) -> None:
        self._stop_application()
        self._end_stint()
        self._target = self._applying = self._reported = self._confirmed = self._forsaken = NOTHING
        self._settled_at, self._owes_report, self._must_apply = self.group.now, False, False

    def _stop_application(self) -> None:
        if self._application is not None:
            self._application.cancel()
            self._application = None
