"""Over HTTP: leader and replica placement, its history, and preferred leader election."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from raftkafka.client import Admin, ConfigResource, ElectionType, TopicPartition
from raftkafka.model.api.configs import AlterableConfig, ConfigSource, ResourceType
from tests.support.console.http_client import Browser
from tests.support.waiting import eventually

if TYPE_CHECKING:
    from tests.support.clusters import Cluster


@pytest.mark.release
async def test_the_map_an_election_and_the_timeline(cluster: Cluster) -> None:
    await cluster.create_topic("t", replicas=2)
    async with Admin(cluster.bootstrap) as admin:

        async def lies_on(*replicas: int) -> None:
            await admin.alter_partition_reassignments({TopicPartition("t", 0): list(replicas)})

            async def there() -> bool:
                return not await admin.list_partition_reassignments()

            await eventually(there, f"t-0 lies on {replicas}")
            await cluster.wait_isr_full("t")

        await lies_on(1, 2)
        await admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition("t", 0)])
        await lies_on(2, 1)
    browser = await asyncio.to_thread(Browser, cluster, 1)

    async def mapped() -> Any:
        return await browser.get("/partition-map?topic=T")

    async def applied() -> bool:
        [partition] = (await mapped())["partitions"]
        return bool(partition["replicas"] == [2, 1] and partition["leader"] == 1)

    await eventually(applied, "node 1 has applied the move")
    found = await mapped()
    assert found["total"] == 1
    assert [
        (each["id"], each["leaders"], each["preferred_leaders"], each["replicas"]) for each in found["brokers"]
    ] == [
        (1, 1, 0, 1),
        (2, 0, 1, 1),
        (3, 0, 0, 0),
    ]
    assert found["skew"] == {"leaders": 2.0, "replicas": 0.5}

    before_ms = (await browser.get("/timeline?topic=t"))["last_ms"]
    elected = await browser.change("POST", "/elections/preferred", {"partitions": [{"topic": "t", "partition": 0}]})
    assert elected == {"results": [{"topic": "t", "partition": 0, "error": None}]}
    nowhere = {"partitions": [{"topic": "none", "partition": 7}]}
    assert (await browser.ask("POST", "/elections/preferred", nowhere))[0] == 404

    async def led_by_2() -> bool:
        return bool((await mapped())["partitions"][0]["leader"] == 2)

    await eventually(led_by_2, "the preferred leader leads")
    line = await browser.get("/timeline?topic=t")
    last = line["events"][-1]
    assert (last["cause"], last["node_id"], last["leader"]) == ("preferred_election", 2, 2)
    assert "broker 2 leads" in last["text"]
    assert line["first_ms"] == line["events"][0]["time_ms"] <= before_ms
    assert [each["time_ms"] for each in line["events"]] == sorted(each["time_ms"] for each in line["events"])
    assert len((await browser.get("/timeline?topic=t&limit=1"))["events"]) == 1
    assert (await browser.get(f"/timeline?topic=t&to_ms={line['first_ms'] - 1}"))["events"] == []

    [now] = (await browser.get(f"/timeline/state?at_ms={line['last_ms']}&topic=t"))["partitions"]
    assert (now["leader"], now["since_ms"], now["cause"]) == (2, last["time_ms"], "preferred_election")
    [then] = (await browser.get(f"/timeline/state?at_ms={last['time_ms'] - 1}&topic=t"))["partitions"]
    assert then["leader"] == 1
    assert (await browser.get(f"/timeline/state?at_ms={line['first_ms'] - 1}&topic=t"))["partitions"] == []

    told = await browser.get("/topics/t/partitions/0/history")
    assert told["events"][-1]["cause"] == "preferred_election"
    assert "the preferred leader, broker 2, was elected" in "\n".join(told["sentences"])
    for path in ("/topics/t/partitions/1/history", "/topics/none/partitions/0/history"):
        assert (await browser.ask("GET", path))[0] == 404
    assert (await browser.ask("GET", "/timeline/state"))[0] == 400


@pytest.mark.release
async def test_a_limit_goes_with_the_moves_it_was_set_for(cluster: Cluster) -> None:
    browser = await asyncio.to_thread(Browser, cluster, 1)
    await browser.change("POST", "/topics", {"name": "t", "partitions": 1, "replication_factor": 1})
    await browser.change("POST", "/topics/t/messages", {"value": "x" * 500_000})
    (here,) = (await browser.get("/topics/t"))["partitions"][0]["replicas"]
    there = here % 3 + 1

    async def limits() -> list[str]:
        """The names of all limits that are set, on the topic and for all brokers."""
        async with Admin(cluster.bootstrap) as admin:
            wanted = [ConfigResource(ResourceType.TOPIC, "t")]
            wanted += [ConfigResource(ResourceType.BROKER, str(node)) for node in cluster.node_ids]
            found = await admin.describe_configs(wanted)
        own = (ConfigSource.DYNAMIC_TOPIC_CONFIG, ConfigSource.DYNAMIC_BROKER_CONFIG)
        return [one.name for each in found.values() for one in each if "throttled" in one.name and one.source in own]

    async def nothing_is_left() -> bool:
        """Any node may respond, and its metadata image may lag behind that of the node that got the change."""
        return not await limits()

    async def move(to: int, rate: int) -> None:
        wanted = [{"topic": "t", "partition": 0, "replicas": [to]}]
        await browser.change("POST", "/reassignments", {"assignments": wanted, "throttle_bytes_per_s": rate})

    async def is_free() -> bool:
        found = await browser.get("/reassignments")
        return not found["partitions"] and found["throttle_bytes_per_s"] is None

    # At one byte per second, the move does not finish while the test inspects it.
    await move(there, 1)
    found = await browser.get("/reassignments")
    assert [each["adding"] for each in found["partitions"]] == [[there]]
    assert found["throttle_bytes_per_s"] == 1

    async def is_limited() -> bool:
        return len(await limits()) == 2 + 2 * 2

    await eventually(is_limited, "both replicas and both brokers are limited")
    assert await browser.change("DELETE", "/reassignments", {}) == {"cancelled": 1, "ended": []}
    await eventually(is_free, "the limit goes with the move that was cancelled")
    await eventually(nothing_is_left, "no limit is left")

    await move(there, 100_000_000)
    await eventually(is_free, "the limit goes when the move has ended")
    await eventually(nothing_is_left, "no limit is left")
    assert (await browser.get("/topics/t"))["partitions"][0]["replicas"] == [there]

    async with Admin(cluster.bootstrap) as admin:
        rate = AlterableConfig(name="leader.replication.throttled.rate", value="5")
        await admin.alter_configs({ConfigResource(ResourceType.BROKER, str(there)): [rate]})

    async def is_seen() -> bool:
        return (await browser.get("/reassignments"))["throttle_bytes_per_s"] == 5

    await eventually(is_seen, "a limit that somebody else set is shown")
    await browser.change("DELETE", "/reassignments/throttle")
    assert (await browser.get("/reassignments"))["throttle_bytes_per_s"] is None
    await eventually(nothing_is_left, "no limit is left")


async def test_a_step_is_refused_unless_its_subject_is_as_shown(cluster: Cluster) -> None:
    await cluster.create_topic("t", partitions=2, replicas=2)
    browser = await asyncio.to_thread(Browser, cluster, 1)

    async def refusal(method: str, path: str, body: dict[str, Any]) -> tuple[int, str]:
        status, answer = await browser.ask(method, path, body)
        return status, answer["error"]["code"]

    async def move(*replicas: list[int], **more: Any) -> Any:
        rows = [{"topic": "t", "partition": at, "replicas": each} for at, each in enumerate(replicas)]
        return await browser.change("POST", "/reassignments", {"assignments": rows, **more})

    async def is_at_rest() -> bool:
        return bool((await browser.get("/reassignments"))["total"] == 0)

    changed, recreated = (409, "CHANGED_MEANWHILE"), (409, "INCONSISTENT_TOPIC_ID")
    await move([1, 2], [1, 2])
    await eventually(is_at_rest, "t lies on 1 and 2")
    await browser.change("POST", "/elections/preferred", {})

    # A reassignment
    plan = await browser.change("POST", "/reassignments/plan", {"topics": ["t"], "brokers": [2, 3]})
    rows = [
        {name: each[name] for name in ("topic", "topic_id", "partition", "before")} | {"replicas": each["after"]}
        for each in plan["assignments"]
    ]
    assert await refusal("POST", "/reassignments", {"assignments": [rows[0] | {"topic_id": "00"}]}) == recreated
    await browser.change("POST", "/reassignments", {"assignments": rows, "validate_only": True})
    started = await move([1, 7], [2, 1], list_refused=True)
    assert started["partitions"] == 1
    assert [(each["partition"], each["error"]) for each in started["refused"]] == [(0, "INVALID_REPLICA_ASSIGNMENT")]
    assert await refusal("POST", "/reassignments", {"assignments": rows}) == changed
    assert [each["replicas"] for each in (await browser.get("/topics/t"))["partitions"]] == [[1, 2], [2, 1]]

    # An election
    first = await browser.change("POST", "/elections/plan", {"topics": ["t", "nowhere"]})
    assert (first["total"], first["unknown_topics"]) == (1, ["nowhere"])
    await move([2, 1], [2, 1])
    assert await refusal("POST", "/elections/preferred", {"topics": ["t"], "digest": first["digest"]}) == changed
    named = {"partitions": [{"topic": "t", "partition": 0, "preferred": 1}]}
    assert await refusal("POST", "/elections/preferred", named) == changed
    page = await browser.change("POST", "/elections/plan", {"limit": 1, "descending": True})
    assert (page["total"], [each["partition"] for each in page["partitions"]]) == (2, [1])
    found = await browser.change("POST", "/elections/plan", {"search": "T-0"})
    elected = await browser.change("POST", "/elections/preferred", {"search": "T-0", "digest": found["digest"]})
    assert elected == {"results": [{"topic": "t", "partition": 0, "error": None}]}

    # A goal of the controller
    drain = {"action": "drain", "brokers": [3]}
    stale = (await browser.change("POST", "/upkeep/plan", drain))["digest"]
    await cluster.create_topic("u", replicas=2)
    assert await refusal("POST", "/upkeep", drain | {"digest": stale}) == changed
    assert (await browser.get("/upkeep"))["draining"] == []
    digest = (await browser.change("POST", "/upkeep/plan", drain))["digest"]
    await browser.change("POST", "/upkeep", drain | {"digest": digest})
    status, answer = await browser.ask("POST", "/reassignments/plan", {"topics": ["t"], "brokers": [1, 2, 3]})
    assert (status, "broker 3 is being drained" in answer["error"]["message"]) == (400, True)
    assert await refusal("DELETE", "/upkeep", {"action": "remove", "brokers": [3]}) == changed
    assert await refusal("DELETE", "/upkeep", {"action": "balance"}) == changed
    await browser.change("DELETE", "/upkeep", drain)
    await eventually(is_at_rest, "the moves of the drain have ended")

    # Moves that cannot finish
    await asyncio.to_thread(cluster.kill, 3)
    await eventually(lambda: is_fenced(browser, 3), "broker 3 is fenced")
    await move([2, 3], [2, 3])
    moving = await browser.get("/reassignments?offset=1&limit=1")
    assert (moving["total"], [(each["partition"], each["bytes_done"]) for each in moving["partitions"]]) == (
        2,
        [(1, None)],
    )
    plan = await browser.change("POST", "/reassignments/plan", {"topics": ["t"], "brokers": [1, 2, 3]})
    assert [(each["before"], len(each["after"])) for each in plan["assignments"]] == [([2, 3], 2)] * 2
    shown = {"topic": "t", "partition": 0, "target": [2, 3]}
    assert await refusal("DELETE", "/reassignments", {"partitions": [shown | {"target": [1, 3]}]}) == changed
    cancelled = await browser.change(
        "DELETE", "/reassignments", {"partitions": [shown, {"topic": "u", "partition": 0}]}
    )
    assert (cancelled["cancelled"], [each["topic"] for each in cancelled["ended"]]) == (1, ["u"])


async def is_fenced(browser: Browser, broker: int) -> bool:
    return any(
        each["id"] == broker and each["state"] != "online" for each in (await browser.get("/cluster"))["brokers"]
    )
