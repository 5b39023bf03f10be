"""Over HTTP: a purge empties every partition, and changes nothing where it is refused."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.client import Admin, ApiError, Producer, TopicPartition
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.support.console.http_client import Browser
from tests.support.waiting import eventually


async def filled(cluster, topic, policy):
    """Give three partitions a record each, and return a client of a node that knows the topic."""
    async with Admin(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:
        await admin.create_topics([NewTopic(name=topic, num_partitions=3, configs=(("cleanup.policy", policy),))])
        for partition in range(3):
            await producer.send_and_wait(topic, b"value", key=b"key", partition=partition)
        await admin.alter_consumer_group_offsets("purged", {TopicPartition(topic, 0): 1})
    browser = await asyncio.to_thread(Browser, cluster, 1)

    async def knows_both():
        return {(await browser.ask("GET", f"/topics/{each}"))[0] for each in (topic, OFFSETS_TOPIC)} == {200}

    await eventually(knows_both, "node 1 knows the topics")
    return browser


async def starts(browser, topic):
    return [each["earliest"] for each in (await browser.get(f"/topics/{topic}"))["partitions"]]


@pytest.mark.parametrize("policy", ["delete", "compact,delete"])
async def test_a_purge_needs_the_name_and_empties_every_partition(shared_cluster, policy):
    browser = await filled(shared_cluster, topic := f"purged-{len(policy)}", policy)
    for body in ({}, {"confirm": ""}, {"confirm": topic.upper()}):
        assert (await browser.ask("POST", f"/topics/{topic}/purge", body))[0] == 400
    assert await starts(browser, topic) == [0, 0, 0]
    await browser.change("POST", f"/topics/{topic}/purge", {"confirm": topic})
    assert await starts(browser, topic) == [1, 1, 1]


async def test_compacted_and_internal_topics_keep_their_records(shared_cluster):
    browser = await filled(shared_cluster, "keyed", "compact")
    for topic, reason in (("keyed", "does not include delete"), (OFFSETS_TOPIC, "is an internal topic")):
        status, refusal = await browser.ask("POST", f"/topics/{topic}/purge", {"confirm": topic})
        assert status == 400
        assert reason in refusal["error"]["message"]
        assert not any(await starts(browser, topic))


async def test_only_the_topic_with_the_given_id_is_purged_or_deleted(shared_cluster):
    browser = await filled(shared_cluster, "renewed", "delete")
    right = {"confirm": "renewed", "topic_id": (await browser.get("/topics/renewed"))["id"]}
    for method, path in (("POST", "/topics/renewed/purge"), ("DELETE", "/topics/renewed")):
        status, refusal = await browser.ask(method, path, right | {"topic_id": "ab" * 16})
        assert (status, refusal["error"]["code"]) == (409, "INCONSISTENT_TOPIC_ID")
    assert await starts(browser, "renewed") == [0, 0, 0]
    await browser.change("POST", "/topics/renewed/purge", right)
    assert await starts(browser, "renewed") == [1, 1, 1]
    await browser.change("DELETE", "/topics/renewed", right)
    assert (await browser.ask("GET", "/topics/renewed"))[0] == 404


async def test_a_node_with_stale_metadata_does_not_hit_the_newer_topic(shared_cluster):
    browser = await filled(shared_cluster, "newer", "delete")
    older = replace(await shared_cluster.topic("newer"), topic_id=b"o" * 16)
    async with Admin(shared_cluster.bootstrap, default_api_timeout_ms=2_000) as admin:
        with pytest.raises(ApiError):
            await admin.delete_records({TopicPartition("newer", 0): -1}, topic=older)
        with pytest.raises(ApiError):
            await admin.delete_topics([older])
        with pytest.raises(ValueError, match="partitions of topic 'newer'"):
            await admin.delete_records({TopicPartition("other", 0): -1}, topic=older)
    assert await starts(browser, "newer") == [0, 0, 0]
