"""The HTTP API shows and changes only what the brokers allow its caller, also in open sessions and streams."""

from __future__ import annotations

import asyncio

import pytest
import pytest_asyncio

from raftkafka.client import Admin, ConfigResource, Consumer, Producer, TopicPartition
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from tests.integration.http_api.shop import Shop
from tests.support.clusters import Cluster
from tests.support.console.http_client import Browser
from tests.support.groups.share_queue import configure, kafkas_headers
from tests.support.nodes.security import SECURE, SUPER
from tests.support.waiting import eventually

pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.timeout(180)]

HIDDEN = "merger-plans"
TOKEN = "the token of the operator"
RATE = "leader.replication.throttled.rate"


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def shop(tmp_path_factory):
    directory = tmp_path_factory.mktemp("rights") / "cluster"
    token = directory.with_name("token")
    token.write_text(TOKEN)
    settings = {"audit.log.file": str(directory / "audit.log"), "http.auth.token.file": str(token)}
    cluster = Cluster(directory, 1, settings, security=SECURE)
    try:
        cluster.start()
        await cluster.ready()
        await cluster.security.prepare()
        async with cluster.security.admin() as admin:
            for topic in ("orders", HIDDEN):
                await admin.create_topic(topic, configs={"retention.ms": "123456789"})
            for group in ("billing", "lawyers"):
                await admin.alter_consumer_group_offsets(
                    group, {TopicPartition(each, 0): 0 for each in ("orders", HIDDEN)}
                )
            yield Shop(cluster, admin)
        assert "Traceback" not in cluster.node_log(1)
    finally:
        cluster.close()


async def sampled(browser):
    async def samples():
        return (await browser.get("/groups/billing/lag"))["samples"]

    await eventually(samples, "the lag has been sampled")
    return await samples()


async def events_until(events, condition):
    seen = []

    async def has_come():
        seen.extend(await asyncio.to_thread(events.within, 1.0))
        return any(condition(*each) for each in seen)

    await eventually(has_come, "the event has come")
    return seen


@pytest.mark.parametrize("more", [(), ("DESCRIBE cluster",)])
async def test_no_route_shows_what_the_operator_has_just_seen(shop, more):
    assert HIDDEN in str(await sampled(await shop.log_in(SUPER)))
    browser = await shop.user("READ topic orders", "READ group billing", *more)
    assert (await sampled(browser))[0]["by_topic"].keys() == {"orders"}
    for path in (
        "/topics",
        "/topics/orders",
        "/partition-map",
        "/timeline",
        f"/timeline/state?at_ms={1 << 62}",
        "/groups/billing",
    ):
        text = str(await browser.get(path))
        assert "orders" in text, path
        assert not [each for each in (HIDDEN, "__consumer_offsets", "123456789") if each in text], path
    assert [each["id"] for each in (await browser.get("/groups"))["groups"]] == ["billing"]
    for path in ("/cluster", "/brokers/1", "/reassignments"):
        assert (await browser.ask("GET", path))[0] == (200 if more else 403), path
    for path in ("/groups/lawyers", "/groups/lawyers/lag", "/groups/missing", "/groups/missing/lag"):
        assert (await browser.ask("GET", path))[0] == 403, path


async def test_the_timeline_tells_only_of_the_deletions_of_names_that_the_caller_may_describe(shop):
    browser = await shop.user("DESCRIBE topic gone")
    for topic in ("secret-gone", "gone"):
        await shop.admin.create_topic(topic)
        await shop.admin.delete_topics([topic])
    incidents = (await browser.get("/timeline"))["incidents"]
    assert [(each["cause"], each["topics"]) for each in incidents] == [("topic_deleted", ["gone"])]


async def test_risks_name_no_hidden_topic_and_do_not_pass_over_it(shop):
    browser = await shop.user("DESCRIBE cluster", "DESCRIBE topic orders", "DESCRIBE_CONFIGS topic orders")
    risks = (await browser.get("/cluster"))["risks"]
    [single] = [each for each in risks if (each["kind"], each["subject"]) == ("single_replica", "topics")]
    assert single["topics"] == ["orders"]
    assert single["topic_count"] > 1
    async with Admin(shop.cluster.bootstrap, **shop.cluster.security.options(user=browser.session["user"])) as admin:
        found = await admin.describe_risks()
    assert "topics_unchecked" in [each.kind for each in found.if_stops(1)]
    assert not [each for each in (HIDDEN, "__consumer_offsets") if each in f"{risks} {found}"]


