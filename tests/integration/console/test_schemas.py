"""Records that confluent-kafka's serializers wrote are shown and found, and the registry's subjects have pages."""

from __future__ import annotations

import asyncio
import base64
import csv
import io
import json
import random
import re
from urllib.parse import parse_qs, quote, urlsplit

import pytest
import pytest_asyncio

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from raftkafka.schemas.client import RegistryClient
from tests.integration.console.message_grid import exported, offsets, post, read
from tests.integration.console.screens import PHONE, SCREENSHOTS
from tests.support import registries
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.nodes.fixtures import QUICK, assert_no_traceback

CITIES = ("Lisbon", "서울", "Nairobi")
BIG = 2**63 - 1
FIELDS = [{"name": "name", "type": "string"}, {"name": "number", "type": "long"}]
FORMATS = {"avro": "Avro", "protobuf": "Protobuf", "json": "JSON Schema"}
PROTO = 'syntax = "proto3"; package shop; message Payment { int32 cents = 1; } message Refund { int32 cents = 1; }'


def record(*fields, name="Order"):
    return json.dumps({"type": "record", "name": name, "fields": fields})


def serialized(url):
    """The values of each format's topic."""
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.schema_registry.avro import AvroSerializer
    from confluent_kafka.schema_registry.json_schema import JSONSerializer
    from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
    from confluent_kafka.serialization import MessageField, SerializationContext
    from google.protobuf.type_pb2 import EnumValue

    rows = [{"name": city, "number": number} for number, city in enumerate(CITIES)]
    with SchemaRegistryClient({"url": url}) as client:
        ways = {
            "avro": (AvroSerializer(client, record(*FIELDS)), [*rows, {"name": "big", "number": BIG}]),
            "protobuf": (ProtobufSerializer(EnumValue, client), [EnumValue(**each) for each in rows]),
            "json": (JSONSerializer('{"title": "Order", "type": "object"}', client), rows),
        }
        return {
            topic: [serialize(each, SerializationContext(topic, MessageField.VALUE)) for each in values]
            for topic, (serialize, values) in ways.items()
        }


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def node(tmp_path_factory):
    """A node with a registry, the values in its topics, and the registry's URL."""
    cluster = Cluster(tmp_path_factory.mktemp("schemas") / "cluster", 1, {})
    try:
        urls = registries.turn_on(cluster)
        cluster.start()
        await cluster.ready()
        values = await asyncio.to_thread(serialized, urls[1])
        values["avro"].append(b"\0\0\0\x30\x39\xff")  # no schema has the id 12345
        async with Producer(cluster.bootstrap) as producer:
            for topic, written in values.items():
                await cluster.create_topic(topic, partitions=1)
                for each in written:
                    await producer.send_and_wait(topic, each, key=b"order")
        yield cluster, values, urls[1]
    finally:
        cluster.close()
    assert_no_traceback([cluster])


@pytest_asyncio.fixture(loop_scope="session")
async def reader(browser, node, request):
    visitor = Visitor(browser, node[0], SCREENSHOTS / request.node.name)
    try:
        await visitor.enter()
        yield visitor
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()


async def register(visitor, subject, schema, **more):
    async with Admin(visitor.cluster.bootstrap) as admin:
        target = f"/subjects/{quote(subject, safe='')}/versions"
        return (await RegistryClient(admin.ask_registry).call("POST", target, {"schema": schema, **more}))["id"]


@pytest.mark.parametrize("topic", FORMATS)
async def test_records_are_shown_and_found_and_lead_to_their_schema(reader, topic):
    page = reader.page
    await reader.open(f"/messages?topic={topic}")
    assert "Lisbon" in await reader.row("Messages", "0-0").inner_text()
    await reader.fill("JSON field", "number = 2")
    await read(reader)
    assert await offsets(reader) == [2]
    await reader.fill("JSON field", "")
    await reader.fill("Search for", "서울")
    await read(reader)
    assert await offsets(reader) == [1]
    assert await reader.row("Messages", "0-1").locator("mark").inner_text() == "서울"
    await reader.screenshot("found")

    await reader.row("Messages", "0-1").press("Enter")
    dialog = page.locator("dialog")
    assert json.loads(await dialog.locator(".payload").inner_text()) == {"name": "서울", "number": 1}
    assert await dialog.locator(".pill").inner_text() == FORMATS[topic]
    await reader.screenshot("record")
    await dialog.get_by_role("tab", name="Hex").click()
    assert (await dialog.locator(".payload").inner_text()).startswith("00000000  00 00 00 00")
    await dialog.get_by_role("link", name="Schema").click()
    await page.get_by_role("link", name=f"{topic}-value").wait_for()
    await reader.screenshot("id")
    await page.get_by_role("link", name=f"{topic}-value").click()
    await reader.shows(f"/schemas/{topic}-value")
    assert ("message EnumValue" if topic == "protobuf" else '"Order"') in await page.locator(".payload").inner_text()


