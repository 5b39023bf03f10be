"""A node and Apache Kafka give the same answers about tiered topics, except for the differences in EXPECTED."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple

import pytest

import tests.support.protocol.kafka_messages  # noqa: F401 - it imports kafka-python without the warning that would fail the test
from tests.conformance import tiered_stories as stories
from tests.conformance.histories.brokers import connected
from tests.conformance.histories.known import KNOWN
from tests.conformance.tiered_broker import LOCAL, TIERED, TieredBroker
from tests.support.apache_kafka import JARS, JAVA, MISSING, ApacheKafka
from tests.support.clusters import Cluster
from tests.support.rk import rk_async
from tests.support.rk import script as installed
from tests.support.stores.tiers import with_store

pytestmark = [pytest.mark.skipif(MISSING is not None, reason=MISSING or ""), pytest.mark.timeout(600)]

_LIGHT_JVM: Final = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
_BOTH: Final = {
    "auto.create.topics.enable": "false",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "remote.log.manager.task.interval.ms": "200",
    "log.retention.check.interval.ms": "200",
}
_KAFKAS: Final = {
    "remote.log.storage.system.enable": "true",
    "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
    "remote.log.metadata.manager.listener.name": "PLAINTEXT",
    "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
    "rlmm.config.remote.log.metadata.topic.min.isr": "1",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "controller.quorum.append.linger.ms": "0",
    "log.index.size.max.bytes": "65536",
}
NONE: Final = ("NONE", -1, -1, -1)


class Expected(NamedTuple):
    """The answers under the `keys` of a story differ, for the reason that the manual gives under `area`."""

    area: str
    story: str
    keys: str
    ours: Any
    kafkas: Any


def found(offset: int, minute: int = -1) -> tuple[Any, ...]:
    return "NONE", offset, minute, "epoch 0"


_DELETED: Final = "ListOffsets for the largest timestamp"
_NEWEST: Final = "tiered storage: largest timestamp"
_UPLOADED: Final = "tiered storage: last uploaded offset"
_AGAIN: Final = "tiered storage: switching on again"
_POLICY: Final = "tiered storage: cleanup policy"
_GONE: Final = ("OFFSET_OUT_OF_RANGE", -1, -1, -1, None)
EXPECTED: Final = (
    Expected("tiered storage: internal topics", "new_topics", "create _schemas", "INVALID_CONFIG", "NONE"),
    Expected(_DELETED, "two_tiers", "deleted below -1, .*: list -3", NONE, found(42, 42)),
    Expected(_NEWEST, "unordered_times", "newest is remote, .*: list -3", found(10, 90), found(38, 62)),
    Expected(_NEWEST, "transactions", "(all remote|deleted), .*: list -3", found(19, 600), NONE),
    Expected(_NEWEST, "retention_by_time", "(the idle .*|400 minutes), .*: list -3", found(29, 290), NONE),
    Expected(_UPLOADED, "two_tiers", "deleted below (37|99|-1), .*: list -5", NONE, ("NONE", 35, -1, -1)),
    Expected(_UPLOADED, "retention_by_time", "1 minutes, .*: list -5", NONE, ("NONE", 29, -1, -1)),
    Expected(_UPLOADED, "paused_retention", ".*: list -5", NONE, ("NONE", 17, -1, -1)),
    Expected(_AGAIN, "pausing_and_switching", "on-again, .*: list -2", found(27), found(36)),
    Expected(_AGAIN, "pausing_and_switching", "on-again, .*: list 2?0", found(27, 27), found(36, 36)),
    Expected(
        _AGAIN, "pausing_and_switching", "on-again, .*: fetch 27", ("NONE", 27, 57, 57, (27, "epoch 0", 3)), _GONE
    ),
    Expected(_POLICY, "empty_policy", ".*: list -2", found(0), found(18)),
    Expected(_POLICY, "empty_policy", ".*: list 0", found(0, 0), found(18, 18)),
    Expected(_POLICY, "empty_policy", ".*: fetch 0", ("NONE", 0, 39, 39, (0, "epoch 0", 3)), _GONE),
    Expected(
        "tiered storage: missing objects", "missing_objects", "remote .*", "KAFKA_STORAGE_ERROR", "UNKNOWN_SERVER_ERROR"
    ),
)


class Pair:
    """A node and Kafka, each with a directory as its store. Both are killed: Kafka's orderly shutdown can hang."""

    def __init__(self, directory: Path) -> None:
        self._stores = directory / "our-store", directory / "kafkas-store"
        for each in self._stores:
            each.mkdir()
        self._node = Cluster(directory / "node", 1, with_store(self._stores[0]) | _BOTH)
        more = _BOTH | _KAFKAS | {"rsm.config.dir": str(self._stores[1])}
        self._kafka = ApacheKafka(directory / "kafka", more=more, java_options=_LIGHT_JVM)

    def start(self) -> None:
        self._kafka.launch()
        self._node.start()
        self._kafka.wait_until_ready()

    def kill(self) -> None:
        self._kafka.close()
        self._node.kill(1)

    async def play(self, story: Callable[[TieredBroker], Any]) -> None:
        """Run the story on both, and compare."""

        async def answers(address: str, store: Path, is_kafka: bool) -> dict[str, Any]:
            broker = TieredBroker(address, store, is_kafka=is_kafka)
            async with connected(address, is_kafka=is_kafka):
                try:
                    await story(broker)
                finally:
                    await broker.link.close()
            return broker.answers

        async with asyncio.TaskGroup() as group:
            sides = zip((self._node.bootstrap, self._kafka.bootstrap), self._stores, (False, True), strict=True)
            tasks = [group.create_task(answers(*each)) for each in sides]
        compare(story.__name__, *[each.result() for each in tasks])


