"""Logs of Apache Kafka that start in odd places are copied. Logs that no longer continue a copy stop its topic."""

from __future__ import annotations

import contextlib
import os
from functools import partial

import pytest

from raftkafka.record.header import iter_headers
from tests.support.apache_kafka.link_sources import MISSING, OLD_VERSION, kafka_configs, login
from tests.support.links.comparison import assert_same_records, caught_up
from tests.support.links.observer import PATIENCE_S, Observer, wait_despite_errors

pytestmark = [pytest.mark.skipif(MISSING is not None, reason=str(MISSING)), pytest.mark.timeout(600)]

HIGH = 2**33 + 5
"""Too far from offset 0 for one segment or one batch."""


@contextlib.contextmanager
def stopped(kafka):
    """Shut the only broker down cleanly, so that a test can change its files."""
    kafka.stop(1)
    yield
    kafka.start(1)


def link(rk, kafka, name, *topics):
    rk("create", name, *login(kafka, "root"), "--topics", ",".join(topics), "--no-acls", "--no-quotas")


def reasons(rk, topics):
    """Wait until exactly these topics are stopped, and return why each of them is."""

    def stopped():
        found = [topic for link in rk.json("status")["links"] for topic in link["topics"]]
        problems = {each["topic"]: each["problem"] for each in found if each["state"] == "stopped"}
        return problems.keys() == set(topics) and problems

    return wait_despite_errors(stopped, f"only {list(topics)} are stopped")


def keep_only(directory, segment, size):
    """Leave Kafka one segment of this size, from which it rebuilds its other files."""
    for path in directory.iterdir():
        if path.name not in (segment, "partition.metadata"):
            path.unlink()
    (directory / segment).touch()
    os.truncate(directory / segment, size)


def test_a_topic_that_is_created_again_stops_and_keeps_its_records(kafka, source, here, rk):
    """Kafka 2.4 has no topic ids. There, only the records show that `refilled` and `level` are other topics."""
    changed = ["deleted", "again", "refilled", "level"]
    for topic in (*changed, "bystander"):
        source.create(topic)
        source.write(topic, "abcde")
    source.commit("early", "refilled", 2)
    link(rk, kafka, "live", "deleted", "again", "bystander")
    link(rk, kafka, "paused", "refilled", "level")
    caught_up(source, here, changed)
    wait_despite_errors(lambda: here.committed("early"), "the group is copied")
    before = source.read(changed)

    rk("pause", "paused")
    for topic in changed:
        source.delete(topic)
    for topic, values in (("again", "AB"), ("refilled", "ABCDE"), ("level", "ABCDE")):
        source.create(topic)
        source.write(topic, values)
    source.write("refilled", "FGH")
    source.commit("early", "refilled", 4)
    rk("resume", "paused")

    why = reasons(rk, changed)
    assert "deleted" in why["deleted"]
    assert all("created again" in why[topic] for topic in ("refilled", "level"))
    assert why["again"] in rk("status", "live")
    source.write("bystander", "fg")
    caught_up(source, here, ["bystander"])
    assert here.read(changed) == before
    assert here.committed("early") == {("refilled", 0): (2, "")}, "offsets in the new topic mean nothing in the copy"
    assert "deleted" not in source.topics(), "the source creates topics for clients that allow it"

    assert "force" in rk.refused("promote", "paused")
    rk("promote", "paused", "--force")
    assert here.read(changed) == before
    assert here.write("refilled", "f") == [5]


def test_a_truncated_source_stops_the_topic_and_loses_nothing_here(kafka, source, here, rk):
    """The broker loses the ends of its logs. `overwritten` grows beyond the copy before the link sees it again."""
    changed, segment = ["shorter", "overwritten"], f"{0:020}.log"
    sizes = {}
    for topic in (*changed, "intact"):
        source.create(topic)
        source.write(topic, "abc")
        sizes[topic] = (kafka.partition_dir(1, topic) / segment).stat().st_size
        source.write(topic, "def")
    link(rk, kafka, "live", "shorter", "intact")
    link(rk, kafka, "paused", "overwritten")
    caught_up(source, here, [*changed, "intact"])
    before = source.read(changed)

    rk("pause", "paused")
    with stopped(kafka):
        for topic in changed:
            keep_only(kafka.partition_dir(1, topic), segment, sizes[topic])
    assert source.write("overwritten", "DEF") == [3, 4, 5]
    source.write("overwritten", "GHI")
    rk("resume", "paused")

    assert all("truncated" in reason for reason in reasons(rk, changed).values())
    source.write("shorter", "DEFG")
    rk("resume", "live")
    assert "other records" in reasons(rk, changed)["shorter"]
    source.write("intact", "ghi")
    rk("promote", "live", "--topic", "intact")
    assert_same_records(source, here, ["intact"])
    assert here.read(changed) == before