async def test_an_undecodable_record_is_shown_as_bytes_with_the_reason(reader):
    await reader.open("/messages?topic=avro")
    assert str(BIG) in await reader.row("Messages", "0-3").inner_text()
    await reader.screenshot("list")
    await reader.row("Messages", "0-4").press("Enter")
    assert "12345" in await reader.page.get_by_text("Shown as bytes:").inner_text()
    assert "00 00 00 30 39 ff" in await reader.page.locator("dialog .payload").inner_text()
    await reader.screenshot("undecodable")
    await reader.page.keyboard.press("Escape")
    await reader.fill("JSON field", "number = 2")
    await read(reader)
    await reader.page.get_by_text("1 record could not be decoded").wait_for()


async def test_an_export_has_decoded_values_and_a_copy_the_stored_bytes(reader, node):
    stored = node[1]["avro"]
    await reader.open("/messages?topic=avro&from=earliest")
    lines = [json.loads(each) for each in (await exported(reader, "jsonl", "shown")).splitlines()]
    assert [
        base64.b64decode(each["value"]) if each["encoding"] == "base64" else each["value"].encode() for each in lines
    ] == stored
    assert json.loads(lines[3]["decoded_value"]) == {"name": "big", "number": BIG}
    assert "decoded_value" not in lines[4]
    rows = list(csv.DictReader(io.StringIO((await exported(reader, "csv", "shown"))[1:], newline="")))
    assert [base64.b64decode(each["value"]) for each in rows] == stored
    assert [each["decoded_value"] for each in rows] == [each.get("decoded_value", "") for each in lines]

    await reader.cluster.create_topic("copies", partitions=1)
    await reader.row("Messages", "0-1").press("Enter")
    await reader.button("Send again…").click()
    await reader.fill("To topic", "copies")
    await reader.dialog_button("Send again").click()
    await reader.says("Written to copies")
    async with Consumer(reader.cluster.bootstrap, auto_offset_reset="earliest") as consumer:
        consumer.assign([TopicPartition("copies", 0)])
        assert (await anext(aiter(consumer))).value == stored[1]


async def test_a_subject_shows_its_versions_references_and_differences(reader):
    page, subject = reader.page, "team/주문: 100%?#-value"
    await register(reader, "../address", record({"name": "city", "type": "string", "doc": "도시"}, name="Address"))
    first = await register(reader, subject, record(*FIELDS, name="Parcel"))
    await register(
        reader,
        subject,
        record(*FIELDS, {"name": "to", "type": ["null", "Address"], "default": None}, name="Parcel"),
        references=[{"name": "Address", "subject": "../address", "version": 1}],
    )
    await reader.open("/")
    await page.keyboard.type("gs")
    await reader.row("Subjects", subject).get_by_text("BACKWARD").wait_for()
    assert (await reader.row("Subjects", subject).inner_text()).split()[-3:] == ["Avro", "2", "BACKWARD"]
    await reader.screenshot("subjects")
    await page.keyboard.press("/")
    await page.keyboard.type("주문")
    await reader.row("Subjects", "avro-value").wait_for(state="detached")
    await reader.row("Subjects", subject).press("Enter")
    await page.get_by_role("heading", name=subject).wait_for()
    await reader.row("Versions", "1").get_by_role("gridcell").nth(1).get_by_text(str(first)).wait_for()
    await reader.screenshot("subject")

    await reader.button("Changes").click()
    await page.locator(".differences").wait_for()
    await page.reload()
    await page.locator(".differences").wait_for()
    added = await page.locator(".differences ins").all_inner_texts()
    assert {"+ // Address → ../address v1", '+       "name": "to",'} <= set(added)
    assert await page.locator(".differences del").count() == 0
    await reader.screenshot("differences")
    address = page.url.partition("#")[2]
    await page.get_by_label("Compare with").select_option("")
    await page.get_by_role("link", name="../address v1").click()
    await page.get_by_text('"도시"').wait_for()

    await reader.enter(viewport=PHONE, locale="ko-KR", color_scheme="dark")
    for name, path in {"subjects": "/schemas", "differences": address, "id": f"/schemas/ids/{first}"}.items():
        await reader.open(path)
        assert not await reader.scrolls_sideways(), path
        await reader.screenshot(f"phone-{name}")