async def test_the_assignment_of_a_member_names_no_hidden_topic(shop):
    browser = await shop.user("DESCRIBE topic orders", "DESCRIBE group members")
    async with Consumer(shop.cluster.bootstrap, group_id="members", **shop.cluster.security.options()) as consumer:
        consumer.subscribe(["orders", HIDDEN])

        async def is_assigned():
            await consumer.poll(50)
            return len(consumer.assignment()) == 2

        await eventually(is_assigned, "the member has both partitions")
        group = await browser.get("/groups/members")
    assert group["members"][0]["partitions"] == [{"topic": "orders", "partition": 0}]
    assert HIDDEN not in str(group)


async def test_a_withdrawn_right_takes_the_samples_with_it(shop):
    browser = await shop.user("DESCRIBE topic orders", f"DESCRIBE topic {HIDDEN}", "DESCRIBE group billing")
    assert HIDDEN in str(await sampled(browser))
    await shop.withdraw(browser, HIDDEN)
    assert HIDDEN not in str(await sampled(browser))


async def test_a_throttle_needs_the_rights_to_configs(shop):
    broker = ConfigResource(ResourceType.BROKER, "1")
    await shop.admin.alter_configs({broker: [AlterableConfig(name=RATE, value="1000")]})
    browser = await shop.user("DESCRIBE cluster", "ALTER cluster", "ALL topic orders")
    start = {"assignments": [{"topic": "orders", "partition": 0, "replicas": [1]}], "throttle_bytes_per_s": 5}
    assert (await browser.ask("DELETE", "/reassignments/throttle", {}))[0] == 403
    assert (await browser.ask("POST", "/reassignments", start))[0] == 403
    assert (await browser.get("/reassignments"))["throttle_bytes_per_s"] is None
    assert not [
        each for each in (await browser.get("/topics/orders"))["configs"] if "thrott" in each["name"] and each["value"]
    ]
    await shop.allow(browser, "ALTER_CONFIGS cluster")
    assert (await browser.get("/reassignments"))["throttle_bytes_per_s"] == 1000
    await browser.change("DELETE", "/reassignments/throttle", {})
    assert (await browser.get("/reassignments"))["throttle_bytes_per_s"] is None


async def test_a_granted_right_takes_effect_after_a_refusal(shop):
    browser = await shop.user("DESCRIBE topic orders")
    for right, method, path, body in (
        ("WRITE topic orders", "POST", "/topics/orders/messages", {"value": "x"}),
        ("READ topic orders", "GET", "/topics/orders/messages?from=latest", None),
    ):
        assert (await browser.ask(method, path, body))[0] == 403
        await shop.allow(browser, right)
        await browser.change(method, path, body)
    await shop.withdraw(browser, "orders")
    await shop.allow(browser, "DESCRIBE topic orders")
    assert (await browser.ask("POST", "/topics/orders/messages", {"value": "x"}))[0] == 403
    await shop.allow(browser, "WRITE topic orders")
    await browser.change("POST", "/topics/orders/messages", {"value": "x"})


@pytest.mark.release
async def test_events_follow_the_callers_rights(shop):
    operator = await shop.log_in(SUPER)
    browser = await shop.user("DESCRIBE topic orders", "DESCRIBE group billing")
    with operator.stream("/events") as theirs, browser.stream("/events") as events:
        await asyncio.to_thread(events.ready)
        await events_until(theirs, lambda name, _: name == "stats")
        for topic in (HIDDEN, "orders"):
            await operator.change("PATCH", f"/topics/{topic}/configs", {"set": {"segment.ms": "77777777"}})
        seen = await events_until(events, lambda name, content: name == "metadata" and content["topics"])
        seen += await events_until(events, lambda name, _: name == "lag")
        assert {name for name, _ in seen} == {"metadata", "lag"}
        assert [content["topics"] for _, content in seen if content.get("topics")] == [["orders"]]
        assert seen[-1][1]["groups"].keys() == {"billing"}
        await shop.allow(browser, "DESCRIBE cluster")
        await events_until(events, lambda name, _: name == "stats")