async def test_logs_that_do_not_start_at_zero(kafka, source, cluster, here, rk):
    """`overtaken` loses records at the source that the paused link has not copied yet."""
    topics = ["high", "high-and-empty", "within-a-batch", "emptied", "never-written", "overtaken"]
    for topic in topics:
        source.create(topic)
    with stopped(kafka):
        for topic in topics[:2]:
            keep_only(kafka.partition_dir(1, topic), f"{HIGH:020}.log", 0)
    assert source.write("high", "abc") == [HIGH, HIGH + 1, HIGH + 2]
    for topic in ("within-a-batch", "emptied", "overtaken"):
        source.write(topic, [letter * 100 for letter in "abcdefg"], compression_type="gzip")
    source.delete_records("within-a-batch", 3)
    source.delete_records("emptied", 7)
    positions = {"high": HIGH + 1, "high-and-empty": HIGH, "within-a-batch": 5, "emptied": 7}
    for topic, offset in positions.items():
        source.commit("odd", topic, offset)

    link(rk, kafka, "odd", *topics)
    caught_up(source, here, topics)
    rk("pause", "odd")
    source.write("overtaken", "hijkl")
    source.write("overtaken", "mnop")
    source.delete_records("overtaken", 13)
    rk("resume", "odd")
    rk("promote", "odd")
    assert_same_records(source, here, topics)
    assert here.committed("odd") == {(topic, 0): (offset, "") for topic, offset in positions.items()}

    cluster.kill(*cluster.node_ids)
    cluster.start()
    await cluster.ready()
    wait_despite_errors(lambda: here.ends(topics) == source.ends(topics), "the logs are recovered")
    assert_same_records(source, here, topics)
    for (topic, _), end in source.ends(topics).items():
        assert here.write(topic, ["new"], enable_idempotence=True) == [end]


def test_a_transaction_that_is_compacted_away_during_a_pause_stays_aborted(kafka, source, here, rk):
    """In `hidden`, a record survives between the end of the copy and the marker. Kafka 2.4 keeps both markers."""
    topics, quick = ["next", "hidden"], {"delete_retention_ms": 100, "segment_ms": 100, "min_cleanable_dirty_ratio": 0}
    for topic in topics:
        source.create(topic, cleanup_policy="compact", **quick)
    producer = source.producer(transactional_id="forgotten")
    producer.init_transactions(PATIENCE_S)

    def begin(value):
        producer.begin_transaction()
        for topic in topics:
            producer.produce(topic, value, value)
        assert producer.flush(PATIENCE_S) == 0

    begin("aborted")
    link(rk, kafka, "compacted", *topics)
    caught_up(source, here, topics)
    rk("pause", "compacted")
    source.write("hidden", ["survivor"])
    producer.abort_transaction(PATIENCE_S)
    begin("committed")
    producer.commit_transaction(PATIENCE_S)

    def is_gone(topic):
        source.write(topic, ["roll"])
        segments = sorted(kafka.partition_dir(1, topic).glob("*.log"))
        try:
            offsets = [each.base_offset for path in segments for _, each in iter_headers(path.read_bytes())]
        except FileNotFoundError:
            return False
        return (0 if kafka.version == OLD_VERSION else topics.index(topic) + 1) not in offsets

    for topic in topics:
        wait_despite_errors(partial(is_gone, topic), f"the source has compacted {topic}")
    rk("resume", "compacted")
    wait_despite_errors(lambda: here.ends(topics) == source.ends(topics), "the link has caught up")
    rk("promote", "compacted", code=1)  # the pause has outlasted the tombstones too
    rk("promote", "compacted", "--force")
    for log in here.read(topics, "read_committed").values():
        assert {each.value for each in log} - {b"roll", b"survivor"} == {b"committed"}


def test_a_quota_that_lets_no_batch_through_is_named(kafka44, here, rk):
    source, client = Observer(kafka44.bootstrap), "--entity-type clients --entity-name raftkafka-link --alter"
    source.create("starved")
    link(rk, kafka44, "starved", "starved")
    kafka_configs(kafka44.bootstrap, f"{client} --add-config consumer_byte_rate=20000")
    try:
        source.write("starved", ["x" * 300_000])
        wait_despite_errors(lambda: "consumer_byte_rate" in rk("status", "starved"), "the status names the quota")
    finally:
        kafka_configs(kafka44.bootstrap, f"{client} --delete-config consumer_byte_rate")
    caught_up(source, here, ["starved"])
    assert "consumer_byte_rate" not in rk("status", "starved")


def test_a_quota_that_lets_no_batch_be_read_again_does_not_prevent_a_promotion(kafka44, here, rk):
    source, client = Observer(kafka44.bootstrap), "--entity-type clients --entity-name raftkafka-link --alter"
    source.create("large")
    source.write("large", ["x" * 500_000])
    link(rk, kafka44, "slow", "large")
    caught_up(source, here, ["large"])
    kafka_configs(kafka44.bootstrap, f"{client} --add-config consumer_byte_rate=1000")
    try:
        assert [each["end_offset"] for each in rk.json("promote", "slow")["partitions"]] == [1]
    finally:
        kafka_configs(kafka44.bootstrap, f"{client} --delete-config consumer_byte_rate")
