"""Groups, dead letters and jobs through the JSON API: long lists, and steps that carry what was shown."""

from __future__ import annotations

import asyncio
import json
from urllib.parse import urlencode

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model.errors import ApiError
from tests.support.console.http_client import Browser
from tests.support.groups.share_queue import TAKES_LETTERS, configure, kafkas_headers
from tests.support.rk import rk_async
from tests.support.waiting import eventually


@pytest.fixture
async def admin(shared_cluster):
    async with Admin(shared_cluster.bootstrap) as admin:
        yield admin


@pytest.fixture
async def producer(shared_cluster):
    async with Producer(shared_cluster.bootstrap) as producer:
        yield producer


@pytest.fixture
async def browser(shared_cluster):
    return await asyncio.to_thread(Browser, shared_cluster, 1)


async def write(producer, topic, values, **options):
    await asyncio.gather(*[producer.send(topic, each, partition=0, **options) for each in values])


async def end_of(admin, topic):
    return (await admin.list_offsets({(place := TopicPartition(topic, 0)): -1}))[place].offset


async def failing_group(admin, producer, group, letters, *, topic=None, strangers=0, value=lambda at: b"job %d." % at):
    """A share group with dead letters, behind those of another group. Returns its path."""
    topic = topic or f"{group}-jobs"
    await admin.create_topic(topic, num_partitions=1)
    await admin.create_topic(f"dlq.{group}", num_partitions=2, configs=TAKES_LETTERS)
    await admin.alter_share_group_offsets(group, {TopicPartition(topic, 0): 0})
    await configure(admin, {"errors.deadletterqueue.topic.name": f"dlq.{group}"}, group)
    await write(producer, f"dlq.{group}", [b"x"] * strangers, headers=kafkas_headers(0, group="strangers"))
    own = [[("trace", b"1"), *kafkas_headers(at, topic=topic, group=group)] for at in range(letters)]
    await asyncio.gather(
        *[producer.send(f"dlq.{group}", value(at), partition=0, headers=own[at]) for at in range(letters)]
    )
    return f"/groups/{group}"


async def pages(browser, path, rows, **query):
    found, after = [], {}
    while True:
        page = await browser.get(f"{path}?{urlencode(query | after)}")
        found += page[rows]
        if page["next"] is None:
            return found
        after = {"after": page["next"]}


async def test_any_of_many_groups_has_its_row_lag_and_chart_and_is_a_reader(admin, producer, browser):
    for topic in ("crowded", "lonely"):
        await admin.create_topic(topic, num_partitions=1)
        await write(producer, topic, [b"v"] * 600)
    crowded, lonely = TopicPartition("crowded", 0), TopicPartition("lonely", 0)
    await admin.alter_consumer_group_offsets("crowd-519", {crowded: 81, lonely: 590})
    await asyncio.gather(*[admin.alter_consumer_group_offsets(f"crowd-{n:03}", {crowded: 600 - n}) for n in range(519)])
    await admin.alter_consumer_group_offsets("crowd-new", {crowded: -1})
    await admin.alter_share_group_offsets("crowd-shared", {lonely: 595})

    async def listed(query):
        page = await browser.get(f"/groups?{query}")
        assert page["complete"]
        return page["total"], [(each["id"], each["total_lag"]) for each in page["groups"]]

    assert await listed("search=CROWD-&offset=518&limit=3") == (
        522,
        [("crowd-518", 518), ("crowd-519", 529), ("crowd-new", None)],
    )
    assert await listed("search=crowd-&sort=lag&descending=true&limit=1") == (522, [("crowd-519", 529)])
    assert await listed("search=crowd-&sort=lag&offset=521") == (522, [("crowd-new", None)])
    assert await listed("topic=lonely") == (2, [("crowd-519", 10), ("crowd-shared", 5)])
    assert (await browser.ask("GET", "/groups?topic=missing"))[0] == 404
    assert (await browser.get("/groups/crowd-new"))["total_lag"] is None
    assert (await browser.get("/groups/crowd-099/lag"))["samples"][-1]["total_lag"] == 99


async def test_a_reset_stores_the_previewed_offsets_of_all_topics_once_or_is_refused(admin, producer, browser):
    places = [TopicPartition(each, 0) for each in ("rewound-a", "rewound-b")]
    for topic, _ in places:
        await admin.create_topic(topic, num_partitions=1)
        await write(producer, topic, [b"v"] * 10)
    await admin.alter_consumer_group_offsets("rewinder", dict.fromkeys(places, 4))
    path = "/groups/rewinder/reset"

    async def committed():
        return [each.offset for _, each in sorted((await admin.list_consumer_group_offsets("rewinder")).items())]

    latest = await browser.change("POST", path, {"to": {"latest": True}, "dry_run": True})
    await write(producer, "rewound-a", [b"v"] * 5)
    await browser.change("POST", path, latest)
    assert await committed() == [10, 10]

    shifted = await browser.change("POST", path, {"topic": "rewound-a", "to": {"shift": -2}, "dry_run": True})
    for _ in range(2):
        await browser.change("POST", path, shifted)
    assert await committed() == [8, 10]

    earliest = await browser.change("POST", path, {"to": {"earliest": True}, "dry_run": True})
    await admin.alter_consumer_group_offsets("rewinder", {places[1]: 9})
    assert (await browser.ask("POST", path, earliest))[1]["error"]["code"] == "OFFSETS_CHANGED"
    await admin.alter_consumer_group_offsets("rewinder", {places[1]: 10})
    await admin.delete_records({places[0]: 3})
    assert (await browser.ask("POST", path, earliest))[0] == 409
    assert await committed() == [8, 10]