async def test_following_ends_with_the_right_to_read(shop):
    browser = await shop.user("READ topic orders")
    with browser.stream("/topics/orders/follow") as events:
        await asyncio.to_thread(events.ready)
        await shop.withdraw(browser, "orders")
        assert b'event: refused\ndata: {"code":"TOPIC_AUTHORIZATION_FAILED"' in await asyncio.to_thread(events.rest)
    await shop.allow(browser, "DESCRIBE topic orders")
    assert (await browser.ask("GET", "/topics/orders/follow"))[0] == 403


@pytest.mark.parametrize(
    "end",
    [
        "deletion",
        pytest.param("password", marks=pytest.mark.release),
        pytest.param("logout", marks=pytest.mark.release),
    ],
)
async def test_sessions_and_streams_end_with_their_login(shop, end):
    browser = await shop.user("READ topic orders")
    with browser.stream("/events") as events, browser.stream("/topics/orders/follow") as messages:
        for each in (events, messages):
            await asyncio.to_thread(each.ready)
        if end == "deletion":
            await shop.admin.delete_user(browser.session["user"])
        elif end == "password":
            await shop.admin.set_password(browser.session["user"], "another")
        else:
            await browser.change("POST", "/logout", {})
        assert (await browser.ask("GET", "/topics"))[0] == 401
        for each in (events, messages):
            assert (await asyncio.to_thread(each.rest)).endswith(b"0\r\n\r\n")


async def test_a_name_beside_the_token_is_ignored(shop):
    browser = await asyncio.to_thread(Browser, shop.cluster, 1)
    await asyncio.to_thread(browser.log_in, TOKEN, user="alice")
    assert browser.session["user"] == SUPER


async def test_refusals_and_failed_logins_are_audited(shop):
    browser = await shop.user()
    assert (await browser.ask("POST", "/topics", {"name": "mine"}))[0] == 403
    assert (await browser.ask("GET", f"/topics/{HIDDEN}"))[0] == 404
    assert (await browser.ask("POST", "/login", {"user": "mallory", "password": "wrong"}))[0] == 401
    principal = f"User:{browser.session['user']}"
    for wanted in (
        {"principal": principal, "api": "POST /api/v1/topics", "reason": "TOPIC_AUTHORIZATION_FAILED"},
        {"principal": principal, "operation": "DESCRIBE", "resource_name": HIDDEN},
        {"event": "login refused", "user": "mallory"},
    ):

        async def is_written(fields={**wanted, "host": "127.0.0.1", "listener": "HTTP"}):  # noqa: B006
            return any(fields.items() <= each.items() for each in shop.audited())

        await eventually(is_written, f"the audit log has {wanted}")


@pytest.mark.release
async def test_a_redrive_sends_nothing_until_the_caller_has_every_right(shop):
    jobs = TopicPartition("jobs", 0)
    for topic in ("jobs", "dlq.jobs", "__retry.queue.jobs"):
        await shop.admin.create_topic(topic, num_partitions=1)
    await shop.admin.alter_share_group_offsets("queue", {jobs: 0, TopicPartition(HIDDEN, 0): 0})
    await configure(shop.admin, {"errors.deadletterqueue.topic.name": "dlq.jobs"}, "queue")
    async with Producer(shop.cluster.bootstrap, **shop.cluster.security.options()) as producer:
        await producer.send("jobs", b"job")
        await producer.send(HIDDEN, b"secret")
        await producer.send("dlq.jobs", None, headers=kafkas_headers(0, group="queue"))
    needed = {"DESCRIBE group queue", "DESCRIBE_CONFIGS group queue", "READ group queue.redrive"}
    needed |= {"READ topic dlq.jobs", "READ topic jobs", "WRITE topic __retry.queue.jobs"}
    for missing in sorted(needed):
        browser = await shop.user(*needed - {missing})
        assert (await browser.ask("POST", "/groups/queue/redrive", {}))[0] in (403, 404), missing
        shows_letters = (await browser.ask("GET", "/groups/queue/dead-letters"))[0] == 200
        assert shows_letters == missing.endswith(("topic jobs", "queue.jobs")), missing
    retries = TopicPartition("__retry.queue.jobs", 0)
    assert (await shop.admin.list_offsets({retries: -1}))[retries].offset == 0
    browser = await shop.user(*needed)
    assert HIDDEN not in str([await browser.get(path) for path in ("/groups/queue", "/groups/queue/records")])
    done = await browser.change("POST", "/groups/queue/redrive", {})
    assert (done["sent"], done["end_reached"]) == ([{"topic": "jobs", "partition": 0, "records": 1}], True)
