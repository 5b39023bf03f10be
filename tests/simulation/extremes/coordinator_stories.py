"""Stories of the requests that write to a coordinator's log or to a partition."""

from __future__ import annotations

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.model.consumer_protocol import Subscription, encode_subscription
from tests.simulation.extremes.story import batch, new_topic, offsets, story
from tests.simulation.extremes.values import INTEGERS


async def _describe(site, group):
    await site.read("ListGroups")
    await site.read("DescribeGroups", groups=[group], include_history=True)
    await site.read("ConsumerGroupDescribe", group_ids=[group], include_history=True)
    await site.read("ShareGroupDescribe", group_ids=[group], include_history=True)
    await site.read("OffsetFetch", groups={"group_id": group})
    await site.read("DescribeShareGroupOffsets", groups={"group_id": group})


async def _join(site, group, topic):
    """The fields that identify a new classic member, which has synced unless something was refused."""
    member = {"group_id": group, "group_instance_id": site.values.any_name("instance")}
    protocols = {"name": "range", "metadata": encode_subscription(Subscription(topics=(topic,)))}
    timeouts = {"session_timeout_ms": 6_000, "rebalance_timeout_ms": 100}
    joined = await site.vary(
        "JoinGroup", **member, **timeouts, protocol_type="consumer", protocols=protocols, reason="new"
    )
    member |= {"member_id": joined.member_id if joined else "", "generation_id": joined.generation_id if joined else -1}
    assignments = {"member_id": member["member_id"], "assignment": bytes(10)}
    await site.vary("SyncGroup", **member, protocol_type="consumer", protocol_name="range", assignments=assignments)
    return member


@story("JoinGroup SyncGroup Heartbeat OffsetCommit LeaveGroup OffsetDelete DeleteGroups", rounds=12)
async def classic_groups(site):
    (topic, _), group = await new_topic(site), site.values.any_name("group")
    member = await _join(site, group, topic)
    await site.vary("Heartbeat", **member)
    await site.vary("OffsetCommit", **member, topics=offsets(topic))
    await _describe(site, group)
    await site.vary("LeaveGroup", group_id=group, members={"member_id": member["member_id"], "reason": "done"})
    await site.vary("OffsetCommit", group_id=site.values.any_name("simple"), topics=offsets(topic))
    await site.vary("OffsetDelete", group_id=group, topics={"name": topic, "partitions": [0]})
    await _describe(site, group)
    await site.vary("DeleteGroups", groups_names=[group])


@story("ConsumerGroupHeartbeat", rounds=12)
async def consumer_groups(site):
    """A classic member comes before or after the other one, so that the group changes its kind."""
    (topic, place), values = await new_topic(site), site.values
    group, classic = values.any_name("group"), values.deal("classic", ("before", "after", None))
    if classic == "before":
        await _join(site, group, topic)
    member = {
        "group_id": group,
        "member_id": values.any_name("member"),
        "instance_id": values.name(),
        "rack_id": "rack",
    }
    wishes = {"subscribed_topic_names": [topic], "subscribed_topic_regex": "n.*1", "server_assignor": "range"}
    wishes |= {"rebalance_timeout_ms": 1_000}
    joined = await site.vary("ConsumerGroupHeartbeat", **member, **wishes, member_epoch=0, topic_partitions=[])
    owned, epoch = {"topic_id": place["topic_id"], "partitions": [0]}, joined.member_epoch if joined else 1
    await site.vary("ConsumerGroupHeartbeat", **member, **wishes, member_epoch=epoch, topic_partitions=owned)
    if classic == "after":
        await _join(site, group, topic)
    await _describe(site, group)
    await site.vary("ConsumerGroupHeartbeat", **member, member_epoch=values.deal("leave", (-1, -2)))


@story(
    "ShareGroupHeartbeat ShareFetch ShareAcknowledge ExchangeShareState AlterShareGroupOffsets DeleteShareGroupOffsets",
    rounds=12,
)
async def share_groups(site):
    (topic, place), group = await new_topic(site), site.values.any_name("group")
    member = {"group_id": group, "member_id": site.values.name()}
    await site.ask("Produce", **batch(place))
    start = {"partition": 0, "start_offset": site.values.deal("start", (0, 0, 0, max(INTEGERS)))}
    await site.vary("AlterShareGroupOffsets", group_id=group, topics={"topic_name": topic, "partitions": start})
    await site.vary("ShareGroupHeartbeat", **member, member_epoch=0, rack_id="rack", subscribed_topic_names=[topic])
    await site.vary("ShareFetch", **member, session_epoch=0, max_wait_ms=50, max_records=5, partitions=place)
    acknowledged = place | {"acknowledgements": {"first_offset": 0, "last_offset": 0, "acknowledge_types": b"\2"}}
    await site.vary("ShareAcknowledge", **member, session_epoch=-1, partitions=acknowledged)
    row = place | {"group_id": group, "leader_epoch": 0}
    if claimed := await site.vary("ExchangeShareState", node=1, broker_id=1, rows=row):
        row |= {"claim": claimed.results[0].claim, "number": 1, "snapshot": snapshot.encode(1)}
        await site.vary("ExchangeShareState", node=1, broker_id=1, rows=row)
    await _describe(site, group)
    await site.vary("ShareGroupHeartbeat", **member, member_epoch=-1)
    await site.vary("DeleteShareGroupOffsets", group_id=group, topic_names=[topic])


@story("InitProducerId AddPartitionsToTxn AddOffsetsToTxn TxnOffsetCommit EndTxn", rounds=12)
async def transactions(site):
    (topic, _), name, group = await new_topic(site), site.values.any_name("producer"), site.values.any_name("group")
    given = await site.vary("InitProducerId", transactional_id=name, transaction_timeout_ms=60_000)
    producer_id, epoch = (given.producer_id, given.producer_epoch) if given else (0, 0)
    producer = {"transactional_id": name, "producer_id": producer_id, "producer_epoch": epoch}
    await site.vary("AddPartitionsToTxn", **producer, topics={"name": topic, "partitions": [0]})
    await site.vary("AddOffsetsToTxn", **producer, group_id=group)
    await site.vary("TxnOffsetCommit", **producer, group_id=group, topics=offsets(topic))
    await site.read("ListTransactions")
    await site.read("DescribeTransactions", transactional_ids=[name])
    await site.vary("EndTxn", **producer, committed=True)
    await _describe(site, group)


@story("Produce WriteTxnMarkers DeleteRecords", rounds=len(INTEGERS))
async def records(site):
    (_, place), values = await new_topic(site, (1, 2)), site.values
    await site.vary("Produce", **batch(place, values.deal("id", INTEGERS), values.deal("epoch", (0, -1, 32_767))))
    await site.vary("Produce", **batch(place, time_ms=values.deal("time", INTEGERS)))
    marker = {"producer_id": 5, "producer_epoch": 0, "committed": False, "coordinator_epoch": 0}
    await site.vary("WriteTxnMarkers", node=1, markers=marker | {"partitions": place | {"leader_epoch": 0}})
    await site.read("DescribeProducers", partitions=place)
    await site.vary("DeleteRecords", partitions=place | {"offset": -1}, timeout_ms=1_000)
