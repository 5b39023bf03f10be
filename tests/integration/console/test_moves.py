"""Moving replicas and leaders in the console changes the cluster's metadata."""

from __future__ import annotations

from urllib.parse import parse_qsl, urlsplit

from raftkafka.client import Admin, Producer, TopicPartition
from tests.integration.console.placements import moved, place, reorder
from tests.support.console.browser import Visitor
from tests.support.waiting import eventually

LIMIT = "Limit, MiB per second per broker"


async def shows(visitor: Visitor, topic: str, replicas: list[int]) -> bool:
    """Whether the node that serves the console has these replicas for the topic's first partition."""
    answer = await visitor.page.request.get(f"{visitor.url}api/v1/topics/{topic}")
    return (await answer.json())["partitions"][0]["replicas"] == replicas


async def replicas_of(visitor: Visitor, topic: str) -> list[list[int]]:
    return [
        [int(each) for each in partition.replica_nodes] for partition in (await visitor.cluster.topic(topic)).partitions
    ]


async def test_a_reassignment_is_generated_previewed_run_and_watched(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("moving", partitions=2, replicas=2)
    await place(visitor, "moving", [1, 2], [2, 1])
    async with Producer(visitor.cluster.bootstrap) as producer:
        for _ in range(20):
            await producer.send_and_wait("moving", b"x" * 1_000, partition=0)
    await visitor.open("/reassign?topics=moving")
    brokers = visitor.page.locator(".pick").last
    await brokers.locator('[data-value="1"]').uncheck()
    await visitor.button("Generate").click()
    preview = visitor.page.locator('[data-part="preview"]')
    await preview.wait_for()
    assert "2 partitions would move" in await preview.locator("h3").inner_text()
    assert "KiB" in await visitor.row("Preview", "moving-0").inner_text()
    await visitor.screenshot("reassignment")
    wanted = await preview.locator("input.tight").evaluate_all("inputs => inputs.map(each => each.value)")
    await visitor.button("Run").click()
    await visitor.says("2 partitions are being moved")

    async def lies_as_planned() -> bool:
        return await replicas_of(visitor, "moving") == [[int(each) for each in text.split(",")] for text in wanted]

    await eventually(lies_as_planned, "the partitions lie where the preview said")
    assert all(1 not in nodes for nodes in await replicas_of(visitor, "moving"))
    await visitor.page.get_by_text("No partition is being moved.").wait_for()


async def test_internal_topics_can_be_reassigned(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("committed")
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.alter_consumer_group_offsets("mover", {TopicPartition("committed", 0): 0})
        await admin.delete_consumer_groups(["mover"])
    await visitor.open("/reassign")
    await visitor.page.locator('.pick [data-value="__consumer_offsets"]').check()
    await visitor.button("Generate").click()
    await visitor.page.get_by_text("No partition has to move.").wait_for()


async def test_run_applies_the_typed_replicas_unless_the_partition_has_changed(visitor: Visitor) -> None:
    page = visitor.page
    visitor.expected_statuses |= {400, 409}
    await visitor.cluster.create_topic("typed", replicas=2)
    await place(visitor, "typed", [1, 2])
    await visitor.open("/reassign")
    await visitor.button("Generate").click()
    await page.get_by_text("Choose at least one topic.").wait_for()
    await page.locator('.pick [data-value="typed"]').check()
    await page.locator(".pick").last.locator('[data-value="1"]').uncheck()
    await page.reload()
    await visitor.button("Generate").click()
    field = page.get_by_label("Target replicas of typed-0")
    assert "1" not in await field.input_value()

    for text, words in (("2, 3,", "must be whole numbers"), ("2, 2", "named twice"), ("2, 9", "there is no broker 9")):
        await field.fill(text)
        await visitor.button("Run").click()
        await page.get_by_role("alert").filter(has_text="Target replicas of typed-0").filter(has_text=words).wait_for()
    for text in ("1e", "0"):
        await field.fill("3, 2, 1")
        await visitor.fill(LIMIT, "")
        await page.get_by_label(LIMIT).press_sequentially(text)
        await visitor.button("Run").click()
        await page.get_by_text(f"{LIMIT} must be a number above 0.").wait_for()
    await visitor.fill(LIMIT, "")

    await reorder(visitor, "typed", 2, 1)
    await eventually(lambda: shows(visitor, "typed", [2, 1]), "the console's node has the change")
    await visitor.button("Run").click()
    await page.get_by_text("the replicas of typed-0 changed from 1,2 to 2,1").wait_for()

    await page.route("**/reassignments/plan", lambda route: route.abort(), times=1)
    await visitor.button("Generate").click()
    await page.get_by_role("alert").wait_for()
    assert await visitor.button("Run").count() == 0

    await visitor.button("Generate").click()
    await field.fill("3")
    await visitor.button("To copy").click()
    assert await field.input_value() == "3"
    await visitor.button("Run").click()
    await page.locator("dialog").get_by_text("The replication factor of typed-0 falls from 2 to 1.").wait_for()
    await visitor.dialog_button("Run with fewer replicas").click()
    await eventually(lambda: shows(visitor, "typed", [3]), "the partition lies where it was typed")


async def test_any_partition_of_a_large_plan_is_edited_and_gets_its_outcome(visitor: Visitor) -> None:
    page = visitor.page
    row = {"topic": "big", "topic_id": "ab", "before": [1], "after": [2], "size_bytes": 1_024, "bytes_to_move": 1_024}
    plan = {"assignments": [row | {"partition": each} for each in range(10_001)], "bytes_to_move": 10_001 * 1_024}
    sent = []

    async def start(route):
        body = route.request.post_data_json
        sent.append(body)
        last = [each for each in body["assignments"] if each["partition"] == 9_999]
        await route.fulfill(status=202, json={"refused": [each | {"message": "It is busy."} for each in last]})

    await page.route("**/reassignments/plan", lambda route: route.fulfill(json=plan))
    await page.route("**/v1/reassignments", start)
    await visitor.open("/reassign?topics=big")
    await visitor.button("Generate").click()
    await visitor.fill("Target replicas of big-0", "2, 3")
    assert "2 KiB" in await visitor.row("Preview", "big-0").inner_text()
    await visitor.fill("Find a partition", "big-9999")
    await visitor.fill("Target replicas of big-9999", "3")
    await page.get_by_text("The plan also moves 10000 partitions that the search hides.").wait_for()
    await visitor.screenshot("large-plan")
    await visitor.fill("Find a partition", "")
    assert await page.get_by_label("Target replicas of big-0", exact=True).input_value() == "2, 3"
    await visitor.button("Run").click()
    await page.get_by_text("10,000 of 10,001 done.").wait_for()
    assert "It is busy." in await visitor.row("Result", "big-9999").inner_text()
    assert [bool(each.get("validate_only")) for each in sent] == [True, True, False, False]
    started = {each["partition"]: each["replicas"] for body in sent[2:] for each in body["assignments"]}
    assert started == {each: [2] for each in range(10_001)} | {0: [2, 3], 9_999: [3]}

    await page.keyboard.press("Escape")
    await visitor.button("Generate").click()
    await visitor.button("Keep all in place").click()
    await visitor.fill("Target replicas of big-1", "3")
    await visitor.button("Run").click()
    await visitor.says("1 partition is being moved")
    assert sent[-1]["assignments"] == [
        {"topic": "big", "topic_id": "ab", "partition": 1, "before": [1], "replicas": [3]}
    ]


async def test_any_of_thousands_of_topics_can_be_chosen(visitor: Visitor) -> None:
    page, names = visitor.page, [f"shop-{each}" for each in range(2_500)]

    async def topics(route):
        query = dict(parse_qsl(urlsplit(route.request.url).query))
        found = [{"name": each} for each in names if query.get("search", "") in each]
        await route.fulfill(json={"total": len(found), "topics": found[int(query["offset"]) :][: int(query["limit"])]})

    await page.route("**/v1/topics?*", topics)
    await visitor.open("/reassign?topics=shop-2000")
    assert await page.locator('.pick [data-value="shop-2000"]').is_checked()
    await visitor.button("Show more").click()
    await page.get_by_text("1 chosen · 200 of 2,500 shown").wait_for()
    await visitor.fill("Filter", "2499")
    await page.locator('.pick [data-value="shop-2499"]').check()
    assert page.url.endswith("topics=shop-2000%2Cshop-2499")
    await visitor.fill("Filter", "")
    await visitor.button("Choose all").click()
    await page.get_by_text("2,500 chosen").wait_for()
    await page.reload()
    await page.get_by_text("2,500 chosen · 100 of 2,500 shown").wait_for()


async def test_with_a_broker_down_moves_are_cancelled_and_an_election_says_why_it_fails(visitor: Visitor) -> None:
    """A broker that is down keeps the move from finishing, so there is something to cancel."""
    await visitor.cluster.create_topic("orphan", replicas=2)
    await place(visitor, "orphan", [3, 1])
    await visitor.cluster.create_topic("stuck", replicas=2)
    await place(visitor, "stuck", [1, 2])
    visitor.cluster.kill(3)
    try:
        async with Admin(visitor.cluster.bootstrap) as admin:
            await admin.alter_partition_reassignments({TopicPartition("stuck", 0): [1, 3]})
        await visitor.open("/reassign")
        row = visitor.row("In progress", "stuck-0")
        await row.wait_for()
        await visitor.screenshot("in-progress")
        await row.get_by_role("button").click()
        await visitor.says("1 move was cancelled")
        await eventually(lambda: moved(visitor), "the move is cancelled")
        assert await replicas_of(visitor, "stuck") == [[1, 2]]

        async with Admin(visitor.cluster.bootstrap) as admin:
            await admin.alter_partition_reassignments({TopicPartition("stuck", 0): [2, 3]})
        await row.wait_for()
        await visitor.button("Cancel all").click()
        await visitor.row("Cancel all", "stuck-0").wait_for()
        await visitor.dialog_button("Cancel all").click()
        await eventually(lambda: moved(visitor), "all moves are cancelled")

        await visitor.open("/election?topics=orphan,nowhere")
        await visitor.page.get_by_text("No such topic: nowhere.").wait_for()
        await visitor.row("Preferred election", "orphan-0").get_by_text("Broker 3 is down.").wait_for()
        await visitor.screenshot("obstacle")
        await visitor.row("Preferred election", "orphan-0").get_by_role("checkbox").check()
        await visitor.button("Elect for 1 partition").click()
        await visitor.row("Result", "orphan-0").get_by_text("Broker 3 is down.").wait_for()
    finally:
        visitor.cluster.start(3)
        await visitor.cluster.ready(3)


async def test_preferred_leaders_are_elected(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("elected", replicas=2)
    await place(visitor, "elected", [1, 2])
    await reorder(visitor, "elected", 2, 1)
    assert (await visitor.cluster.topic("elected")).partitions[0].leader_id == 1
    await visitor.open("/election?topics=elected")
    await visitor.row("Preferred election", "elected-0").wait_for()
    await visitor.screenshot("election")
    await visitor.button("Elect for all").click()
    await visitor.page.get_by_text("Every partition is led by its preferred replica.").wait_for()
    assert (await visitor.cluster.topic("elected")).partitions[0].leader_id == 2
