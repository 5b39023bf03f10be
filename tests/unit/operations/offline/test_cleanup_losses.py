"""No log is adopted if the cleanup settings of a topic here would delete what Kafka has kept."""

from __future__ import annotations

import time
from dataclasses import replace

import pytest

from raftkafka.metadata.image import ALL_BROKERS, Image, Topic
from raftkafka.model.errors import StartupError
from raftkafka.model.ids import TopicId
from raftkafka.operations.offline import adopting
from raftkafka.operations.offline.adopting import Refused, adopt, adopt_each
from raftkafka.record.build import encode_records
from raftkafka.record.header import stamp
from raftkafka.storage.directory import checkpoint
from tests.support.partitions.kafka_logs import COMMIT, marker, note, segments, value
from tests.unit.operations.offline.stopped_node import Node, kafka, node

__all__ = ["kafka", "node"]

DAY_MS = 86_400_000


def record(offset, *, days=0, key=b""):
    """A batch of one record that is `days` old, or has no timestamp. By default, its key is unique."""
    time_ms = -1 if days is None else time.time_ns() // 1_000_000 - days * DAY_MS
    content = encode_records([(b"k%d" % offset if key == b"" else key, value(offset), time_ms, ())])
    stamp(content, 0, offset, leader_epoch=5)
    return bytes(content)


SIZE = len(record(0))
FRESH = {0: [record(0), record(1)], 2: [record(2)], 3: [record(3)]}
OLD = {0: [record(0, days=40), record(1, days=30)], 2: [record(2)]}
COMPACTED = {0: [record(1), record(4)], 5: [record(5)]}
OLD_COMPACTED = {0: [record(1, days=30), record(4, days=30)], 5: [record(5)]}
REPEATED = {0: [record(0, key=b"a"), record(1, key=b"a")], 2: [record(2)]}
COMPACT = {"cleanup.policy": "compact"}
BOTH = {"cleanup.policy": "compact,delete"}


@pytest.fixture
def configure(monkeypatch):
    """Set the configs of the topic `t`, and the dynamic configs of brokers, in the metadata of the node."""

    def configured(configs, brokers=None):
        topic = Topic(name="t", topic_id=TopicId(bytes(16)), configs=configs, partitions=())
        image = replace(
            Image.empty(), topics={topic.topic_id: topic}, topic_ids={"t": topic.topic_id}, broker_configs=brokers or {}
        )
        monkeypatch.setattr(adopting._Node, "image", image)

    return configured


async def refusal(node: Node, *sources):
    """The one line that refuses the sources. The node's partitions are unchanged."""
    before = sorted(node.directory.glob("*-*/**/*"))
    (only,) = [each async for each in adopt_each(node.settings, map(str, sources))]
    assert isinstance(only, Refused)
    assert sorted(node.directory.glob("*-*/**/*")) == before
    assert not list(node.directory.glob("*checkpoint"))
    return str(only.error)


@pytest.mark.long
@pytest.mark.parametrize(
    ("contents", "configs", "named"),
    [
        (OLD, {}, "retention.ms=604800000 (the default here) would delete records of t-0 at once, beginning with a segment that is 30 days old"),
        (OLD, BOTH, "retention.ms=604800000"),
        (OLD, {"retention.ms": str(30 * 86_400_000 + 1_800_000)}, "would delete records of t-0 within an hour"),
        ({0: [marker(1, 0, COMMIT)], 1: [record(1, days=9)]}, {}, "9 days old"),
        (FRESH, {"retention.bytes": str(2 * SIZE)}, f"retention.bytes={2 * SIZE} would delete records of t-0 at once"),
        ({0: [record(0)]}, {"retention.bytes": "0"}, "retention.bytes=0"),
        (OLD, {"retention.bytes": "1"}, "bytes, and retention.ms=604800000"),
        (COMPACTED, {}, "cleanup.policy=delete (the default here) lets retention delete the latest values"),
        (OLD_COMPACTED, {"cleanup.policy": "delete"}, "cleanup.policy=delete lets retention"),
        (OLD_COMPACTED, BOTH, "cleanup.policy=compact,delete lets retention"),
        (REPEATED, COMPACT, "cleanup.policy=compact would delete the earlier values of each key in t-0"),
        ({0: [record(0, days=30), record(1, days=30, key=None)]}, COMPACT, "without a key, such as offset 1 of t-0"),
    ],
)  # fmt: skip
async def test_a_loss_is_refused_with_a_remedy_that_works(node, kafka, configure, contents, configs, named):
    source = segments(kafka, contents)
    configure(configs)
    line = await refusal(node, source)
    assert line.startswith("topic t: ")
    assert named in line
    remedy = line.split("`")[1].removeprefix("rk config set --topic t ")
    configure({**configs, **dict(each.split("=") for each in remedy.split())})
    (adopted,) = await node.adopt(source)
    assert adopted.records


