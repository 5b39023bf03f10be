"""Single requests for the offsets of groups at another cluster."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from raftkafka.adapters.source.brokers import checked
from raftkafka.adapters.source.connection import BrokerConnection, HungUpError, Runs
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_OFFSET
from raftkafka.model.slices import sliced
from raftkafka.ports.source import AT_THE_END, GroupOffsets, TopicPartitionTuple
from raftkafka.wire.kafka import client as wire

Committed = dict[str, GroupOffsets | ApiError]


async def fetch_offsets(
    lane: BrokerConnection,
    names: list[str],
    stable_in: Collection[str],
    run: Runs,
    *,
    only: Sequence[TopicPartitionTuple] = (),
) -> Committed:
    """The offsets in the partitions `only`, or in all. A response that is too large fails each of its groups."""
    by_topic: dict[str, list[int]] = {}
    for topic, partition in only:
        by_topic.setdefault(topic, []).append(partition)
    topics = [{"name": name, "partitions": partitions} for name, partitions in by_topic.items()] or None
    wanted = [{"group_id": each, "topics": topics} for each in names]
    ask = partial(insist, lane, require_stable=bool(stable_in))
    try:
        if await lane.serves(wire.OFFSET_FETCH_OF_MANY):
            groups = (await ask(wire.OFFSET_FETCH_OF_MANY, groups=wanted))["groups"]
        else:
            groups = [{**await ask(wire.OFFSET_FETCH, **each), "group_id": each["group_id"]} for each in wanted]
    except ApiError as error:
        if not is_too_large(error):
            raise
        return dict.fromkeys(names, error)
    # A response about named partitions also has -1 where nothing is committed.
    is_stored = (lambda offset: offset != NO_OFFSET) if only else (lambda _: True)
    return await run(partial(_committed, groups, "name", "committed_offset", stable_in, is_stored))


async def fetch_start_offsets(
    lane: BrokerConnection, names: list[str], stable_in: Collection[str], run: Runs
) -> Committed:
    wanted = [{"group_id": each, "topics": None} for each in names]
    response = await insist(lane, wire.DESCRIBE_SHARE_GROUP_OFFSETS, groups=wanted)
    return await run(partial(_start_offsets, response["groups"], stable_in))


def is_too_large(answer: GroupOffsets | ApiError | None) -> bool:
    return isinstance(answer, ApiError) and answer.code is ErrorCode.MESSAGE_TOO_LARGE


async def insist(lane: BrokerConnection, api: wire.ClientApi, **fields: Any) -> wire.Message:
    """A broker that accepts a new connection, and closes that too on this request, is taken to refuse the request."""
    with suppress(HungUpError):
        return await lane.request(api, **fields)
    await lane.serves(api)
    try:
        return await lane.request(api, **fields)
    except HungUpError:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"{lane.address} closes the connection on {api.name}") from None


def offsets_problem(group: str) -> str:
    return f"cannot read the offsets of group {group!r}"


def _committed(
    groups: list[wire.Message],
    topic_key: str,
    offset_key: str,
    stable_in: Collection[str],
    is_stored: Callable[[int], bool],
) -> Committed:
    found: Committed = {}
    for group in sliced(groups):
        problem = offsets_problem(group["group_id"])
        try:
            found[group["group_id"]] = {
                (topic[topic_key], each["partition"]): (each[offset_key], each.get("metadata") or "")
                for topic in checked(group, problem)["topics"]
                for each in sliced(topic["partitions"])
                if each["error_code"] is not ErrorCode.UNSTABLE_OFFSET_COMMIT or topic[topic_key] in stable_in
                if is_stored(checked(each, problem)[offset_key])
            }
        except ApiError as error:
            found[group["group_id"]] = error
    return found


def _start_offsets(groups: list[wire.Message], stable_in: Collection[str]) -> Committed:
    """Kafka stores a start offset lazily, so it may lie below records that are all finished."""
    for topic in sliced([each for group in groups for each in group["topics"] if each["topic_name"] in stable_in]):
        for each in topic["partitions"]:
            if each["lag"] == 0 and each["start_offset"] >= 0:
                each["start_offset"] = AT_THE_END
    return _committed(groups, "topic_name", "start_offset", (), lambda offset: offset >= 0)