async def test_a_topic_leads_to_its_subjects_and_unknown_names_are_reported(reader):
    await reader.open("/topics/protobuf")
    await reader.button("Schemas").click()
    await reader.row("Subjects", "protobuf-value").wait_for()
    assert await reader.row("Subjects", "avro-value").count() == 0
    reader.expected_statuses = {400, 404}
    for path, code in {"nothing": "RESOURCE_NOT_FOUND", "ids/9999": "RESOURCE_NOT_FOUND", "ids/x": "INVALID"}.items():
        await reader.open(f"/schemas/{path}")
        assert code in await reader.page.locator(".problem").inner_text()


async def test_the_api_lists_subjects_page_by_page(reader):
    async def listed(query):
        return (await (await reader.page.request.get(f"{reader.url}api/v1/schemas?{query}")).json())["subjects"]

    names = await listed("")
    assert {f"{each}-value" for each in FORMATS} <= set(names)
    assert [await listed("limit=2"), await listed("offset=2")] == [names[:2], names[2:]]


async def test_exported_lines_can_be_produced_again(reader, node):
    await reader.cluster.create_topic("restored", partitions=1)
    await reader.open("/messages?topic=avro")
    for line in (await exported(reader, "jsonl", "shown")).splitlines():
        body = {name: value for name, value in json.loads(line).items() if name not in ("offset", "timestamp_ms")}
        await post(reader, "/topics/restored/messages", body)
    async with Consumer(reader.cluster.bootstrap, auto_offset_reset="earliest") as consumer:
        consumer.assign([TopicPartition("restored", 0)])
        records = aiter(consumer)
        assert [(await anext(records)).value for _ in node[1]["avro"]] == node[1]["avro"][::-1]


async def test_twenty_thousand_subjects_cost_requests_only_for_the_rows_in_sight(reader):
    """The node's responses are mocked: only the page is under test."""
    names, described = [f"subject-{number:05d}" for number in range(20_000)], set()

    async def listed(route):
        query = parse_qs(urlsplit(route.request.url).query)
        first, limit = int(query["offset"][0]), int(query["limit"][0])
        await route.fulfill(json={"enabled": True, "subjects": names[first : first + limit]})

    async def describe(route):
        described.add(route.request.url)
        await route.fulfill(json={"versions": [1, 7], "format": "JSON", "compatibility": "FULL"})

    await reader.page.route(re.compile(r"/api/v1/schemas\?"), listed)
    await reader.page.route(re.compile(r"/api/v1/schemas/subject\?"), describe)
    await reader.open("/schemas")
    await reader.row("Subjects", names[0]).press("End")
    await reader.row("Subjects", names[-1]).get_by_text("FULL").wait_for()
    await reader.fill("Search subjects", "T-12345")
    await reader.row("Subjects", names[12_345]).get_by_text("FULL").wait_for()
    assert len(described) < 100


_DIFFERENCES = """async (pairs) => {
  const { differences } = await import("/js/components/schema.js");
  const schema = (lines) => ({ id: 1, format: "PROTOBUF", schema: lines.join("\\n"), references: [], versions: [] });
  return pairs.map((pair) => differences(...pair.map(schema))).map((view) => [...view.querySelectorAll(".differences > *, p")].map((each) => each.textContent));
}"""


async def test_differences_lead_from_one_text_to_the_other_and_are_bounded(reader):
    await reader.open("/schemas")
    # With at most four lines, no unchanged line is left out.
    pairs = [[random.choices("abc", k=random.randint(1, 4)) for _ in range(2)] for _ in range(300)]
    pairs = [(before, after) for before, after in pairs if before != after]
    for (before, after), (_, *lines) in zip(pairs, await reader.page.evaluate(_DIFFERENCES, pairs), strict=True):
        assert [each[2:] for each in lines if each[0] != "+"] == before
        assert [each[2:] for each in lines if each[0] != "-"] == after
    huge = [str(number) for number in range(20_000)]
    near, far = await reader.page.evaluate(_DIFFERENCES, [[huge, ["x", *huge[1:-1], "y"]], [huge, huge[::-1]]])
    assert [each for each in near[1:] if each[0] in "+-"] == ["- 0", "+ x", "- 19999", "+ y"]
    assert len(near) < 20
    assert far[0].startswith("More than 1,000 lines differ")