@pytest.mark.long
@pytest.mark.parametrize(
    ("contents", "configs"),
    [
        pytest.param(FRESH, {}, id="young records"),
        pytest.param({0: [record(0, days=30), record(1)]}, {}, id="the newest record gives a segment its age"),
        pytest.param({0: [record(0)], 1: [record(1, days=30)]}, {}, id="a young segment protects later ones"),
        pytest.param({0: [record(0, days=None)]}, {}, id="no timestamps"),
        pytest.param({0: [marker(1, 0, COMMIT)], 1: [record(1)]}, {}, id="only a marker is old"),
        pytest.param(FRESH, {"retention.bytes": str(2 * SIZE + 1)}, id="less than a segment above the size"),
        pytest.param(OLD_COMPACTED, {"retention.ms": "-1"}, id="no retention"),
        pytest.param(OLD_COMPACTED, {**COMPACT, "retention.bytes": "1"}, id="compaction ignores retention"),
        pytest.param(COMPACTED, BOTH, id="both policies"),
        pytest.param({0: REPEATED[0]}, COMPACT, id="Kafka never cleans the active segment"),
        pytest.param(REPEATED, {**COMPACT, "min.compaction.lag.ms": str(DAY_MS)}, id="too young for Kafka's cleaner"),
    ],
)
async def test_a_log_that_loses_nothing_is_adopted(node, kafka, configure, contents, configs):
    configure(configs)
    (adopted,) = await node.adopt(segments(kafka, contents))
    assert adopted.records


async def test_records_that_kafka_has_deleted_are_no_loss(node, kafka, configure):
    configure({})
    note(kafka, checkpoint.LOG_START_FILE, 2)
    assert (await node.adopt(segments(kafka, OLD)))[0].records == 1


async def test_the_checkpoint_of_kafkas_cleaner_gives_the_policy_of_all_partitions(node, kafka, configure):
    note(kafka, checkpoint.CLEANER_FILE, 2)
    sources = segments(kafka, REPEATED, name="t-1"), segments(kafka, FRESH)
    configure({})
    assert "`rk config set --topic t cleanup.policy=compact`" in await refusal(node, *sources)
    configure(COMPACT)
    assert len(await node.adopt(*sources)) == 2


async def test_the_settings_file_and_dynamic_configs_count_in_their_order(node, kafka, configure):
    source, own = segments(kafka, OLD), node.settings.node_id
    node.settings = replace(node.settings, log=replace(node.settings.log, retention_ms=1))
    configure({}, {own + 1: {"log.retention.ms": "9"}})
    assert "retention.ms=1 " in await refusal(node, source)
    configure({}, {ALL_BROKERS: {"log.retention.ms": "2"}})
    assert "retention.ms=2 " in await refusal(node, source)
    brokers = {ALL_BROKERS: {"log.retention.ms": "2"}, own: {"log.retention.ms": "3"}}
    configure({}, brokers)
    assert "retention.ms=3 " in await refusal(node, source)
    configure({"retention.ms": "4"}, brokers)
    assert "retention.ms=4 " in await refusal(node, source)


async def test_a_loss_on_another_node_stops_all_partitions(node, kafka, configure):
    configure({})
    sources = segments(kafka, FRESH), segments(kafka, OLD, name="t-7"), segments(kafka, OLD, name="t-8")
    assert "records of t-7" in await refusal(node, *sources)


async def test_the_deletion_can_be_accepted_and_is_not_asked_about_again(node, kafka, configure):
    configure({})
    source = segments(kafka, OLD)
    assert (await adopt(node.settings, [str(source)], accepts_deletion=True))[0].records == 3
    with pytest.raises(StartupError, match="has records"):
        await node.adopt(source)


async def test_damage_is_still_reported(node, kafka, configure):
    configure({})
    with pytest.raises(StartupError, match="the checksum is wrong"):
        await node.adopt(segments(kafka, {0: [record(0)[:-1] + b"\1"]}))
