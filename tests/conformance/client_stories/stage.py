"""What a story does to three brokers of either kind. It uses only Kafka's protocol, and remembers what it has written."""

from __future__ import annotations

import contextlib
import hashlib
import threading
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer
from confluent_kafka import TopicPartition as Position

from tests.support.waiting import wait_until

with warnings.catch_warnings():
    warnings.simplefilter("ignore")  # kafka-python loads its schemas with a deprecated function of importlib
    from kafka import KafkaAdminClient, TopicPartition, errors
    from kafka.structs import OffsetAndMetadata

NODES: Final = (1, 2, 3)
SETTINGS: Final = {
    "group.initial.rebalance.delay.ms": "0",
    "log.cleaner.backoff.ms": "100",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "3",
}
"""For the brokers. With one partition of offsets, all groups have the same coordinator."""
PATIENCE_S: Final = 180
"""Longer than the session and request timeouts of the clients, from which they recover."""
RECORD_BYTES_MAX: Final = 2_000_000
BUSY_RECORDS_MAX: Final = 200
"""Otherwise a slow machine would get more work."""


class Record(NamedTuple):
    offset: int
    key: str
    digest: str


class Topic:
    """A topic that only this object writes to. `logs` has, for each partition, the records that it must hold."""

    def __init__(self, bootstrap: str, name: str, partitions: int, *, is_idempotent: bool) -> None:
        self.name = name
        self.logs: list[list[Record]] = [[] for _ in range(partitions)]
        self._bootstrap = bootstrap
        self._failures: list[KafkaError] = []
        settings = {"enable.idempotence": is_idempotent, "message.max.bytes": RECORD_BYTES_MAX, "linger.ms": 0}
        self._producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0, **settings})

    def send(self, key: str, value: bytes = b"two books", *, timestamp_ms: int = 0) -> None:
        """Send this record to every partition, without waiting."""
        for partition, log in enumerate(self.logs):
            log.append(Record(log[-1].offset + 1 if log else 0, key, hashlib.md5(value).hexdigest()))
            self._producer.produce(self.name, value, key, partition, self._delivered, timestamp=timestamp_ms)

    def _delivered(self, error: KafkaError | None, _: object) -> None:
        if error is not None:
            self._failures.append(error)

    def flush(self) -> None:
        assert self._producer.flush(PATIENCE_S) == 0, f"writes to {self.name} are not acknowledged"
        assert not self._failures

    def write(self, key: str, count: int = 1) -> None:
        for _ in range(count):
            self.send(key)
        self.flush()

    @contextlib.contextmanager
    def busy(self, *, interval_s: float) -> Iterator[None]:
        """Keep writing during the block, up to `BUSY_RECORDS_MAX` to each partition."""
        has_ended = threading.Event()

        def keep_sending() -> None:
            for _ in range(BUSY_RECORDS_MAX):
                if has_ended.wait(interval_s):
                    return
                self.send("busy")

        thread = threading.Thread(target=keep_sending)
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()
        self.flush()

    def wait_until_compacted(self) -> None:
        """Wait until the only partition has just the last record of each key."""
        [log] = self.logs
        log[:] = sorted({each.key: each for each in log}.values())
        wanted = [each.offset for each in log]
        wait_until(lambda: self._offsets_up_to(wanted[-1]) == wanted, "compaction", timeout_s=PATIENCE_S, poll_s=0.5)

    def _offsets_up_to(self, last: int) -> list[int]:
        found: list[int] = []
        settings = {"bootstrap.servers": self._bootstrap, "group.id": "stage", "enable.auto.commit": False}
        with contextlib.closing(Consumer(settings)) as consumer:
            consumer.assign([Position(self.name, 0, OFFSET_BEGINNING)])
            while last not in found and (one := consumer.poll(PATIENCE_S)) is not None:
                found.append(one.offset())
        return found


class Stage:
    def __init__(self, bootstrap: str, kill: Callable[[int], None]) -> None:
        self.bootstrap = bootstrap
        self.kill = kill
        self._admin = _until_done(lambda: KafkaAdminClient(bootstrap_servers=bootstrap.split(",")))
        _until_done(lambda: len(self._admin.describe_cluster()["brokers"]) == len(NODES))

    def close(self) -> None:
        self._admin.close()

    def create(
        self,
        name: str,
        replicas: Sequence[Sequence[int]] = (NODES,),
        configs: Mapping[str, object] | None = None,
        *,
        is_idempotent: bool = True,
    ) -> Topic:
        """`replicas` has the nodes of each partition, with the leader first."""
        options = {
            "assignments": dict(enumerate(map(list, replicas))),
            "configs": {key: str(value) for key, value in (configs or {}).items()},
        }

        def create() -> bool:
            with contextlib.suppress(errors.TopicAlreadyExistsError):
                self._admin.create_topics({name: options})
            return True

        _until_done(create)
        _until_done(lambda: self._is_placed(name, replicas))
        return Topic(self.bootstrap, name, len(replicas), is_idempotent=is_idempotent)

    def reassign(self, topic: Topic, replicas: Sequence[Sequence[int]]) -> None:
        """Move the partitions, and wait until the new replicas are in sync. A leader that keeps its replica stays."""
        targets = {TopicPartition(topic.name, at): list(each) for at, each in enumerate(replicas)}
        _until_done(lambda: not any(self._admin.alter_partition_reassignments(targets).values()))
        _until_done(lambda: self._is_placed(topic.name, replicas))

    def _is_placed(self, name: str, replicas: Sequence[Sequence[int]]) -> bool:
        found = {each["partition_index"]: each for each in self._partitions(name)}
        return len(found) == len(replicas) and all(
            set(found[at]["replica_nodes"]) == set(found[at]["isr_nodes"]) == set(nodes)
            and found[at]["leader_id"] in nodes
            for at, nodes in enumerate(replicas)
        )

    def _partitions(self, name: str) -> list[dict[str, Any]]:
        [topic] = self._admin.describe_topics([name])
        return topic["partitions"]

    def leaders(self, name: str) -> set[int]:
        return _until_done(lambda: {each["leader_id"] for each in self._partitions(name)})

    def controller(self) -> int:
        return _until_done(self._admin.describe_metadata_quorum)["topics"][0]["partitions"][0]["leader_id"]

    def delete_records(self, topic: Topic, below: int) -> None:
        _until_done(lambda: self._admin.delete_records({TopicPartition(topic.name, 0): below}))
        del topic.logs[0][:below]

    def commit(self, group: str, topic: Topic, offset: int) -> None:
        offsets = {TopicPartition(topic.name, at): OffsetAndMetadata(offset, "", -1) for at in range(len(topic.logs))}
        _until_done(lambda: set(self._admin.alter_group_offsets(group, offsets).values()) == {errors.NoError})


def _until_done[T](call: Callable[[], T]) -> T:
    """The first true result of an admin call. Brokers refuse calls while they start or learn of a change."""
    outcomes: list[object] = []

    def attempt() -> T | None:
        try:
            return call()
        except errors.KafkaError as error:
            outcomes.append(error)
            return None

    return wait_until(attempt, lambda: f"{call.__qualname__} succeeds: {outcomes[-1:]}", timeout_s=PATIENCE_S)
