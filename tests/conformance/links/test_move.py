"""A replicated Apache Kafka moves here under load, while nodes on both sides are killed.

Run with `-s` to see how long the writers pause.
"""

from __future__ import annotations

import time

import pytest
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import NewPartitions

from tests.support.apache_kafka import VERSION
from tests.support.apache_kafka.link_sources import (
    LEAST_RIGHTS,
    MISSING,
    OLD_VERSION,
    PASSWORD,
    kafka_configs,
    link_source,
    login,
)
from tests.support.links import comparison
from tests.support.links.commands import WITH_ACLS, LinkCommand
from tests.support.links.observer import PATIENCE_S, Observer, right, wait_despite_errors
from tests.support.links.workload import CODECS, Member, TransactionalWriter, Writer, continued, workload

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(MISSING is not None, reason=str(MISSING)),
    pytest.mark.timeout(900),
]

COMPACTS = {"cleanup_policy": "compact", "segment_ms": 2_000, "min_cleanable_dirty_ratio": 0.01}
COMPLETE = ["compressed", "payments", "stamped", "trimmed", "growing", "late"]
"""The topics that are not compacted. `late` is created while the link runs."""
COMPACTED = ["stock", "ledger"]
GROUPS = {"billing", "audit", "parked", "till-1", "till-2", "bookkeeper"}
REVOKED = right("ann", "WRITE", "TOPIC", "payments")
GRANTED = (
    right("ann", "READ", "TOPIC", "pay", pattern="PREFIXED"),
    right("ann", "READ", "GROUP", "billing", permission="DENY", host="127.0.0.2"),
    right("ann", "WRITE", "TRANSACTIONAL_ID", "till-", pattern="PREFIXED"),
)


@pytest.mark.parametrize(("version", "user"), [(VERSION, "link"), (OLD_VERSION, "root")], ids=["4.4.0", "2.4.1"])
async def test_a_move_under_load_keeps_every_offset(version, user, new_cluster, tmp_path):
    """The user `link` has the least rights that suffice. `root` could change the source, and must not."""
    cluster = new_cluster(3, {**WITH_ACLS, "log.cleaner.backoff.ms": "1000"})
    with link_source(tmp_path / "kafka", version, 3).running(stops_cleanly=False) as kafka, workload() as load:
        cluster.start()
        await cluster.ready()
        move = Move(kafka, cluster, load)
        move.begin()

        assert "ann" in move.rk("check", *login(kafka, user)) or version == OLD_VERSION
        move.rk("create", "move", *login(kafka, user), "--exclude-topics", "scratch.*", "--exclude-groups", "scratch.*")
        for node_id, change in zip(cluster.node_ids, (move.add, move.remove, move.alter), strict=True):
            await move.kill_and_restart(node_id, change)
        move.assert_writes_are_refused()
        pause_s = move.switch()
        print(f"\nfrom Kafka {version}, the writers pause for {pause_s:.1f} s")

        move.assert_records_are_the_same()
        move.assert_batches_are_the_same()
        move.assert_groups_continue()
        move.assert_settings_are_the_same()
        move.assert_new_writers_work()
        move.assert_source_is_unchanged()
    assert PASSWORD not in move.rk.printed