async def test_a_cluster_without_a_registry_says_how_to_get_one(visitor):
    await visitor.open("/schemas")
    advice = await visitor.card("This cluster has no schema registry").inner_text()
    assert "schema.registry.listener" in advice
    assert "rk up --schema-registry" in advice
    await visitor.screenshot("off")


async def test_the_dialog_encodes_refuses_and_writes_raw_bytes_by_choice(reader):
    page = reader.page
    await reader.cluster.create_topic("till", partitions=1)
    key_id = await register(reader, "till-key", '"string"')
    value_id = await register(reader, "till-value", PROTO, schemaType="PROTOBUF")
    reader.expected_statuses = {400}
    await reader.open("/messages?topic=till")
    await reader.button("Produce message").click()
    dialog = page.locator("dialog")
    value = dialog.get_by_label("Value", exact=True)
    await dialog.get_by_label("Protobuf message of the value").select_option("shop.Refund")
    await dialog.get_by_label("Key", exact=True).fill("k")
    await value.fill('{"euros": 5}')
    await reader.dialog_button("Produce").click()
    assert "euros" in await dialog.locator(".problem").inner_text()
    await reader.screenshot("refused")
    await value.fill('{"cents": 5}')
    await reader.dialog_button("Produce and stay").click()
    await reader.says("at offset 0")
    await dialog.get_by_label("Value format").select_option("raw")
    await reader.dialog_button("Produce").click()
    await reader.says("at offset 1")

    async def stored(offset):
        path = f"api/v1/topics/till/partitions/0/messages/{offset}"
        found = await (await page.request.get(reader.url + path)).json()
        return found["key"]["text"].encode(), found["value"]["text"].encode()

    key = key_id.to_bytes(5) + b"\2k"
    assert [await stored(0), await stored(1)] == [(key, value_id.to_bytes(5) + b"\2\2\x08\5"), (key, b'{"cents": 5}')]
    await reader.row("Messages", "0-0").get_by_text("Refund").click()
    await dialog.get_by_text("shop.Refund").wait_for()


async def test_a_schema_that_cannot_be_read_needs_a_choice(reader):
    page = reader.page
    await reader.cluster.create_topic("unknown", partitions=1)
    answer = {"key": {"problem": "denied"}, "value": {"problem": "denied"}}
    await page.route(re.compile("/topics/unknown/schemas"), lambda route: route.fulfill(json=answer))
    await reader.open("/topics/unknown")
    await reader.button("Produce message").click()
    await reader.dialog_button("Produce").click()
    await page.get_by_text("Choose the value format.").wait_for()
    await page.get_by_label("Value format").select_option("raw")
    await reader.dialog_button("Produce").click()
    await reader.says("at offset 0")


async def test_a_schema_is_registered_and_a_refusal_says_why(reader):
    page, problem = reader.page, reader.page.locator("dialog .problem")
    reader.expected_statuses = {400, 409}

    async def submit(schema):
        await page.locator("dialog").get_by_label("Schema", exact=True).fill(schema)
        await reader.dialog_button("Register").click()

    await reader.open("/schemas")
    await reader.button("Register schema").click()
    await reader.fill("Subject", "  ")
    await submit("{")
    await problem.get_by_text("Subject must not be empty.").wait_for()
    await reader.fill("Subject", "typed/in-value")
    await reader.fill("References", "x=orders-value/0")
    await submit("{")
    await problem.get_by_text("Versions count from 1: x=orders-value/0").wait_for()
    await reader.fill("References", "")
    await submit("{")
    await problem.get_by_text("Invalid schema").wait_for()
    await submit(record(*FIELDS))
    await reader.says("The schema is version 1 of typed/in-value")

    await reader.button("New version").click()
    assert json.loads(await page.locator("dialog textarea").first.input_value())["fields"] == FIELDS
    await submit(record(*FIELDS, {"name": "city", "type": "string"}))
    await problem.get_by_text("The schema is not compatible with typed/in-value").wait_for()
    assert "missing default value (city" in await problem.inner_text()
    await reader.screenshot("refused")
    await reader.fill("References", "Order")
    await submit(record({"name": "order", "type": ["null", "Order"], "default": None}, name="Parcel"))
    await problem.get_by_text("Not NAME=SUBJECT/VERSION: Order").wait_for()
    await page.keyboard.press("Escape")

    await reader.open("/schemas")
    await reader.button("Register schema").click()
    await reader.fill("Subject", "typed/parcel")
    await reader.fill("References", "Order=typed/in-value/1")
    await submit(record({"name": "order", "type": "Order"}, name="Parcel"))
    await page.get_by_role("link", name="typed/in-value v1").wait_for()


