"""`rk why`: the causes of the present state."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from raftkafka.cli.admin import client_of, with_admin
from raftkafka.cli.options import cluster_options, topic_partition
from raftkafka.operations.terminal.output import as_json, line, printable, say, sentence

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.admin.replica_advice import Advice
    from raftkafka.client.types import TopicPartition
    from raftkafka.model.api.history import DescribePartitionHistoryResponse


@click.group(no_args_is_help=True)
def why() -> None:
    """Explain the current state of a partition or group."""


@why.command()
@click.argument("name", metavar="TOPIC-PARTITION")
@cluster_options
def partition(name: str, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Explain a partition's leader and in-sync replicas.

    TOPIC-PARTITION is a name such as orders-0. Shows up to eight recent leader and ISR changes with their causes. If an
    open transaction blocks consumers, also shows when it times out and how to abort it. For a tiered
    partition, also shows what fails in the object store. For an offline replica, shows the damage and what helps.

    Offline replicas need DESCRIBE on the cluster. The history survives restarts. A cluster with over 10,000
    partitions keeps only the last two changes of each.
    """
    topic, number = topic_partition(name, "TOPIC-PARTITION")
    import asyncio
    import sys
    from dataclasses import asdict

    from raftkafka.client.admin.extents import ask_tiers
    from raftkafka.client.admin.open_transactions import OpenTransaction, holder_document, holding_back, why_held
    from raftkafka.client.admin.partition_history import document, sentences
    from raftkafka.client.types import TopicPartition
    from raftkafka.model.errors import ApiError
    from raftkafka.model.ids import NO_NODE

    place = TopicPartition(topic, number)

    async def holder(admin: Admin) -> OpenTransaction | None:
        """The leader may not respond; the rest of the report is still valid."""
        try:
            async with asyncio.timeout(timeout_ms / 2_000):
                return await holding_back(admin, place)
        except TimeoutError:
            say("open transactions are not shown: the brokers that know them do not answer")
        except ApiError as error:
            say(f"open transactions are not shown: {sentence(error)}")
        return None

    async def tell(admin: Admin) -> None:
        told = await admin.describe_partition_history(place)
        offline = await _offline_replicas(admin, place, told, timeout_ms)
        if not json:
            for each in sentences(name, told, offline):
                line(each)
            sys.stdout.flush()
        found = None if told.leader in (NO_NODE, *(each.node for each in offline)) else await holder(admin)
        tiers = await ask_tiers(admin, [topic], timeout_ms / 10_000, _no_tiers)
        failing = [row for row in tiers.problems if row.topic is None or (row.topic, row.partition) == place]
        if json:
            held = None if found is None else holder_document(found)
            more = {
                "transaction": held,
                # A problem of a whole node has a null `topic`.
                "store_problems": list(map(asdict, failing)),
                "offline": [each._asdict() for each in offline],
            }
            as_json({"topic": topic, "partition": number, **document(told), **more})
            return
        for each in () if found is None else why_held(found):
            line(printable(each))
        for row in failing:
            line(f"The {row.work} has been failing on node {row.node_id} for {row.age_ms // 1000} s: {row.text}")

    with_admin(bootstrap_server, timeout_ms, tell)


def _no_tiers(error: Exception) -> None:
    from raftkafka.client.admin.refusals import is_silence

    if is_silence(error):
        say("failures of the object store are not shown: the brokers do not answer")


async def _offline_replicas(
    admin: Admin, place: TopicPartition, told: DescribePartitionHistoryResponse, timeout_ms: int
) -> list[Advice]:
    from raftkafka.client.admin.replica_inquiry import advice_for
    from raftkafka.model.errors import ApiError

    try:
        return await advice_for(admin, place, told, timeout_ms)
    except ApiError as error:
        say(f"offline replicas are not shown: {sentence(error)}")
        return []


@why.command()
@click.argument("name", metavar="GROUP")
@cluster_options
def group(name: str, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Explain a group's state, lag and coordinator.

    Shows recent rebalances with their reasons. This history is lost when the coordinator changes. With the consumer
    protocol, also shows which member has not released which partition, which member waits for it, and until when. For a
    share group, shows why records wait: members, locks, back-offs, limits, dead letters and open transactions. For
    other groups, explains the lag of each partition, and watches the commits of its member for up to 6 seconds.

    A member that "has not confirmed" is slow to poll, or its rebalance listener blocks. A member whose heartbeats have
    stopped is dead or disconnected, and its session will time out. If a static member has left, start its instance
    again or remove the member.

    A classic rebalance waits for members that are busy or have crashed. To shorten it, keep every member polling, close
    the consumers that you no longer use, or lower max.poll.interval.ms and session.timeout.ms.

    The command explains the lag of at most 50 partitions. docs/reference/cli-json.md lists the causes.
    """
    from raftkafka.cli.commands.group.history import group_document, group_sentences
    from raftkafka.cli.commands.group.lag_causes import Lag
    from raftkafka.cli.commands.group.share_causes import Cause, Findings, findings_of
    from raftkafka.client.admin.extents import ask_tiers
    from raftkafka.client.admin.group_descriptions import SHARE, GroupDescription
    from raftkafka.client.admin.group_lag import groups_of
    from raftkafka.client.types import TopicPartition
    from raftkafka.coordinators.rules.groups.partition_of import partition_of
    from raftkafka.model.errors import ApiError, ErrorCode
    from raftkafka.model.topics import OFFSETS_TOPIC
    from raftkafka.operations.terminal.session import run, told_when_slow

    async def ask() -> tuple[GroupDescription, TopicPartition, DescribePartitionHistoryResponse, Findings]:
        servers, admin = client_of(bootstrap_server, timeout_ms)
        async with admin:
            with told_when_slow(servers, timeout_ms):
                [found] = await groups_of(admin, [name], history=True)
            topics = await admin.known_topics([OFFSETS_TOPIC])
            if not topics:
                raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"the topic {OFFSETS_TOPIC} is gone")
            place = TopicPartition(OFFSETS_TOPIC, partition_of(name, len(topics[0].partitions)))
            wait_s, is_share = timeout_ms / 2_000, found.group_type == SHARE
            finding = findings_of(admin, found, patience_s=wait_s) if is_share else Lag(admin, found, wait_s).findings()
            shared = await finding
            names = {each.partition.topic for each in shared.causes if each.partition}
            names |= {each for member in found.members for each in member.topics}
            for row in (await ask_tiers(admin, names, wait_s / 5, _no_tiers)).problems if names else ():
                if row.work == "read" and row.topic in names:
                    text = f"Node {row.node_id} cannot read it: {row.text}"
                    shared.causes.append(Cause("unreadable", TopicPartition(row.topic, row.partition), text))
            return found, place, await admin.describe_partition_history(place), shared

    found, place, coordinator, shared = run(ask())
    where = f"{place.topic}-{place.partition}"
    if json:
        as_json(group_document(found, where, coordinator, shared))
    else:
        for each in group_sentences(found, where, coordinator, shared):
            line(each)
