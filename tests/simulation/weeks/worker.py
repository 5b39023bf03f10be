"""A short-lived member of the share group. It must get each retained record, and none that the group has accepted."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api.consumer_groups import JOIN_EPOCH, LEAVE_EPOCH
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.api.share_fetch import (
    CLOSE_EPOCH,
    OPEN_EPOCH,
    AcknowledgementBatch,
    AcknowledgeType,
    ShareAcknowledge,
    ShareFetch,
    SharePartitionRow,
)
from raftkafka.model.api.share_groups import ShareGroupHeartbeat
from raftkafka.model.errors import ApiError, ErrorCode
from tests.simulation.run import StuckError
from tests.simulation.weeks.checks import SHARES, delivered_once
from tests.simulation.weeks.clients import checked
from tests.simulation.weeks.site import Site

GROUP: Final = "workers"


async def work_off(site: Site, topic: str) -> None:
    """Join, accept all records of the topic, and leave."""
    member = {"group_id": GROUP, "member_id": f"worker-{next(site.numbers):06}"}
    topic_id, accepted = site.topic(topic).topic_id, site.model.accepted[topic]
    due = {each.offset for each in site.model.retained(topic, site.calendar.now_ms())} - accepted

    async def beat(epoch: int, topics: tuple[str, ...] | None) -> None:
        request = ShareGroupHeartbeat(**member, member_epoch=epoch, subscribed_topic_names=topics)
        checked(await site.at_coordinator(GROUP, KEY_TYPE_GROUP, request))

    async def take() -> None:
        leader, row = site.leader(topic), SharePartitionRow(topic_id=topic_id, partition=0)
        request = ShareFetch(**member, session_epoch=OPEN_EPOCH, partitions=(row,), max_wait_ms=200, max_records=500)
        ranges = [it for each in checked(await site.links.ask(leader, request)).partitions for it in each.acquired]
        offsets = {it for each in ranges for it in range(each.first_offset, each.last_offset + 1)}
        for rule, text in delivered_once(offsets, accepted):
            site.fail(rule, f"{topic}: {text}")
        due.difference_update(offsets)
        row = SharePartitionRow(topic_id=topic_id, partition=0, acknowledgements=tuple(map(_acceptance, ranges)))
        closing = ShareAcknowledge(**member, session_epoch=CLOSE_EPOCH, partitions=(row,))
        for each in checked(await site.links.ask(leader, closing)).partitions:
            checked(each)
        accepted.update(offsets)
        site.actions["shared records accepted"] += len(offsets)
        if due:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the offsets {sorted(due)} are not delivered")

    await site.insist("joining the share group", lambda: beat(JOIN_EPOCH, (topic,)))
    try:
        await site.insist(f"sharing {topic}", take)
    except StuckError as error:
        site.fail(SHARES, str(error))
    await site.insist("leaving the share group", lambda: beat(LEAVE_EPOCH, None), ErrorCode.UNKNOWN_MEMBER_ID)


def _acceptance(acquired: Any) -> AcknowledgementBatch:
    return AcknowledgementBatch(
        first_offset=acquired.first_offset,
        last_offset=acquired.last_offset,
        acknowledge_types=bytes([AcknowledgeType.ACCEPT]),
    )