async def test_the_registrys_topic_cannot_be_purged(reader):
    await reader.open("/topics/_schemas")
    await reader.button("Purge").click()
    await reader.page.locator("dialog", has_text="Delete schemas with rk schema delete").wait_for()


async def test_a_user_who_may_not_read_the_subject_stays_on_the_list(reader):
    denial = {"error": {"code": "SUBJECT_AUTHORIZATION_FAILED", "message": "denied"}}
    reader.expected_statuses = {403}
    await reader.page.route(re.compile("/schemas/version"), lambda route: route.fulfill(status=403, json=denial))
    await reader.open("/schemas?search=write-only")
    await reader.button("Register schema").click()
    await reader.fill("Subject", "write-only")
    await reader.fill("Schema", '"string"')
    await reader.dialog_button("Register").click()
    await reader.says("The schema is version 1 of write-only")
    await reader.row("Subjects", "write-only").wait_for()
    assert reader.page.url.endswith("#/schemas?search=write-only")


async def test_a_new_version_starts_from_the_latest_and_loses_no_colleagues_field(reader):
    page, subject = reader.page, "shared-value"
    optional = [{"name": name, "type": "string", "default": ""} for name in ("first", "second", "mine")]
    await register(reader, subject, record(*FIELDS))
    await reader.open(f"/schemas/{subject}?version=x")
    await page.get_by_text("Versions count from 1.").wait_for()
    await register(reader, subject, record(*FIELDS, optional[0]))
    await reader.button("New version").click()
    text = page.locator("dialog").get_by_label("Schema", exact=True)
    assert json.loads(await text.input_value())["fields"] == [*FIELDS, optional[0]]
    await reader.row("Versions", "2").wait_for()

    await register(reader, subject, record(*FIELDS, *optional[:2]))
    reader.expected_statuses = {409}
    await text.fill(record(*FIELDS, optional[0], optional[2]))
    await reader.dialog_button("Register").click()
    await page.get_by_text("has changed since you began with version 2").wait_for()
    await page.keyboard.press("Escape")
    await reader.button("New version").click()
    await text.fill(record(*json.loads(await text.input_value())["fields"], optional[2]))
    await reader.dialog_button("Register").click()
    await reader.says("The schema is version 4")


async def test_a_copy_that_does_not_fit_the_targets_schema_needs_a_tick(reader):
    page = reader.page
    await reader.cluster.create_topic("strict", partitions=1)
    await register(reader, "strict-value", '"long"')
    await reader.open("/messages?topic=avro")
    await reader.row("Messages", "0-0").press("Enter")
    await reader.button("Send again…").click()
    await reader.fill("To topic", "strict")
    await reader.dialog_button("Send again").click()
    await page.get_by_text("Nothing was written.").wait_for()
    await page.get_by_text("The value is not encoded with a schema of strict-value.").wait_for()
    await page.get_by_label("Send it anyway").check()
    await reader.dialog_button("Send again").click()
    await reader.says("Written to strict, partition 0, at offset 0")


async def test_an_outside_registry_decodes_encodes_and_is_only_read(browser, node, new_cluster):
    """The registry is that of `node`, which this cluster knows only by its URL."""
    cluster = new_cluster(1, QUICK | {"schema.registry.url": node[2]})
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("avro", partitions=1)
    async with Producer(cluster.bootstrap) as producer:
        await producer.send_and_wait("avro", node[1]["avro"][1])
    visitor = Visitor(browser, cluster, SCREENSHOTS / "outside-registry")
    try:
        await visitor.enter()
        page = visitor.page
        await visitor.open("/messages?topic=avro&field=name%3D서울")
        await visitor.button("Produce message").click()
        await page.locator("dialog").get_by_label("Value", exact=True).fill('{"name": "서울", "number": 7}')
        await visitor.dialog_button("Produce").click()
        await visitor.row("Messages", "0-1").get_by_role("link", name="Avro").click()
        await page.get_by_role("link", name="avro-value").click()
        visitor.expected_statuses = {400}
        await visitor.button("New version").click()
        await visitor.dialog_button("Register").click()
        await page.locator("dialog .problem", has_text="read-only").wait_for()
        await visitor.open("/schemas?search=protobuf")
        await visitor.row("Subjects", "protobuf-value").get_by_text("Protobuf", exact=True).wait_for()
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()
