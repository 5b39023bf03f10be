"""What all pages share: lists without a silent end, a mark on old data, and changes whose answer is lost."""

from __future__ import annotations

from urllib.parse import parse_qsl, urlsplit

from raftkafka.client import Admin

TOPICS = "**/api/v1/topics?*"


def topic(number):
    figures = {"partitions": 1, "replication_factor": 3, "under_replicated": 0, "offline": 0, "records_in_per_s": 0}
    return {"name": f"topic-{number}", "id": "", "internal": False, **figures}


def query_of(route):
    return dict(parse_qsl(urlsplit(route.request.url).query))


async def test_a_list_is_paged_and_keeps_its_place_in_the_address(visitor):
    page, topics, asked = visitor.page, [topic(each) for each in range(250)], []

    async def answer(route):
        asked.append(query := query_of(route))
        first = int(query.get("offset", 0))
        await route.fulfill(json={"total": len(topics), "topics": topics[first : first + int(query["limit"])]})

    await page.route(TOPICS, answer)
    await visitor.open("/topics")
    await page.get_by_role("columnheader", name="Size").get_by_role("button").click()
    await page.get_by_text("1 to 100 of 250").wait_for()
    await visitor.button("Next").click()
    await visitor.row("Topics", "topic-100").wait_for()
    await page.reload()
    await page.get_by_text("101 to 200 of 250").wait_for()
    assert asked[-1] == {"sort": "size", "descending": "true", "offset": "100", "limit": "100", "internal": "false"}
    del topics[40:]
    await visitor.button("Next").click()
    await page.get_by_text("40 in all").wait_for()
    topics.clear()
    await page.get_by_label("Search topics").fill("zzz")
    await page.get_by_text("Nothing matches “zzz”.").wait_for()


async def test_a_list_from_a_log_reads_on_until_its_page_is_full(visitor):
    async def answer(route):
        """One of every ten rows matches, and an answer reads 300 rows at most."""
        query = query_of(route)
        first = int(query.get("after", 0))
        found = list(range(first, min(first + 300, 1_500), 10))[: int(query["limit"])]
        after = found[-1] + 10
        await route.fulfill(json={"topics": list(map(topic, found)), "next": str(after) if after < 1_500 else None})

    await visitor.page.route(TOPICS, answer)
    await visitor.open("/topics")
    await visitor.page.get_by_text("100 on this page, and there may be more").wait_for()
    await visitor.button("Next").click()
    await visitor.page.get_by_text("50 on this last page").wait_for()
    await visitor.row("Topics", "topic-1000").wait_for()
    await visitor.button("Previous").click()
    await visitor.row("Topics", "topic-0").wait_for()


async def test_an_incomplete_list_never_says_none_and_a_failure_keeps_the_rows(visitor):
    page, answer = visitor.page, {"total": 0, "topics": [], "complete": False}
    await page.route(TOPICS, lambda route: route.fulfill(json=answer) if answer else route.abort())
    await visitor.open("/topics")
    await page.get_by_text("a part of the cluster did not answer").wait_for()
    answer |= {"total": 1, "topics": [topic(1)], "complete": True}
    await page.get_by_label("include internal").check()
    await visitor.row("Topics", "topic-1").wait_for()
    answer.clear()
    await page.get_by_label("include internal").uncheck()
    await page.get_by_text("It may have changed since.").wait_for()
    assert await visitor.row("Topics", "topic-1").count() == 1


async def lose_the_answer(route):
    await route.fetch()
    await route.abort()


async def test_a_change_whose_answer_is_lost_is_done_once(visitor):
    await visitor.open("/topics")
    await visitor.button("Create topic").click()
    await visitor.fill("Name", "made-once")
    await visitor.page.route("**/api/v1/topics", lose_the_answer, times=1)
    await visitor.dialog_button("Create").click()
    await visitor.page.locator("dialog .problem", has_text="this may have been done").wait_for()
    async with Admin(visitor.cluster.bootstrap) as admin:
        assert "made-once" in await admin.list_topics()
    await visitor.dialog_button("Create").click()  # a second creation would be refused
    await visitor.shows("/topics/made-once")


async def test_a_node_that_has_restarted_does_not_take_the_second_try(visitor):
    page, refusal = visitor.page, {"error": {"code": "CSRF_TOKEN_INVALID", "message": ""}}
    visitor.expected_statuses = {403}
    await visitor.open("/topics")
    await visitor.button("Create topic").click()
    await visitor.fill("Name", "never-made")
    await page.route("**/api/v1/topics", lambda route: route.abort(), times=1)
    await visitor.dialog_button("Create").click()
    await page.locator("dialog .problem").wait_for()
    await page.route("**/api/v1/topics", lambda route: route.fulfill(status=403, json=refusal), times=1)
    await page.route("**/api/v1/session", lambda route: route.fulfill(json={"csrf_token": "another"}))
    await visitor.dialog_button("Create").click()
    await page.locator("dialog .problem", has_text="cannot tell whether your first try was done").wait_for()


async def test_typed_numbers_and_times_are_read_strictly(visitor):
    await visitor.enter(timezone_id="Asia/Seoul")
    await visitor.open("/runbooks")
    read = """async ([reader, type, texts]) => {
        const [inputs, { field }] = await Promise.all([import("/js/components/inputs.js"), import("/js/components/parts.js")]);
        return texts.map((value) => {
            try { return inputs[reader](field("It", { type, value })); } catch (error) { return error.message.slice(0, 7); }
        });
    }"""
    wrong = "It must"
    for reader, cases in {
        "whole": {" 7 ": 7, "007": 7, "": wrong, "1e": wrong, "1e3": wrong, "1.5": wrong, "-1": wrong, "0x10": wrong},
        "wholes": {"1, 2 3": [1, 2, 3], "1,2,": wrong, "1,,2": wrong, "": wrong},
        "moment": {
            "1970-01-02T00:00:00Z": 86_400_000,
            "1970-01-02 09:00": 86_400_000,
            "1970-01-02T01:00:00.5+01:00": 86_400_500,
            "2026-02-30T00:00": wrong,
            "yesterday": wrong,
            "": wrong,
        },
    }.items():
        assert await visitor.page.evaluate(read, [reader, "text", list(cases)]) == list(cases.values())


async def test_a_page_whose_script_cannot_be_fetched_says_so_in_plain_words(visitor):
    await visitor.page.route("**/pages/quotas.js", lambda route: route.abort())
    await visitor.open("/quotas")
    assert await visitor.page.locator("main .problem").inner_text() == "The node does not respond."
