"""A node's copy of `_schemas`: it is complete when a read ends, never goes back, and applies each record once."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.record.markers import Marker, encode_marker
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry import records
from raftkafka.services.registry.store import Store

MODE = records.of_subject("MODE", "s", {"mode": "IMPORT"})


@pytest.fixture
async def store(topic):
    made = Store(topic.sync)
    topic.store("s", 1)
    assert await made.catch_up()
    yield made
    await made.stop()


def subjects(store):
    return "".join(each.subject for each in store.copy.state.starting_with(""))


async def test_a_read_goes_on_to_the_end_and_asks_only_for_new_records(store, topic):
    topic.batches_per_read = 1
    for subject in "tu":
        topic.store(subject, 1)
    assert await store.catch_up()
    assert (subjects(store), [each.offset for each in topic.requests]) == ("stu", [0, 1, 2])


async def test_callers_share_a_read_only_if_it_is_sent_after_their_call(store, topic):
    topic.delay_s = lambda request: 2
    early = store.catch_up()
    await asyncio.sleep(1)
    topic.store("t", 1)
    late = [store.catch_up(), store.catch_up()]
    assert (await early, subjects(store)) == (True, "s")
    assert (await asyncio.gather(*late), subjects(store), len(topic.requests)) == ([True, True], "st", 3)


async def test_a_replaced_topic_is_served_only_once_it_is_read_whole(store, topic):
    topic.replace()
    for subject in "tuv":
        topic.store(subject, 1)
    topic.batches_per_read = 1
    seen = []
    topic.before = lambda request: seen.append(subjects(store))
    assert await store.catch_up()
    assert (seen, subjects(store)) == (["s", "", ""], "tuv")


@pytest.mark.parametrize(("is_deleted", "known"), [(False, "s"), (True, "")])
async def test_a_failed_read_keeps_the_schemas_unless_their_topic_is_deleted(store, topic, is_deleted, known):
    topic.is_down, topic.reports_deletion = True, is_deleted
    assert (await store.catch_up(), subjects(store)) == (False, known)


async def test_a_state_that_is_over_an_hour_old_is_read_again(store, topic):
    """Compaction may have removed a version with its tombstone. An interrupted read continues."""
    topic.batches = [b""]
    topic.delay_s = lambda request: 0
    for _ in range(2):
        await asyncio.sleep(3_599)
        assert (await store.catch_up(), subjects(store)) == (True, "s")

    await asyncio.sleep(3_601)
    topic.store("t", 1)
    topic.batches_per_read = 1
    topic.after = lambda request: setattr(topic, "is_down", not topic.is_down)
    assert (await store.catch_up(), subjects(store)) == (False, "s")
    assert (await store.catch_up(), subjects(store)) == (True, "t")


async def test_markers_and_malformed_records_are_skipped(store, topic, caplog):
    marker = encode_marker(Marker(commits=True, coordinator_epoch=0), producer_id=1, producer_epoch=0, timestamp_ms=0)
    topic.batches.append((1).to_bytes(8) + marker[8:])
    assert await store.catch_up()
    assert not caplog.records
    topic.append(b"not JSON", None)
    topic.append(None, b"{}")
    topic.store("t", 1)
    assert (await store.catch_up(), subjects(store)) == (True, "st")
    assert "skipping 2 malformed or masked record(s) of _schemas, first at offset 2" in caplog.text


async def test_a_damaged_batch_stops_the_read_and_is_not_skipped(store, topic):
    for subject in "tuv":
        topic.store(subject, 1)
    whole = topic.batches[2]
    topic.batches[2] = whole[:-3] + b"xxx"
    assert (await store.catch_up(), subjects(store)) == (False, "st")
    assert "CORRUPT_MESSAGE" in store.why_unreadable()
    assert "at offset 2" in store.why_unreadable()
    topic.batches[2] = whole
    assert (await store.catch_up(), subjects(store), topic.requests[-1].offset) == (True, "stuv", 2)


async def test_a_bug_in_a_read_fails_its_callers_and_is_named_as_the_cause(store, topic):
    topic.before = lambda request: 1 / 0
    assert not await store.catch_up()
    assert store.why_unreadable() == "the reader has failed; see the node's log"


async def test_a_late_response_takes_nothing_back(store, topic):
    topic.delay_s = lambda request: 10 * bool(request.changes)
    writing = asyncio.create_task(store.write([MODE], store.copy, 1))
    await asyncio.sleep(1)
    topic.put(MODE.key, {"mode": "READONLY"})
    topic.link = "east"
    assert await store.catch_up()
    assert await writing
    assert (store.copy.state.mode("s"), store.copy.state.link, store.copy.offset) == ("READONLY", "east", 3)


async def test_a_write_shows_in_the_state_and_a_lost_one_shows_what_has_won(store, topic):
    topic.store("t", 1)
    assert not await store.write([MODE], store.copy, 1)
    assert (subjects(store), store.copy.state.mode("s")) == ("st", "READWRITE")
    assert await store.write([MODE], store.copy, 2)
    assert store.copy.state.mode("s") == "IMPORT"


async def test_a_write_mixes_no_records_of_a_replaced_topic_into_the_state(store, topic):
    topic.replace()
    for subject in "tu":
        topic.store(subject, 1)
    assert not await store.write([MODE], store.copy, 1)
    assert subjects(store) == "s"


async def test_a_record_may_have_a_million_bytes_in_its_key_and_value(store, topic):
    def record(size):
        return records.Record(key={"keytype": "X"}, value={"x": "x" * (size - len('{"keytype":"X"}{"x":""}'))})

    with pytest.raises(RegistryError) as refused:
        await store.write([MODE, record(1_000_001)], store.copy, 1)
    assert (refused.value.code, len(topic.batches)) == (Code.SCHEMA_TOO_LARGE, 1)
    assert await store.write([record(1_000_000)], store.copy, 1)