class Move:
    """The steps of the test, in their order."""

    def __init__(self, kafka, cluster, load):
        self.kafka, self.cluster, self.load = kafka, cluster, load
        self.source, self.here = Observer(kafka.bootstrap), Observer(cluster.bootstrap)
        self.rk = LinkCommand(cluster.bootstrap)
        self.is_recent = kafka.version == VERSION
        self.writers = new_writers(self.source)
        self.members = [
            Member(self.source, "billing", ["compressed", "payments"]),
            Member(self.source, "audit", ["payments", "growing"], "consumer" if self.is_recent else "classic"),
        ]

    def begin(self):
        """Give the source a past: gaps from compaction, a log that starts within a batch, and parked offsets."""
        source = self.source
        source.create("compressed", 2, retention_bytes=1 << 30)
        source.create("payments", 3, max_message_bytes=500_000)
        source.create("stamped", message_timestamp_type="LogAppendTime", compression_type="gzip")
        for topic in COMPACTED:
            source.create(topic, **COMPACTS)
        for topic in ("trimmed", "growing", "first", "scratch"):
            source.create(topic)
        for topic in ("trimmed", "first", "scratch"):
            source.write(topic, "abcdef")
        source.delete_records("trimmed", 4)
        source.commit("parked", "first", 2)
        source.commit("scratch", "first", 3)
        source.grant(*LEAST_RIGHTS, REVOKED)
        self.set_quota("--add-config producer_byte_rate=1000000 --entity-type users --entity-name ann")
        self.set_quota("--add-config consumer_byte_rate=2000000 --entity-type clients --entity-name importer")
        self.load.start(*self.writers.values(), *self.members)
        self.load.progress()
        for topic in COMPACTED:
            wait_despite_errors(
                lambda topic=topic: has_lost_records(source, self.writers[topic]), f"Kafka has compacted {topic}"
            )

    def set_quota(self, arguments):
        """Kafka 2.4 has no requests for quotas."""
        if self.is_recent:
            kafka_configs(self.kafka.bootstrap, f"--alter {arguments}")

    # While the link runs

    async def kill_and_restart(self, node_id, change):
        """Every node of the source dies once. Here the controller dies first, and then whichever nodes are left."""
        comparison.caught_up(self.source, self.here, ["compressed", "payments", "stock"])
        if node_id == 1:
            controller = await self.cluster.controller()
            self.victims = sorted(self.cluster.node_ids, key=lambda each: each != controller)
        victim = self.victims[node_id - 1]
        change()
        self.kafka.kill(node_id)
        self.cluster.kill(victim)
        for side, dead in ((self.source, node_id), (self.here, victim)):
            wait_despite_errors(lambda side=side, dead=dead: has_failed_over(side, dead), f"node {dead} is replaced")
        self.load.progress()
        comparison.caught_up(self.source, self.here, ["compressed", "payments", "stock"])
        self.cluster.start(victim)
        self.kafka.start(node_id)
        await self.cluster.ready(victim)
        for side in (self.source, self.here):
            wait_despite_errors(
                lambda side=side: all(replicas == isr for _, replicas, isr in side.replicas()), "all are in sync"
            )

    def add(self):
        self.source.create("late", 2, retention_ms=86_400_000)
        self.source.admin.create_partitions([NewPartitions("growing", 3)])["growing"].result()
        wait_despite_errors(lambda: len(self.source.ends(["growing"])) == 3, "the new partitions have leaders")
        self.writers["others"].partitions += [("late", 0), ("late", 1), ("growing", 1), ("growing", 2)]
        self.source.grant(*GRANTED)

    def remove(self):
        self.source.delete_records("trimmed", self.source.ends(["trimmed"])["trimmed", 0] // 2)
        wait_despite_errors(lambda: REVOKED in self.here.acls(), "the ACL is copied")
        self.source.revoke(REVOKED)
        self.source.configure("compressed", "retention.bytes", None)

    def alter(self):
        self.source.configure("payments", "max.message.bytes", "600000")
        self.set_quota("--delete-config consumer_byte_rate --entity-type clients --entity-name importer")
        self.set_quota("--add-config consumer_byte_rate=900000000 --entity-type users --entity-default")

    def assert_writes_are_refused(self):
        with pytest.raises(KafkaException) as refused:
            self.here.write("first", ["too early"])
        assert refused.value.args[0].code() == KafkaError.POLICY_VIOLATION

    def switch(self):
        """Stop the clients, promote, and write here. The groups stop first, so that they have records left to read.

        Return the seconds between the last acknowledgement of the source and the first one here.
        """
        counts = self.source.topics()
        for member in self.members:
            wanted = sum(counts[topic] for topic in member.topics)
            wait_despite_errors(
                lambda member=member, wanted=wanted: len(member.next_offsets) == wanted, "every partition is read"
            )
            member.is_held = True
        producer, reports = self.here.producer(enable_idempotence=True, linger_ms=0), []
        producer.list_topics("first", timeout=PATIENCE_S)
        self.load.progress(10)
        self.load.end()
        self.rk("promote", "move")
        producer.produce("first", "here", on_delivery=lambda error, message: reports.append((error, message.offset())))
        producer.flush(PATIENCE_S)
        pause_s = time.monotonic() - max(writer.last_acknowledged_s for writer in self.writers.values())
        assert reports == [(None, 6)]
        self.ends = self.source.ends(counts)
        return pause_s

    # After the promotion

    def assert_records_are_the_same(self):
        assert self.here.topics() == {name: count for name, count in self.source.topics().items() if name != "scratch"}
        comparison.assert_same_records(self.source, self.here, COMPLETE)
        logs = self.here.read(COMPLETE)
        comparison.assert_nothing_lost(logs, self.writers.values())
        assert all(comparison.aborted(logs["payments", partition]) for partition in range(3))
        assert logs["trimmed", 0][0].offset > 4
        for topic in COMPACTED:
            comparison.assert_same_after_compaction(self.source, self.here, topic, self.writers[topic])

    def assert_batches_are_the_same(self):
        """All three replicas here hold the source's batches, still compressed, with its markers."""
        for partition in (("compressed", 0), ("payments", 0)):
            original = comparison.batches(self.kafka.partition_dir(1, *partition))
            for node_id in self.cluster.node_ids:
                assert comparison.batches(self.cluster.partition_dir(node_id, *partition)) == original
        stored = comparison.batches(self.cluster.partition_dir(1, "compressed"))
        assert {batch.codec for batch in stored} == set(range(len(CODECS)))

    def assert_groups_continue(self):
        assert self.here.groups() == GROUPS
        for group in GROUPS:
            assert self.here.committed(group) == self.source.committed(group) != {}, group
        for member in self.members:
            logs = self.source.read(member.topics, "read_committed")
            unread = {p: [each for each in log if each.offset >= member.next_offsets[p]] for p, log in logs.items()}
            assert all(unread.values())
            assert continued(self.here, member, sum(map(len, unread.values()))) == unread, member.name

    def assert_settings_are_the_same(self):
        for topic in (*COMPLETE, *COMPACTED):
            comparison.assert_same_configs(self.source, self.here, topic)
        assert self.here.acls() == self.source.acls()
        if self.is_recent:
            assert quotas(self.cluster.bootstrap) == quotas(self.kafka.bootstrap)
            assert len(quotas(self.cluster.bootstrap)) == 2

    def assert_new_writers_work(self):
        """The applications start again here, with their old transactional ids."""
        writers = new_writers(self.here)
        self.load.start(*writers.values())
        self.load.progress(10)
        self.load.end()
        wait_despite_errors(
            lambda: self.here.ends(COMPLETE) == self.here.ends(COMPLETE, "read_committed"), "the markers are written"
        )
        logs = self.here.read(["compressed", "payments"])
        comparison.assert_nothing_lost(logs, [*self.writers.values(), *writers.values()])
        for partition, log in self.here.read(["payments"], "read_committed").items():
            new = [each for each in logs[partition] if each.offset >= self.ends[partition] and each.value]
            assert new[0].offset - self.ends[partition] <= 1  # the first record may be a tombstone
            assert not comparison.aborted(log)
            assert [each for each in log if each in new] == [each for each in new if not comparison.aborted([each])]
        stored = comparison.batches(self.cluster.partition_dir(1, "payments"))
        old_ids = {batch.producer_id for batch in stored if batch.base_offset < self.ends["payments", 0]}
        new_ids = {batch.producer_id for batch in stored if batch.base_offset >= self.ends["payments", 0]}
        assert min(new_ids) > max(old_ids)

    def assert_source_is_unchanged(self):
        """The source has only what this test has put there."""
        assert set(self.source.topics()) == {*COMPLETE, *COMPACTED, "first", "scratch"}
        assert self.source.ends(self.source.topics()) == self.ends
        assert self.ends["first", 0] == self.ends["scratch", 0] == 6
        assert self.source.groups() == GROUPS | {"scratch"}
        assert self.source.committed("parked") == {("first", 0): (2, "")}
        for member in self.members:
            assert self.source.committed(member.name) == {p: (at, "last") for p, at in member.next_offsets.items()}
        assert self.source.acls() == {*LEAST_RIGHTS, *GRANTED}


def new_writers(side):
    """Five codecs share two partitions, and two transactional producers share three."""
    payments = [("payments", partition) for partition in range(3)]
    return {
        **{codec: Writer(side, codec, [("compressed", 0), ("compressed", 1)], codec) for codec in CODECS},
        "till-1": TransactionalWriter(side, "till-1", payments),
        "till-2": TransactionalWriter(side, "till-2", payments, "zstd"),
        "stock": Writer(side, "stock", [("stock", 0)], "snappy"),
        "ledger": TransactionalWriter(side, "bookkeeper", [("ledger", 0)], "lz4"),
        "others": Writer(side, "others", [("stamped", 0), ("trimmed", 0), ("growing", 0)]),
    }


def has_lost_records(side, writer):
    [partition] = writer.partitions
    written = set(writer.acknowledged[partition])
    return written - {record.offset for record in side.read([partition[0]])[partition]}


def has_failed_over(side, dead):
    return all(leader not in (dead, -1) and dead not in isr for leader, _, isr in side.replicas())


def quotas(bootstrap):
    lines = [kafka_configs(bootstrap, f"--describe --entity-type {kind}") for kind in ("users", "clients")]
    return {line for line in "".join(lines).splitlines() if line.startswith("Quota configs")}