def compare(story: str, ours: dict[str, Any], kafkas: dict[str, Any]) -> None:
    assert ours.keys() == kafkas.keys()
    assert ours
    different = {key: (answer, kafkas[key]) for key, answer in ours.items() if answer != kafkas[key]}
    print(f"{story}: {len(ours)} answers, {len(different)} differ")
    unused = []
    for each in [each for each in EXPECTED if each.story == story]:
        keys = [key for key, both in different.items() if re.fullmatch(each.keys, key) and both == each[-2:]]
        different = {key: both for key, both in different.items() if key not in keys}
        unused += [each] * (not keys)
    assert not different, "\n".join([f"{key}: {mine}, Kafka {theirs}" for key, (mine, theirs) in different.items()])
    assert not unused


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with contextlib.ExitStack() as stack:
        both = Pair(tmp_path_factory.mktemp("tiered"))
        stack.callback(both.kill)
        both.start()
        yield both


@pytest.mark.long
def test_the_manual_lists_every_expected_difference():
    assert {each.area for each in EXPECTED} <= {each.area for each in KNOWN}
    assert {each.story for each in EXPECTED} <= {each.__name__ for each in stories.STORIES}


_IN_CI: Final = (stories.new_topics, stories.broker_defaults, stories.unordered_times, stories.retention_by_time)


@pytest.mark.parametrize(
    "story",
    [pytest.param(each, id=each.__name__, marks=[pytest.mark.long] * (each in _IN_CI)) for each in stories.STORIES],
)
async def test_same_answers(pair, story):
    await pair.play(story)


async def test_same_answers_after_a_crash(pair):
    await pair.play(stories.before_restart)
    pair.kill()
    await asyncio.to_thread(pair.start)
    await pair.play(stories.after_restart)


_TOOLS: Final = {
    "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
    "kafka-configs.sh": "org.apache.kafka.tools.ConfigCommand",
    "kafka-get-offsets.sh": "org.apache.kafka.tools.GetOffsetShell",
}


async def scripts(broker: TieredBroker) -> None:
    """Each broker is asked by its own scripts."""

    async def run(script: str, line: str) -> None:
        java = (str(JAVA), "-Xmx256m", *_LIGHT_JVM, "-cp", f"{JARS}/*", _TOOLS[script])
        words = ["--bootstrap-server", broker.address, "--topic", "scripted", *line.split()]
        done = await rk_async(*words, program=java if broker.is_kafka else installed(script), code=None)
        broker.note(
            f"{script} {line}", (done.returncode, None if done.returncode else sorted(done.stdout.splitlines()))
        )

    configs = " ".join(
        [f"--config {key}={value}" for key, value in stories.ONE_SEGMENT.items() if "retention.ms" not in key]
    )
    await run("kafka-topics.sh", f"--create {configs} --config cleanup.policy=compact")
    await run("kafka-topics.sh", f"--create {configs}")
    await broker.until_offset("scripted", -1, 0)
    await broker.write("scripted", range(21))
    await broker.until_offset("scripted", LOCAL, 9)
    await broker.until_offset("scripted", TIERED, 17)
    for time in ("earliest", "earliest-local", "-4", "latest-tiered", "earliest-pending-upload"):
        await run("kafka-get-offsets.sh", f"--time {time}")
    await run("kafka-configs.sh", "--describe")
    await run("kafka-configs.sh", "--alter --delete-config remote.storage.enable")
    await run("kafka-configs.sh", "--alter --add-config remote.storage.enable=false,remote.log.delete.on.disable=true")


async def test_same_output_of_the_scripts(pair):
    await pair.play(scripts)