async def test_any_letter_is_found_and_one_that_was_sent_alone_is_not_sent_again(admin, producer, browser):
    path = await failing_group(admin, producer, "posting", 1_200, strangers=1_200)
    first = await browser.get(f"{path}/dead-letters")
    assert [each["source_offset"] for each in first["letters"]] == list(range(50))
    letters = await pages(browser, f"{path}/dead-letters", "letters", limit=500)
    assert [each["source_offset"] for each in letters] == list(range(1_200))
    (found,) = await pages(browser, f"{path}/dead-letters", "letters", search="JOB 1150.")
    assert (await browser.ask("GET", f"{path}/dead-letters?after=x"))[0] == 400

    one = {"partition": 0, "offset": found["offset"], "topic_id": first["topic_id"]}
    assert (await browser.ask("POST", f"{path}/dead-letters/send", one | {"topic_id": "0"}))[0] == 409
    assert (await browser.ask("POST", f"{path}/dead-letters/send", one | {"offset": 0}))[0] == 404
    retries = (await browser.change("POST", f"{path}/dead-letters/send", one))["retry_topic"]
    assert (await browser.ask("POST", f"{path}/dead-letters/send", one))[0] == 409
    assert await end_of(admin, retries) == 1
    assert await pages(browser, f"{path}/dead-letters", "letters", search="job 1150.") == []

    assert sum((await admin.redrive_dead_letters("posting")).sent.values()) == 1_199
    assert await end_of(admin, retries) == 1_200
    (passed,) = await pages(browser, f"{path}/dead-letters", "letters", search="job 7.", passed="true")
    assert not passed["waits"]
    assert (await browser.ask("POST", f"{path}/dead-letters/send", one | {"offset": passed["offset"]}))[0] == 409


async def test_the_progress_of_redrives_is_deleted_only_after_its_group(shared_cluster, admin, producer, browser):
    async def coordinators(group):
        return {each.coordinator for each in await admin.describe_groups([group, f"{group}.redrive"])}

    by_count = {
        len(await coordinators(name)): name for name in [f"mailer{each}" for each in "abcdefghijklmnopqrstuvwxyz"]
    }
    assert 2 in by_count, "no group has another coordinator than its progress"
    for group in by_count.values():
        path, progress = await failing_group(admin, producer, group, 1), f"{group}.redrive"
        await admin.redrive_dead_letters(group)
        for refused in (admin.delete_groups([progress]), admin.delete_share_group_offsets(progress, [f"dlq.{group}"])):
            with pytest.raises(ApiError, match="would run finished jobs again"):
                await refused
        assert (await admin.redrive_dead_letters(group)).sent == {}
        assert (await browser.get(f"{path}.redrive"))["progress_of"] == group
        config = f"errors.deadletterqueue.topic.name=dlq.{group}"
        assert await browser.get(f"{path}/leftovers") == {"configs": [config], "acls": []}
        done = await rk_async("group", "delete", progress, group, servers=shared_cluster.bootstrap)
        assert f"apply to a new group {group}: errors.deadletterqueue.topic.name" in done.stderr


async def test_jobs_are_paged_and_searched_and_a_step_needs_the_state_that_was_seen(admin, producer, browser):
    def job(name):
        return json.dumps({"id": name, "task": "shop.mail", "args": [f"für {name}."], "kwargs": {}}).encode()

    await failing_group(admin, producer, "paged", 130, topic="tasks.paged", value=lambda at: job(f"dead-{at}"))
    await write(producer, "tasks.paged", [job(f"dead-{at}") for at in range(130)] + [job(f"w-{n}") for n in range(130)])
    await admin.alter_share_group_offsets("paged", {TopicPartition("tasks.paged", 0): 130})
    await asyncio.gather(*[producer.send("tasks.paged", job(f"later-{n}"), delay=3_600) for n in range(30)])

    async def ids(**query):
        return [each["id"] for each in await pages(browser, "/jobs", "jobs", queue="paged", limit=100, **query)]

    async def has_all():
        return len(set(await ids(state="any"))) == 290

    await eventually(has_all, "the schedule has read its log")
    assert await ids(state="waiting") == [f"w-{n}" for n in range(130)]
    for name in ("dead-129", "w-129", "later-29"):
        assert await ids(search=f"FÜR {name}.") == [name]
    seen = {"queue": "paged", "id": "w-129", "state": "dead"}
    assert (await browser.ask("POST", "/jobs/cancel", seen))[1]["error"]["code"] == "JOB_CHANGED"
    await browser.change("POST", "/jobs/retry", seen | {"id": "dead-129"})
    assert len(await ids(state="dead")) == 129
